package v1alpha1

import (
	"fmt"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"
)

// The supported minor versions of Kubernetes 1. A test compares them with the releases in distro.
const oldestMinor, newestMinor = 34, 38

// minorOf returns the minor number of a Kubernetes version, and reports whether the version is valid.
func minorOf(version string) (minor int, valid bool) {
	m := versionForm().FindStringSubmatch(version)
	if m == nil {
		return 0, false
	}
	minor, _ = strconv.Atoi(m[1]) // the pattern allows only a few digits
	return minor, true
}

// warnAboutVersion warns about an unsupported minor version. It is no error, because users can build other bundles.
func (v *validation) warnAboutVersion(version string) {
	if minor, valid := minorOf(version); valid && (minor < oldestMinor || minor > newestMinor) {
		v.warn("kubernetesVersion",
			fmt.Sprintf(`v1.%d to v1.%d; "kubewright version" lists the patches`, oldestMinor, newestMinor),
			fmt.Sprintf("Kubernetes %s is not supported by this version of Kubewright", version))
	}
}

// refuseKubeletMistakes refuses quantities in the wrong unit, access without authentication, and settings with
// which the kubelet does not start.
func (v *validation) refuseKubeletMistakes(k Kubelet) {
	for field, values := range map[string]map[string]string{"kubelet.systemReserved": k.SystemReserved,
		"kubelet.kubeReserved": k.KubeReserved, "kubelet.evictionHard": k.EvictionHard} {
		for name, value := range values {
			v.refuseAmount(join(field, name), name, value)
		}
	}

	const config = "kubelet.config."
	for _, field := range []string{"evictionSoft", "evictionMinimumReclaim"} {
		values, _ := k.Config[field].(map[string]any)
		for name, value := range values {
			v.refuseAmount(join(config+field, name), name, fmt.Sprint(value))
		}
	}

	numaNodes, _ := k.Config["reservedMemory"].([]any)
	for i, node := range numaNodes {
		fields, _ := node.(map[string]any)
		limits, _ := fields["limits"].(map[string]any)
		for name, value := range limits {
			v.refuseSize(fmt.Sprintf("%sreservedMemory[%d].limits.%s", config, i, name), fmt.Sprint(value))
		}
	}

	if size, set := k.Config["containerLogMaxSize"].(string); set && size != "" {
		v.refuseSize(config+"containerLogMaxSize", size)
	}

	if port := k.Config["readOnlyPort"]; isNumber(port) && fmt.Sprint(port) != "0" {
		v.refuseRisk(KubeletReadOnlyPort, config+"readOnlyPort", "0, with clients that authenticate on port 10250",
			fmt.Sprintf("port %v serves the node's Pods, including their environment variables, without "+
				"authentication", port))
	}
	v.refuseImageGCThresholds(k)
	v.refuseSoftEvictionWithoutGrace(k)
}

// refuseImageGCThresholds refuses a low threshold that is not below the high one. Either may be the kubelet's default.
//
// This rule and the next repeat checks of the kubelet that a single, sensible value can fail. The kubelet has no mode
// in which it only validates, and its checks are in k8s.io/kubernetes, which is not a library. If another of its checks
// fails, the rollout stops at the first host.
func (v *validation) refuseImageGCThresholds(k Kubelet) {
	const highName, lowName = "imageGCHighThresholdPercent", "imageGCLowThresholdPercent"
	const defaultHigh, defaultLow = 85, 80
	if k.ExtraArgs["image-gc-high-threshold"] != "" || k.ExtraArgs["image-gc-low-threshold"] != "" {
		return // flags override the configuration
	}
	threshold := func(name string, byDefault int64) int64 {
		if percent, set := k.Config[name].(int64); set {
			return percent
		}
		return byDefault
	}
	high := threshold(highName, defaultHigh)
	low := threshold(lowName, defaultLow)
	if low < high {
		return
	}

	field := "kubelet.config." + highName
	if !v.isSet(field) {
		field = "kubelet.config." + lowName
	}
	want := fmt.Sprintf("%s (%d by default) below %s (%d by default)", lowName, defaultLow, highName, defaultHigh)
	v.refuse(field, want, fmt.Sprintf(
		"the low threshold %d is not below the high threshold %d, so the kubelet would not start", low, high))
}

// refuseSoftEvictionWithoutGrace refuses a soft eviction threshold that has no grace period.
func (v *validation) refuseSoftEvictionWithoutGrace(k Kubelet) {
	if k.ExtraArgs["eviction-soft"] != "" || k.ExtraArgs["eviction-soft-grace-period"] != "" {
		return // flags override the configuration
	}
	thresholds, _ := k.Config["evictionSoft"].(map[string]any)
	periods, _ := k.Config["evictionSoftGracePeriod"].(map[string]any)
	for signal, threshold := range thresholds {
		isOff := threshold == "0%" || threshold == "100%"
		if periods[signal] == nil && !isOff {
			v.refuse(join("kubelet.config.evictionSoft", signal),
				"a duration such as 1m30s for this signal in kubelet.config.evictionSoftGracePeriod",
				"the threshold has no grace period, so the kubelet would not start")
		}
	}
}

// refuseAmount refuses an amount of a reserved resource, or of an eviction signal, that has the wrong unit.
func (v *validation) refuseAmount(field, name, value string) {
	switch {
	case strings.HasSuffix(value, "%") || v.hasProblem(field): // no unit to get wrong, or already rejected
	case name == "cpu":
		if q, err := resource.ParseQuantity(value); err == nil && q.Value() >= 100 && !strings.HasSuffix(value, "m") {
			v.refuse(field, fmt.Sprintf("%dm for millicores, or %[1]d000m if that many CPUs are intended", q.Value()),
				fmt.Sprintf("%s is %d CPUs", value, q.Value()))
		}
	case name == "memory" || name == "ephemeral-storage" || strings.HasSuffix(name, "fs.available") ||
		name == "memory.available":
		v.refuseSize(field, value)
	}
}

// minPlausibleSize is the number of bytes below which a size probably lacks its unit.
const minPlausibleSize = 64 << 10

// refuseSize refuses a number of bytes that is invalid, or that is far smaller than it looks.
func (v *validation) refuseSize(field, value string) {
	// Skip values that are already rejected, or that could take very long to parse.
	if v.hasProblem(field) || len(value) > 30 || hasLargeExponent().MatchString(value) {
		return
	}

	q, err := resource.ParseQuantity(value)
	number, milli := strings.CutSuffix(value, "m")
	switch {
	case err != nil:
		v.refuse(field, "a size such as 300Mi or 1Gi",
			fmt.Sprintf("%q is not a quantity, so the kubelet would not start", value))
	case q.Sign() <= 0 || q.Value() >= minPlausibleSize: // no sign of a wrong unit
	case milli:
		v.refuse(field, number+"Mi",
			fmt.Sprintf("%s is %g bytes, because m means milli", value, float64(q.MilliValue())/1000))
	case strings.Trim(value, "0123456789.") == "":
		v.refuse(field, "a size with a unit, such as "+value+"Mi", fmt.Sprintf("%s is only %s bytes", value, value))
	}
}

// hasLargeExponent matches quantities that take very long to parse.
var hasLargeExponent = lazyRegexp(`[eE][-+]?[0-9]{3}`)

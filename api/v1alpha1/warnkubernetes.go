package v1alpha1

import (
	"fmt"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"
)

// The supported minor versions of Kubernetes 1. A test compares them with the releases in distro.
const oldestMinor, newestMinor = 34, 38

// warnAboutVersion warns about an unsupported minor version. It is no error, because users can build other bundles.
func (v *validation) warnAboutVersion(version string) {
	m := versionForm().FindStringSubmatch(version)
	if m == nil {
		return
	}
	if minor, _ := strconv.Atoi(m[1]); minor < oldestMinor || minor > newestMinor {
		v.warn("kubernetesVersion",
			fmt.Sprintf(`v1.%d to v1.%d; "kubewright version" lists the patches`, oldestMinor, newestMinor),
			fmt.Sprintf("Kubernetes %s is not supported by this version of Kubewright", version))
	}
}

// warnAboutKubelet warns about quantities in the wrong unit, and about access without authentication.
func (v *validation) warnAboutKubelet(k Kubelet) {
	for field, values := range map[string]map[string]string{"kubelet.systemReserved": k.SystemReserved,
		"kubelet.kubeReserved": k.KubeReserved, "kubelet.evictionHard": k.EvictionHard} {
		for name, value := range values {
			v.warnAboutResource(join(field, name), name, value)
		}
	}

	const config = "kubelet.config."
	for _, field := range []string{"evictionSoft", "evictionMinimumReclaim"} {
		values, _ := k.Config[field].(map[string]any)
		for name, value := range values {
			v.warnAboutResource(join(config+field, name), name, fmt.Sprint(value))
		}
	}

	numaNodes, _ := k.Config["reservedMemory"].([]any)
	for i, node := range numaNodes {
		fields, _ := node.(map[string]any)
		limits, _ := fields["limits"].(map[string]any)
		for name, value := range limits {
			v.warnAboutSize(fmt.Sprintf("%sreservedMemory[%d].limits.%s", config, i, name), fmt.Sprint(value))
		}
	}

	if size, set := k.Config["containerLogMaxSize"].(string); set && size != "" {
		v.warnAboutSize(config+"containerLogMaxSize", size)
	}
	if port, set := k.Config["readOnlyPort"]; set && isNumber(port) && fmt.Sprint(port) != "0" {
		v.warn(config+"readOnlyPort", "0, with clients that authenticate on port 10250", fmt.Sprintf("port %v serves "+
			"the node's Pods, including their environment variables, without authentication", port))
	}
}

// warnAboutResource warns about the amount of a reserved resource or of an eviction signal.
func (v *validation) warnAboutResource(field, name, value string) {
	switch {
	case strings.HasSuffix(value, "%") || v.hasProblem(field): // no unit to get wrong, or already rejected
	case name == "cpu":
		if q, err := resource.ParseQuantity(value); err == nil && q.Value() >= 100 {
			v.warn(field, "CPUs such as 2, or millicores such as 500m", fmt.Sprintf("%s is %d CPUs", value, q.Value()))
		}
	case name == "memory" || name == "ephemeral-storage" || strings.HasSuffix(name, "fs.available") ||
		name == "memory.available":
		v.warnAboutSize(field, value)
	}
}

// minPlausibleSize is the number of bytes below which a size probably lacks its unit.
const minPlausibleSize = 64 << 10

// warnAboutSize warns about a number of bytes that is invalid, or that is far smaller than it looks.
func (v *validation) warnAboutSize(field, value string) {
	// Skip values that are already rejected, or that could take very long to parse.
	if v.hasProblem(field) || len(value) > 30 || hasLargeExponent().MatchString(value) {
		return
	}

	q, err := resource.ParseQuantity(value)
	number, milli := strings.CutSuffix(value, "m")
	switch {
	case err != nil:
		v.warn(field, "a size such as 300Mi or 1Gi",
			fmt.Sprintf("%q is not a quantity, so the kubelet would not start", value))
	case q.Sign() <= 0 || q.Value() >= minPlausibleSize: // no sign of a wrong unit
	case milli:
		v.warn(field, number+"Mi",
			fmt.Sprintf("%s is %g bytes, because m means milli", value, float64(q.MilliValue())/1000))
	case strings.Trim(value, "0123456789.") == "":
		v.warn(field, "a size with a unit, such as "+value+"Mi", fmt.Sprintf("%s is only %s bytes", value, value))
	}
}

// hasLargeExponent matches quantities that take very long to parse.
var hasLargeExponent = lazyRegexp(`[eE][-+]?[0-9]{3}`)

package kubelet

import (
	"encoding/json"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// defaultShutdown is the time that Pods get when a host shuts down, and defaultCritical is the part of it that is
// reserved for critical Pods. The total equals the limit that Debian's unattended-upgrades gives logind.
const (
	defaultShutdown = 30 * time.Second
	defaultCritical = 10 * time.Second
)

// shutdownDefaults returns the settings that turn on graceful node shutdown. It returns none if the user's
// configuration has any such setting or disables the feature, because the kubelet rejects most combinations. A kubelet
// that finds no D-Bus or logind logs an error, and runs without the feature.
func shutdownDefaults(config map[string]any) map[string]any {
	for _, name := range []string{"shutdownGracePeriod", "shutdownGracePeriodCriticalPods",
		"shutdownGracePeriodByPodPriority"} {
		if _, set := config[name]; set {
			return nil
		}
	}
	gates, _ := config["featureGates"].(map[string]any)
	if gate := gates["GracefulNodeShutdown"]; gate == false || (gate == nil && gates["AllBeta"] == false) {
		return nil
	}
	return map[string]any{"shutdownGracePeriod": defaultShutdown.String(),
		"shutdownGracePeriodCriticalPods": defaultCritical.String()}
}

// shutdownSeconds returns the delay that the kubelet requests from logind (periodRequested in
// pkg/kubelet/nodeshutdown), or 0 if it requests none.
func shutdownSeconds(config map[string]any) (seconds int64) {
	var settings struct {
		Total      metav1.Duration `json:"shutdownGracePeriod"`
		Critical   metav1.Duration `json:"shutdownGracePeriodCriticalPods"`
		ByPriority []struct {
			Seconds int64 `json:"shutdownGracePeriodSeconds"`
		} `json:"shutdownGracePeriodByPodPriority"`
	}

	if defaults := shutdownDefaults(config); defaults != nil {
		config = defaults // the user's configuration has no shutdown settings
	}
	// Convert the untyped map to settings through JSON.
	text, err := json.Marshal(config)
	if err != nil || json.Unmarshal(text, &settings) != nil {
		return 0 // the kubelet rejects the configuration
	}

	for _, group := range settings.ByPriority {
		seconds += group.Seconds
	}
	// Like the kubelet, round each of the two periods down to seconds.
	regular := settings.Total.Duration - settings.Critical.Duration
	return seconds + int64(regular/time.Second) + int64(settings.Critical.Duration/time.Second)
}

// inhibitDelayFiles returns the drop-ins that let the kubelet delay a shutdown. The kubelet writes the first one
// itself, with exactly this content, and then reloads logind; it is declared so that a reset removes it. The drop-in of
// unattended-upgrades sorts after it, so a longer delay needs the second one.
func inhibitDelayFiles(config map[string]any) []resource.Resource {
	const dir = "/etc/systemd/logind.conf.d/"
	seconds := shutdownSeconds(config)
	if seconds <= 0 {
		return nil
	}
	setting := fmt.Sprintf("[Login]\nInhibitDelayMaxSec=%d\n", seconds)
	list := []resource.Resource{files.NewFile(dir+"99-kubelet.conf", "# Kubelet logind override\n"+setting)}
	if seconds > int64(defaultShutdown/time.Second) {
		list = append(list, files.NewFile(dir+"zz-kubewright.conf",
			"# Managed by Kubewright: it follows the shutdown grace period in kubelet.config.\n"+setting))
	}
	return list
}

package facts

import "github.com/kubewright/kubewright/api/v1alpha1"

// StatusBaseline describes which checks of status passed before a change. It lists the exceptions, and abbreviates
// host names to ranges, so that it stays small in a large cluster.
type StatusBaseline struct {
	// Changed names the hosts that have been changed since.
	Changed []string `json:"changed,omitempty"`
	// Excused lists the checks that did not pass before the change.
	Excused []StatusCheck `json:"excused,omitempty"`
	// Unapplied lists the checks that failed with the new cluster file, but not with the last healthy one.
	Unapplied []StatusCheck `json:"unapplied,omitempty"`
	// Failed lists the regressions that were found.
	Failed []StatusCheck `json:"failed,omitempty"`
}

// StatusCheck identifies a check of status on some hosts or, if Hosts is empty, on the cluster.
type StatusCheck struct {
	// Name is empty for all checks of the hosts.
	Name    string   `json:"name,omitempty"`
	Subject string   `json:"subject,omitempty"`
	Hosts   []string `json:"hosts,omitempty"`
}

// ExpandRanges returns the host names in stored ranges. A damaged range names no host.
func ExpandRanges(ranges []string) (hosts []string) {
	for _, r := range ranges {
		names, _ := v1alpha1.Names(r)
		hosts = append(hosts, names...)
	}
	return hosts
}

package loadimage

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
)

// Status classifies the outcome of a load on a host.
type Status string

// The statuses. With the first two, the host's kubelet sees all images.
const (
	Loaded      Status = "loaded"
	Unchanged   Status = "unchanged"
	Failed      Status = "failed"
	Unreachable Status = "unreachable"
)

// Outcome is the result of a load on a host.
type Outcome struct {
	Status Status `json:"status"`
	Error  string `json:"error,omitempty"`
}

func failure(message string) Outcome { return Outcome{Status: Failed, Error: message} }

// Succeeded reports whether the host has all images.
func (o Outcome) Succeeded() bool { return o.Status == Loaded || o.Status == Unchanged }

// Group lists the hosts that have the same outcome.
type Group struct {
	Hosts []string `json:"hosts"`
	Outcome
}

// Result describes a load.
type Result struct {
	// Images holds the full names of the images that the hosts were to get.
	Images []string `json:"images"`
	// Skipped names the archive's other images, which apply maintains.
	Skipped []string `json:"skipped,omitempty"`
	// Groups holds the outcomes of all hosts. Failures come last.
	Groups []Group `json:"groups"`
}

// Succeeded reports whether every host has all images.
func (r Result) Succeeded() bool {
	return !slices.ContainsFunc(r.Groups, func(g Group) bool { return !g.Succeeded() })
}

// result groups the outcomes of the hosts.
func (d decision) result(hosts []v1alpha1.Host) Result {
	var succeeded, failed []Group
	for _, names := range lists.Group(cluster.Names(hosts), func(name string) Outcome { return d.outcomes[name] }) {
		g := Group{Hosts: names, Outcome: d.outcomes[names[0]]}
		if g.Succeeded() {
			succeeded = append(succeeded, g)
		} else {
			failed = append(failed, g)
		}
	}
	return Result{Images: d.images, Skipped: d.skipped, Groups: append(succeeded, failed...)}
}

package assess

import (
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// LastReboot returns the most recent reboot that a control plane or etcd host has on record, or the zero value.
func LastReboot(c *cluster.Cluster, hosts map[string]facts.Host) (newest facts.RebootRequest) {
	for _, h := range c.CoreHosts() {
		if r := hosts[h.Name].Reboot.Request; r != nil && r.Supersedes(newest) {
			newest = *r
		}
	}
	return newest
}

// PendingReboot returns the unfinished reboot, or nil. The result omits hosts that have left the cluster file.
func PendingReboot(c *cluster.Cluster, hosts map[string]facts.Host) *facts.RebootRequest {
	newest := LastReboot(c, hosts)
	if newest.ID == "" || newest.Closed {
		return nil
	}
	request := newest
	request.Hosts = map[string]string{}
	for _, h := range c.Hosts {
		if boot, listed := newest.Hosts[h.Name]; listed {
			request.Hosts[h.Name] = boot
		}
	}
	return &request
}

// UnfinishedReboot returns a warning if a reboot is running or has stopped, with the command that finishes it.
func UnfinishedReboot(c *cluster.Cluster, hosts map[string]facts.Host) []plan.Finding {
	request := PendingReboot(c, hosts)
	if request == nil {
		return nil
	}

	var requested, remaining []string
	for _, h := range c.Hosts {
		if _, listed := request.Hosts[h.Name]; !listed {
			continue
		}
		requested = append(requested, h.Name)
		if f, answered := hosts[h.Name]; !answered || !request.Rebooted(h.Name, f) {
			remaining = append(remaining, h.Name)
		}
	}

	message := fmt.Sprintf("a reboot of %s is unfinished", words.Count(len(requested), "host"))
	if len(remaining) > 0 {
		message += " (still to do: " + words.Join(remaining, 5) + ")"
	}
	const cancel = `"kubewright node reboot --cancel"`
	if len(requested) == 0 {
		return []plan.Finding{{Reason: condition.RebootUnfinished,
			Message: "a reboot is unfinished, and its hosts have left the cluster file",
			Remedy:  "Run " + cancel}}
	}

	arguments := strings.Join(requested, " ")
	if request.Scope == facts.RebootAll || request.Scope == facts.RebootNeeded {
		arguments = "--" + string(request.Scope)
	} else if len(requested) > maxRebootArguments {
		arguments = "HOSTS"
	}
	if request.Runs {
		arguments += " --run COMMAND"
	}
	return []plan.Finding{{Reason: condition.RebootUnfinished,
		Message: message + "; nodes that it drained stay cordoned",
		Remedy: fmt.Sprintf(`Unless it is still running, finish it with "kubewright node reboot %s", or run %s`,
			arguments, cancel)}}
}

// maxRebootArguments limits the hosts in a suggested command. A pool or a role can select thousands.
const maxRebootArguments = 20

// NeededReboots returns a note for each host of the cluster whose OS updates wait for a reboot.
func NeededReboots(c *cluster.Cluster, hosts map[string]facts.Host) (notes []plan.Finding) {
	for _, h := range c.Hosts {
		if f := hosts[h.Name]; f.Reboot.Needed && f.Identity.Cluster != "" {
			notes = append(notes, plan.Finding{Host: h.Name, Reason: condition.NeedsReboot,
				Message: "OS updates require a reboot", Remedy: `Run "kubewright node reboot --needed"`})
		}
	}
	return notes
}

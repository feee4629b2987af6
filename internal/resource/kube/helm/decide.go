package helm

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// action is the next operation on a release. The first two are also helm's commands.
type action string

const (
	install action = "install"
	upgrade action = "upgrade"
	// repair applies the stored manifest to the objects that differ from it.
	repair action = "repair"
	refuse action = "refuse"
)

// decision is an action with its reason. The reason is empty if the change of the chart or the values explains it.
type decision struct {
	action action
	why    string
}

// decide returns the action that brings a release to the chart and values with the given digest.
//
// A release that was never deployed is installed again over its existing objects, because an upgrade would skip the
// install hooks.
func decide(release *releaseState, digest string) decision {
	revisions := release.history
	latest := revisions.latest()
	if len(revisions) == 0 {
		return decision{action: install}
	}
	if why := release.refusal(); why != "" {
		return decision{action: refuse, why: why}
	}

	d := decision{action: install}
	if _, found := revisions.lastSuccess(); found {
		d.action = upgrade
	}

	// Find a reason to create a new revision even if the chart and the values are unchanged. Without such a reason, an
	// unchanged release only needs its objects repaired.
	switch s := latest.status(); {
	case s.unfinished():
		d.why = "an earlier run was interrupted"
	case s == uninstalled:
		d.why = "the release was uninstalled"
	case s != deployed:
		d.why = "the last attempt failed"
	case latest.manual():
		d.why = fmt.Sprintf("Kubewright did not create revision %d", latest.number())
	case latest.number() != release.record.Latest:
		d.why = fmt.Sprintf("revision %d is not the last that Kubewright created", latest.number())
	case latest.Labels[digestLabel] == digest: // the chart and the values are unchanged
		d.action = repair
	}
	return d
}

// refusal returns the reason why a release must be neither changed nor uninstalled, or "".
func (s *releaseState) refusal() string {
	name := s.Name
	namespace := s.Namespace
	latest := s.history.latest()
	switch {
	case !latest.managed():
		return fmt.Sprintf("the Helm release %s in namespace %s was not installed by Kubewright. Rename the "+
			"chart, or copy the release's values into the cluster file and adopt it: %s", name, namespace,
			s.adoptCommand())
	case latest.manual() && latest.status().unfinished() && latest.status() != uninstalling:
		// A user's own helm has left the revision pending, and may still be running.
		return fmt.Sprintf("the Helm release %s is %s, in an operation that Kubewright did not start. Wait for that "+
			"helm to finish. If it no longer runs, delete its record: kubectl --namespace %s delete secret %s",
			name, kube.OneLine(string(latest.status())), namespace, latest.Name)
	case s.proof == unproven: // at least one revision is not in the ownership record
		var unrecorded []string
		for _, r := range s.history {
			if s.record.lacks(r) {
				unrecorded = append(unrecorded, strconv.Itoa(r.number()))
			}
		}
		return fmt.Sprintf("the Helm release %s does not match its ownership record, because another program created "+
			"or edited %s %s. Review the manifest and hooks, which would be used as cluster administrator, with "+
			"\"helm --namespace %s get all %s --revision %s\". If you trust the release, adopt it: %s", s.path(),
			words.Plural(len(unrecorded), "revision", "revisions"), words.Join(unrecorded, kubeapi.MaxNames),
			namespace, name, unrecorded[0], s.adoptCommand())
	}
	return ""
}

// adoptCommand returns the shell command that adds the label and the approval, as far as they are missing.
func (s *releaseState) adoptCommand() string {
	var commands []string
	if !s.history.latest().managed() {
		commands = append(commands, fmt.Sprintf("kubectl --namespace %s label secret --selector %s,name=%s %s=%[3]s",
			s.Namespace, helmSelector, s.Name, ChartLabel))
	}
	if s.proof == unproven {
		commands = append(commands, "kubectl --namespace kube-system create configmap "+s.approval().Name)
	}
	return strings.Join(commands, " && ")
}

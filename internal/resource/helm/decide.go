package helm

import (
	"fmt"

	"github.com/kubewright/kubewright/internal/client/kube"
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
func decide(h history, digest string) decision {
	latest := h.latest()
	if len(h) == 0 {
		return decision{action: install}
	}
	if why := refusal(latest); why != "" {
		return decision{refuse, why}
	}
	d := decision{action: install}
	if _, found := h.lastSuccess(); found {
		d.action = upgrade
	}
	switch s := latest.status(); {
	case s.unfinished():
		d.why = "an earlier run was interrupted"
	case s == uninstalled:
		d.why = "the release was uninstalled"
	case s != deployed:
		d.why = "the last attempt failed"
	case latest.manual():
		d.why = fmt.Sprintf("Kubewright did not create revision %d", latest.number())
	case latest.Labels[digestLabel] == digest:
		d.action = repair
	}
	return d
}

// refusal returns the reason why a release must be neither changed nor uninstalled, or "".
func refusal(latest revision) string {
	name, namespace := latest.release(), latest.Namespace
	switch {
	case !latest.managed():
		return fmt.Sprintf("the Helm release %[1]s in namespace %[2]s was not installed by Kubewright. Rename the "+
			"chart, or copy the release's values into the cluster file and adopt it: kubectl --namespace %[2]s label "+
			"secret --selector owner=helm,name=%[1]s %[3]s=%[1]s", name, namespace, ChartLabel)
	case latest.manual() && latest.status().unfinished() && latest.status() != uninstalling:
		return fmt.Sprintf("the Helm release %s is %s, in an operation that Kubewright did not start. Wait for that "+
			"helm to finish. If it no longer runs, delete its record: kubectl --namespace %s delete secret %s",
			name, kube.OneLine(string(latest.status())), namespace, latest.Name)
	}
	return ""
}

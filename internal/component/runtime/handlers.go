package runtime

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/addons"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/settings"
	"github.com/kubewright/kubewright/internal/resource/kube/addon"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// containerdHandlers returns the tables of config.toml for additional handlers.
func containerdHandlers(handlers []v1alpha1.RuntimeHandler) string {
	var b strings.Builder
	for _, h := range handlers {
		table := `plugins."io.containerd.cri.v1.runtime".containerd.runtimes.` + h.Name
		fmt.Fprintf(&b, "\n%s\n[%s]\nruntime_type = %s\n", settings.HandlerMark+h.Name, table,
			quote(cmp.Or(h.Shim, "io.containerd.runc.v2")))
		if h.Binary != "" {
			fmt.Fprintf(&b, "[%s.options]\nBinaryName = %s\nSystemdCgroup = true\n", table, quote(h.Binary))
		}
	}
	return b.String()
}

// crioHandlers returns the tables of crio.conf for additional handlers.
func crioHandlers(handlers []v1alpha1.RuntimeHandler) string {
	var b strings.Builder
	for _, h := range handlers {
		if h.Binary == "" { // validation allows a shim only if the host is not a node
			continue
		}
		fmt.Fprintf(&b, `
%s
[crio.runtime.runtimes.%s]
runtime_path = %s
runtime_root = "/run/crio/handlers/%[2]s"
monitor_path = %[4]s
monitor_cgroup = "pod"
`, settings.HandlerMark+h.Name, h.Name, quote(h.Binary), quote(conmonDir+"/conmon"))
	}
	return b.String()
}

// handlerFindings blocks a host that would lose a handler which its Pods use, for example in another pool or with
// another runtime.
func handlerFindings(in component.Context, h v1alpha1.Host) (list []plan.Finding) {
	for _, name := range in.Hosts[h.Name].Kubernetes.HandlersInUse {
		if !keepsHandler(in, h, name) {
			list = append(list, LostHandler(h.Name, name, "running Pods use"))
		}
	}
	return list
}

// IdleLosses maps each node to the handlers that it would lose although no running Pod uses them. Only the API knows
// whether a Pod that is not running yet, or no longer, needs one.
func IdleLosses(in component.Context) map[string][]string {
	losses := map[string][]string{}
	for _, h := range in.Cluster.Nodes() {
		for _, name := range in.Hosts[h.Name].Kubernetes.IdleHandlers {
			if !keepsHandler(in, h, name) {
				losses[h.Name] = append(losses[h.Name], name)
			}
		}
	}
	return losses
}

// LostHandler returns the finding that blocks a host which would lose a handler. use completes "the handler, which".
func LostHandler(host, handler, use string) plan.Finding {
	return plan.Finding{Host: host, Severity: plan.Error, Reason: condition.HandlerInUse,
		Message: "the host would lose the runtime handler " + handler + ", which " + use,
		Remedy: "Keep the handler, for example in runtime.handlers, or first run \"kubewright node drain " + host +
			"\" and move DaemonSets that use it",
		Loss: "containers with the handler " + handler + " on " + host + " cannot restart, and may not stop"}
}

// keepsHandler reports whether a host's runtime still has a handler after the apply.
func keepsHandler(in component.Context, h v1alpha1.Host, name string) bool {
	r := in.Cluster.RuntimeOf(h)
	if slices.ContainsFunc(r.Handlers, func(handler v1alpha1.RuntimeHandler) bool { return handler.Name == name }) {
		return true
	}

	for _, file := range component.DropIns(in.Cluster, h, facts.RuntimeNamed(r.Name).Unit) {
		// A withheld file stays as it is.
		if file.Withheld || slices.Contains(settings.Format(r.Name).Handlers(file.Content), name) {
			return true
		}
	}

	if transition.ChangesRuntime(in, h) { // what others added to the old runtime is not carried over
		return false
	}
	return r.External() || slices.Contains(in.Hosts[h.Name].Kubernetes.AddedHandlers, name)
}

// ClassesComponent returns the component that creates a RuntimeClass for each handler. When there are no handlers,
// addons.RemovalComponent deletes the classes.
func ClassesComponent() component.Component {
	return component.Component{Name: "runtime classes", Steps: classSteps}
}

const classManifest = `apiVersion: node.k8s.io/v1
kind: RuntimeClass
metadata:
  name: ${name}
handler: ${name}
scheduling:
  nodeSelector: ${selector}
`

// classSteps returns the step that creates a RuntimeClass for each runtime handler, and prunes those of removed
// handlers. Each class selects the nodes that have its handler. It returns no step if there are no handlers.
func classSteps(in component.Context) ([]plan.Step, []plan.Finding) {
	var classes []kubeapi.Object
	for _, name := range in.Cluster.RuntimeHandlers() {
		class, err := kubeapi.ObjectsOf(in.API, addons.RuntimeClasses, classManifest,
			map[string]any{"name": name, "selector": map[string]string{cluster.HandlerLabel(name): "true"}})
		if err != nil {
			return nil, []plan.Finding{{Severity: plan.Error, Message: err.Error()}}
		}
		classes = append(classes, class...)
	}

	if len(classes) == 0 {
		return nil, nil
	}
	set := in.ObjectSet(addons.RuntimeClasses, classes)
	// The claim blocks the step if a RuntimeClass of the same name belongs to the user.
	claim := addon.Claim{API: in.API, Component: set.Name, Field: "that entry of runtime.handlers",
		Objects: set.Declared}
	return []plan.Step{{StepID: plan.StepID{Host: in.Executor, Name: "runtime classes"},
		Order:     plan.Order{Needs: []plan.Goal{component.Access}, Provides: []plan.Goal{component.AddonsReady}},
		Resources: append([]resource.Resource{claim}, set.Around(in.API, component.AsResources(classes)...)...)}}, nil
}

package container

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// HostsCopies is that Pods which share the machine's network and ask the API by its name know names by the addresses
// that /etc/hosts has for them. When the kubelet creates a container of such a Pod, it gives it a copy of that file,
// and never writes it again (ensureHostsFile in pkg/kubelet/kubelet_pods.go of Kubernetes): the Pod would ask the old
// address for ever, while the node looks healthy. So its containers are stopped. The kubelet starts them again at once,
// with the file as it is then, and with the node's address as it is then.
type HostsCopies struct {
	// Addresses by name: {"api.prod.internal": "127.0.0.1"}. Of several it is the first; it is empty if name servers
	// know it.
	Addresses map[string]string `json:"addresses"`
}

const (
	podsDir = "/var/lib/kubelet/pods" // what the kubelet keeps of Pods, by UID
	// ofHostNetwork begins the copies of Pods that share the machine's network; files of others are of their own.
	ofHostNetwork = "# Kubernetes-managed hosts file (host network)."
)

// askers are Pods that ask the API by its name, by the label k8s-app: Kubewright's, and network plugins of others,
// which are told that name because they have to work without Services. Packets find their way while these restart.
var askers = []string{"kube-proxy", "flannel", "kubewright-approver", "metrics-server", "cilium", "calico-node",
	"calico-typha"}

// appOf is that label; the Pods of flannel call it app.
func appOf(p *cri.PodSandbox) string { return cmp.Or(p.GetLabels()["k8s-app"], p.GetLabels()["app"]) }

// ID are the names.
func (h HostsCopies) ID() resource.ID {
	return resource.ID{Kind: "hosts-copies", Name: strings.Join(slices.Sorted(maps.Keys(h.Addresses)), " ")}
}

// Observe finds those that run with an old copy, and what that says.
func (h HostsCopies) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o := resource.Observed{State: resource.Present, Values: map[string]string{}}
	old, err := h.old(ctx, env)
	for pod, says := range old {
		o.Values[appOf(pod)] = says
	}
	return o, err
}

// old are Pods that run with an old copy, and what that says.
func (h HostsCopies) old(ctx context.Context, env *resource.Env) (map[*cri.PodSandbox]string, error) {
	uids, err := env.Files.List(podsDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("looking for Pods: %w", err)
	}
	var suspects []string
	for _, uid := range uids {
		is, err := h.says(env, uid)
		if err != nil {
			return nil, err
		}
		if is != "" {
			suspects = append(suspects, uid)
		}
	}
	if len(suspects) == 0 {
		return nil, nil // as nearly always: the runtime need not be asked, nor be there
	}
	pods, err := env.CRI.Pods(ctx, nil)
	if err != nil {
		return nil, resource.TransientError{Err: err}
	}
	old := map[*cri.PodSandbox]string{}
	for _, p := range pods {
		uid := p.GetLabels()["io.kubernetes.pod.uid"]
		if !slices.Contains(suspects, uid) || !slices.Contains(askers, appOf(p)) {
			continue
		}
		containers, err := env.CRI.Containers(ctx, p.GetId())
		if err != nil {
			return nil, resource.TransientError{Err: err}
		}
		// One that is to start gets a new copy.
		if !slices.ContainsFunc(containers, func(c *cri.Container) bool {
			return c.GetState() == cri.ContainerState_CONTAINER_RUNNING
		}) {
			continue
		}
		// One that has started since its copy was read has a new one by now.
		is, err := h.says(env, uid)
		if err != nil {
			return nil, err
		}
		if is != "" {
			old[p] = is
		}
	}
	return old, nil
}

// says is how the copy of a Pod differs from what shall be; nothing if it does not, or there is none.
func (h HostsCopies) says(env *resource.Env, uid string) (string, error) {
	f, err := files.ReadText(env, path.Join(podsDir, uid, "etc-hosts"))
	return h.differs(f.Text), err
}

// differs says how a copy differs from what shall be; nothing if it does not, or is none.
func (h HostsCopies) differs(copied string) string {
	if !strings.HasPrefix(copied, ofHostNetwork) {
		return ""
	}
	for _, name := range slices.Sorted(maps.Keys(h.Addresses)) {
		want, has := h.Addresses[name], addressesOf(copied, name)
		switch {
		case want == "" && len(has) > 0, want != "" && len(has) > 0 && !slices.Contains(has, want):
			return "it knows " + name + " by " + strings.Join(has, " ")
		case want != "" && len(has) == 0:
			return "it does not know " + name
		}
	}
	return ""
}

// addressesOf are those that a name has in the blocks of a text like /etc/hosts. Other lines are the user's.
func addressesOf(text, name string) []string {
	var list []string
	ours := false
	for line := range strings.Lines(text) {
		switch fields := strings.Fields(line); {
		case strings.HasPrefix(line, files.BlockBegin):
			ours = true
		case strings.HasPrefix(line, files.BlockEnd):
			ours = false
		case ours && len(fields) > 1 && slices.Contains(fields[1:], name):
			list = append(list, fields[0])
		}
	}
	return list
}

// Diff says that they are restarted.
func (h HostsCopies) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	for _, app := range slices.Sorted(maps.Keys(o.Values)) {
		changes = append(changes, resource.Change{What: "restart of " + app, Disturbs: true,
			Why: o.Value(app) + ", as /etc/hosts had it when it started"})
	}
	return changes
}

// Apply stops their containers.
func (h HostsCopies) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	old, err := h.old(ctx, env)
	if err != nil {
		return err
	}
	if err := resource.StopContainers(ctx, env, slices.Collect(maps.Keys(old)),
		resource.StopTime); err != nil {
		return resource.TransientError{
			Err: fmt.Errorf(
				"stopping containers that have an old copy of /etc/hosts, so that the kubelet restarts them: %w",
				err)}
	}
	return nil
}

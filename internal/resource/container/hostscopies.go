package container

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// HostsCopies restarts host-network Pods that reach the API server by name and have a stale copy of /etc/hosts.
//
// The kubelet copies /etc/hosts when it creates a container of such a Pod and never updates the copy (ensureHostsFile
// in pkg/kubelet/kubelet_pods.go of Kubernetes). The Pod would keep using the old address while the node looks healthy.
// HostsCopies stops the containers, and the kubelet restarts them immediately with the current file and the node's
// current address.
type HostsCopies struct {
	// Addresses maps names to addresses: {"api.prod.internal": "127.0.0.1"}. If a name has several addresses, the value
	// is the first one. It is empty if the name is resolved by DNS.
	Addresses map[string]string `json:"addresses"`
}

const (
	// hostNetworkHeader starts the hosts file of a host-network Pod. Other Pods get a generated file rather than a
	// copy.
	hostNetworkHeader = "# Kubernetes-managed hosts file (host network)."
)

// apiClients lists the k8s-app labels of the Pods that reach the API server by name: Kubewright's own add-ons, and
// third-party network plugins, which are given that name because they must work without Services. Traffic keeps flowing
// while these Pods restart.
var apiClients = []string{"kube-proxy", "flannel", "kubewright-approver", "metrics-server", "cilium", "calico-node",
	"calico-typha", "kubewright-policy"}

// appLabel returns a Pod's k8s-app label, or its app label, which flannel uses instead.
func appLabel(p *cri.PodSandbox) string {
	return cmp.Or(p.GetLabels()["k8s-app"], p.GetLabels()["app"])
}

// ID identifies the resource by its host names.
func (h HostsCopies) ID() resource.ID {
	return resource.ID{Kind: "hosts-copies", Name: strings.Join(slices.Sorted(maps.Keys(h.Addresses)), " ")}
}

// Observe returns, for each app that runs with a stale copy, how the copy differs.
func (h HostsCopies) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o := resource.Observed{State: resource.Present, Values: map[string]string{}}
	old, err := h.stalePods(ctx, env)
	for pod, says := range old {
		o.Values[appLabel(pod)] = says
	}
	return o, err
}

// stalePods returns the Pods that run with a stale copy of /etc/hosts, each with a description of the difference. It
// considers only the apps in apiClients, which reach the API server by name and are safe to restart.
func (h HostsCopies) stalePods(ctx context.Context, env *resource.Env) (map[*cri.PodSandbox]string, error) {
	root, err := resource.KubeletRoot(env)
	if err != nil {
		return nil, err
	}
	podsDir := root + "/pods" // the kubelet's per-Pod directories, named by UID
	suspects, err := h.staleCopies(env, podsDir)
	if err != nil {
		return nil, err
	}
	if len(suspects) == 0 {
		return nil, nil // the usual case, which works without a container runtime
	}

	pods, err := env.CRI.Pods(ctx, nil)
	if err != nil {
		return nil, resource.TransientError{Err: err}
	}

	stale := map[*cri.PodSandbox]string{}
	for _, p := range pods {
		uid := p.GetLabels()["io.kubernetes.pod.uid"]
		if !slices.Contains(suspects, uid) || !slices.Contains(apiClients, appLabel(p)) {
			continue
		}

		running, err := RunningIn(ctx, env, p)
		if err != nil {
			return nil, resource.TransientError{Err: err}
		}
		// A Pod without a running container gets a fresh copy when it starts.
		if running == nil {
			continue
		}

		// Read the copy again: the Pod may have restarted since the first read.
		difference, err := h.diffPodCopy(env, podsDir, uid)
		if err != nil {
			return nil, err
		}
		if difference != "" {
			stale[p] = difference
		}
	}
	return stale, nil
}

// staleCopies returns the UIDs of the Pods whose directories in podsDir hold a stale copy of /etc/hosts, whether or not
// the Pods run.
func (h HostsCopies) staleCopies(env *resource.Env, podsDir string) ([]string, error) {
	uids, err := resource.ListIfExists(env, podsDir)
	if err != nil {
		return nil, fmt.Errorf("listing Pod directories: %w", err)
	}

	var stale []string
	for _, uid := range uids {
		difference, err := h.diffPodCopy(env, podsDir, uid)
		if err != nil {
			return nil, err
		}
		if difference != "" {
			stale = append(stale, uid)
		}
	}
	return stale, nil
}

// diffPodCopy describes how a Pod's copy differs from the desired addresses. It returns "" if the copy matches or does
// not exist.
func (h HostsCopies) diffPodCopy(env *resource.Env, podsDir, uid string) (string, error) {
	f, err := files.ReadText(env, path.Join(podsDir, uid, "etc-hosts"))
	return h.diffCopy(f.Text), err
}

// diffCopy describes how a hosts file differs from the desired addresses. It returns "" if the file matches or is not a
// host-network copy.
func (h HostsCopies) diffCopy(copied string) string {
	if !strings.HasPrefix(copied, hostNetworkHeader) {
		return ""
	}

	for _, name := range slices.Sorted(maps.Keys(h.Addresses)) {
		want := h.Addresses[name]
		inCopy := managedAddresses(copied, name)
		usesDNS := want == "" // the copy must then have no entry
		switch {
		case len(inCopy) > 0 && (usesDNS || !slices.Contains(inCopy, want)):
			return "it resolves " + name + " to " + strings.Join(inCopy, " ")
		case len(inCopy) == 0 && !usesDNS:
			return "it has no entry for " + name
		}
	}
	return ""
}

// managedAddresses returns the addresses of name in Kubewright's blocks of a hosts file. Other lines belong to the user
// and are ignored.
func managedAddresses(text, name string) []string {
	var list []string
	inBlock := false
	for line := range strings.Lines(text) {
		switch fields := strings.Fields(line); {
		case strings.HasPrefix(line, files.BlockBegin):
			inBlock = true
		case strings.HasPrefix(line, files.BlockEnd):
			inBlock = false
		case inBlock && len(fields) > 1 && slices.Contains(fields[1:], name):
			list = append(list, fields[0])
		}
	}
	return list
}

// Diff lists the apps to restart.
func (h HostsCopies) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	for _, app := range slices.Sorted(maps.Keys(o.Values)) {
		changes = append(changes, resource.Change{What: "restart of " + app, Disturbs: true,
			Why: o.Value(app) + " (stale copy of /etc/hosts)"})
	}
	return changes
}

// Apply stops the containers of the Pods that have a stale copy.
func (h HostsCopies) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	old, err := h.stalePods(ctx, env)
	if err != nil {
		return err
	}
	if err := resource.StopContainers(ctx, env, slices.Collect(maps.Keys(old)),
		resource.StopTime); err != nil {
		return resource.TransientError{
			Err: fmt.Errorf(
				"stopping containers with a stale copy of /etc/hosts, so that the kubelet restarts them: %w",
				err)}
	}
	return nil
}

package kubeapi

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// FlannelSubnet is that flannel has the Pod CIDR that the node of a machine has, and has told other nodes the route to
// it. flanneld reads and says that only when it starts (AcquireLease of pkg/subnet/kube). A node that was registered
// again has another Pod CIDR and lacks what flanneld said of it, while flanneld may run on: other nodes have no route
// to its Pods then, and new Pods get addresses of the old Pod CIDR. Applying this restarts flanneld.
type FlannelSubnet struct {
	// Node is its name.
	Node string `json:"node"`
	// API is how the machine reaches it, as its kubelet.
	API API `json:"api"`
}

const (
	// flannelFile is what flanneld writes when it has told others.
	flannelFile = "/run/flannel/subnet.env"
	// flannelAnnotation is of nodes that flanneld spoke of.
	flannelAnnotation = "flannel.alpha.coreos.com/kube-subnet-manager"
	// flannelNamespace is that of its Pods.
	flannelNamespace = "kube-flannel"
)

// ID names the node.
func (f FlannelSubnet) ID() resource.ID { return resource.ID{Kind: "flannel-subnet", Name: f.Node} }

// Observe compares what flanneld wrote ("subnets") with the node ("ranges", "announced"). Nothing is said where
// flanneld has not written anything since the machine started, or the API has no node or does not answer.
func (f FlannelSubnet) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o := resource.Observed{State: resource.Present}
	text, err := resource.ReadIfThere(env, flannelFile)
	if err != nil || text == nil {
		return o, err
	}
	live, _, err := f.API.ownNode(ctx, env, f.Node, (*kube.Client).GetCached)
	if err != nil || live == nil {
		return o, err
	}
	o.Values = map[string]string{
		"subnets":   strings.Join(flannelSubnets(string(text)), ", "),
		"ranges":    strings.Join(slices.Sorted(slices.Values(podRanges(live))), ", "),
		"announced": resource.YesNo(live.GetAnnotations()[flannelAnnotation] == "true"),
	}
	return o, nil
}

// flannelSubnets are those of the file: FLANNEL_SUBNET=10.244.1.1/24 has the first address, which is the bridge's.
func flannelSubnets(text string) []string {
	var list []string
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		if name != "FLANNEL_SUBNET" && name != "FLANNEL_IPV6_SUBNET" {
			continue
		}
		if p, err := netip.ParsePrefix(value); err == nil {
			list = append(list, p.Masked().String())
		}
	}
	slices.Sort(list)
	return list
}

// Diff says that flannel is restarted. A node that has no Pod CIDR yet is given one.
func (f FlannelSubnet) Diff(o resource.Observed) []resource.Change {
	is, wanted := o.Value("subnets"), o.Value("ranges")
	switch {
	case len(o.Values) == 0 || is == wanted && o.Value("announced") == "yes":
		return nil
	case is == wanted || wanted == "":
		is, wanted = "", ""
	}
	return []resource.Change{{
		What: "Pod CIDR that flannel announces", Old: is, New: wanted,
		Why: "the node was registered again while flannel ran, so other nodes have no route to its Pods: " +
			"flannel is restarted",
	}}
}

// Apply stops the containers of flannel on the machine, which the kubelet starts again at once, and waits for what
// flanneld says then.
func (f FlannelSubnet) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	pods, err := env.CRI.Pods(ctx, map[string]string{"io.kubernetes.pod.namespace": flannelNamespace})
	if err == nil {
		err = resource.StopContainers(ctx, env, pods, resource.StopTime)
	}
	if err != nil {
		return resource.TransientError{Err: fmt.Errorf("restarting flannel: %w", err)}
	}
	why, err := resource.Patiently(ctx, env, registerPause, registerTime, func(ctx context.Context) (string, error) {
		o, err := f.Observe(ctx, env)
		if err != nil || len(f.Diff(o)) == 0 {
			return "", err
		}
		return "flannel has not announced the Pod CIDR of the node " + f.Node, nil
	})
	if err == nil && why != "" {
		err = fmt.Errorf("%s within %s after its restart; \"kubectl -n %s logs\" of its Pod on this node says more",
			why, registerTime, flannelNamespace)
	}
	return err
}

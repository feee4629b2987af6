package kubenode

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// FlannelSubnet ensures that flannel uses the node's current Pod CIDR and has announced it to the other nodes. flanneld
// reads and announces the CIDR only at startup (AcquireLease in pkg/subnet/kube). A node that is registered again gets
// a different Pod CIDR and loses flannel's annotations, while flanneld may keep running. Other nodes then have no route
// to its Pods, and new Pods get addresses from the old CIDR. Apply restarts flanneld.
type FlannelSubnet struct {
	// Node is the name of the node.
	Node string `json:"node"`
	// API is accessed with the kubelet's credentials.
	API kubeapi.API `json:"api"`
}

const (
	// flannelFile is written by flanneld after it has announced its subnet.
	flannelFile = "/run/flannel/subnet.env"
	// flannelAnnotation marks the nodes that flanneld has announced.
	flannelAnnotation = "flannel.alpha.coreos.com/kube-subnet-manager"
	// flannelNamespace is the namespace of flannel's Pods.
	flannelNamespace = "kube-flannel"
)

// ID is named after the node.
func (f FlannelSubnet) ID() resource.ID { return resource.ID{Kind: "flannel-subnet", Name: f.Node} }

// flannelDetails is the observation of a FlannelSubnet.
type flannelDetails struct {
	// Subnets are the subnets in flanneld's file, and Ranges are the node's Pod CIDRs. Both are sorted.
	Subnets   []string `json:"subnets,omitempty"`
	Ranges    []string `json:"ranges,omitempty"`
	Announced bool     `json:"announced,omitempty"`
}

// Observe records flannelDetails. It records nothing if flanneld has not written the file since boot, the Node does
// not exist, or the API is unreachable.
func (f FlannelSubnet) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o := resource.Observed{State: resource.Present}
	text, err := resource.ReadIfExists(env, flannelFile)
	if err != nil || text == nil {
		return o, err
	}
	live, _, err := ownNode(ctx, env, f.API, f.Node, kube.Cached)
	if err != nil || live == nil {
		return o, err
	}
	return o.WithDetails(flannelDetails{
		Subnets:   flannelSubnets(string(text)),
		Ranges:    slices.Sorted(slices.Values(podRanges(live))),
		Announced: live.Annotations[flannelAnnotation] == "true",
	}), nil
}

// flannelSubnets returns the subnets in flanneld's file. The file gives each subnet with its first address, which
// belongs to the bridge: FLANNEL_SUBNET=10.244.1.1/24.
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

// Diff reports a restart of flannel. A node without a Pod CIDR is assumed to get one soon.
func (f FlannelSubnet) Diff(o resource.Observed) []resource.Change {
	d := resource.DetailsOf[*flannelDetails](o)
	if d == nil || slices.Equal(d.Subnets, d.Ranges) && d.Announced {
		return nil
	}
	var is, wanted string
	if len(d.Ranges) > 0 && !slices.Equal(d.Subnets, d.Ranges) {
		is, wanted = strings.Join(d.Subnets, ", "), strings.Join(d.Ranges, ", ")
	}
	return []resource.Change{{
		What: "Pod CIDR that flannel announces", Old: is, New: wanted,
		Why: "flannel is restarted: the node was registered again while flannel was running, so other nodes have no route to its Pods",
	}}
}

// Apply stops flannel's containers on the host, which the kubelet restarts immediately, and waits until flanneld has
// announced the Pod CIDR.
func (f FlannelSubnet) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	pods, err := env.CRI.Pods(ctx, map[string]string{"io.kubernetes.pod.namespace": flannelNamespace})
	if err == nil {
		err = resource.StopContainers(ctx, env, pods, resource.StopTime)
	}
	if err != nil {
		return resource.TransientError{Err: fmt.Errorf("restarting flannel: %w", err)}
	}
	why, err := resource.Poll(ctx, env, registerPause, registerTime, func(ctx context.Context) (string, error) {
		o, err := f.Observe(ctx, env)
		if err != nil || len(f.Diff(o)) == 0 {
			return "", err
		}
		return "flannel has not announced the Pod CIDR of node " + f.Node, nil
	})
	if err == nil && why != "" {
		err = fmt.Errorf("%s within %s of its restart; see \"kubectl -n %s logs\" for its Pod on this node",
			why, registerTime, flannelNamespace)
	}
	return err
}

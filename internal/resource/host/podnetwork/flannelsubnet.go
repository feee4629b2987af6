package podnetwork

import (
	"context"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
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
	flannelFile = facts.FlannelSubnetFile
	// flannelAnnotation marks the nodes that flanneld has announced.
	flannelAnnotation = flannelPrefix + "kube-subnet-manager"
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
	// Damaged is set if the file is missing or incomplete, although flanneld has had time to write it.
	Damaged bool `json:"damaged,omitempty"`
}

// Observe records the subnets in flanneld's file, the node's Pod CIDRs, and whether flanneld has announced the node. It
// records nothing if flanneld has yet to write the file, the Node does not exist, or the API is unreachable.
func (f FlannelSubnet) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o := resource.Observed{State: resource.Present}
	text, err := resource.ReadIfExists(env, flannelFile)
	if err != nil {
		return o, err
	}
	fileMissing := text == nil
	if fileMissing && !flannelSettled(ctx, env) {
		return o, nil // flanneld has not been running for long enough to write the file
	}

	live, _, err := kubenode.ReadOwn(ctx, env, f.API, f.Node, kube.Cached)
	if err != nil || live == nil {
		return o, err
	}
	if fileMissing && live.Annotations[flannelAnnotation] != "true" {
		return o, nil // flanneld has never had a subnet, so it is waiting for something else
	}

	return o.WithDetails(flannelDetails{
		Subnets:   flannelSubnets(string(text)),
		Ranges:    slices.Sorted(slices.Values(kubenode.PodRanges(live))),
		Announced: live.Annotations[flannelAnnotation] == "true",
		Damaged:   !flannelFileComplete(string(text)),
	}), nil
}

// flannelStartTime is how long flanneld may run before it writes its file.
const flannelStartTime = 30 * time.Second

// flannelSettled reports whether flanneld has been running for long enough to have written its file.
func flannelSettled(ctx context.Context, env *resource.Env) bool {
	ctx, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()
	// The runtime's own probe reports its errors.
	pods, _ := env.CRI.Pods(ctx, map[string]string{"io.kubernetes.pod.namespace": flannelNamespace})
	return slices.ContainsFunc(pods, func(pod *cri.PodSandbox) bool {
		return container.RunsLongerThan(ctx, env, pod, flannelStartTime)
	})
}

// flannelFileComplete reports whether flanneld's file has all values that the CNI plugin requires.
func flannelFileComplete(text string) bool {
	required := []string{`(IPV6_)?NETWORK=\S+/\d+`, `(IPV6_)?SUBNET=\S+/\d+`, `MTU=\d+`, `IPMASQ=(true|false)`}
	for _, line := range required {
		if !regexp.MustCompile(`(?m)^FLANNEL_` + line + `$`).MatchString(text) {
			return false
		}
	}
	return true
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

// Diff reports a restart of flannel if its subnet file is damaged, its subnets differ from the node's Pod CIDRs, or it
// has not announced the node. That includes a node without a Pod CIDR, which is assumed to get one soon.
func (f FlannelSubnet) Diff(o resource.Observed) []resource.Change {
	d := resource.DetailsOf[*flannelDetails](o)
	if d == nil { // Observe could not compare anything
		return nil
	}
	if d.Damaged {
		return []resource.Change{{What: flannelFile, Old: "missing or damaged", New: "rewritten",
			Why: "flannel is restarted: no Pod can start without this file"}}
	}
	if slices.Equal(d.Subnets, d.Ranges) && d.Announced {
		return nil
	}

	var current, wanted string
	if len(d.Ranges) > 0 && !slices.Equal(d.Subnets, d.Ranges) {
		current = strings.Join(d.Subnets, ", ")
		wanted = strings.Join(d.Ranges, ", ")
	}
	return []resource.Change{{
		What: "Pod CIDR that flannel announces", Old: current, New: wanted,
		Why: "flannel is restarted: the node was registered again while flannel was running, so other nodes have no route to its Pods",
	}}
}

// restartFlannel stops flannel's containers on the host, which the kubelet restarts immediately.
func restartFlannel(ctx context.Context, env *resource.Env) error {
	pods, err := env.CRI.Pods(ctx, map[string]string{"io.kubernetes.pod.namespace": flannelNamespace})
	if err == nil {
		err = resource.StopContainers(ctx, env, pods, resource.StopTime)
	}
	if err != nil {
		return resource.TransientError{Err: fmt.Errorf("restarting flannel: %w", err)}
	}
	return nil
}

// Apply restarts flanneld, and waits until it has announced the Pod CIDR.
func (f FlannelSubnet) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	if err := restartFlannel(ctx, env); err != nil {
		return err
	}

	why, err := resource.Poll(ctx, env, kubenode.RegisterPause, kubenode.RegisterTime,
		func(ctx context.Context) (string, error) {
			o, err := f.Observe(ctx, env)
			if err != nil {
				return "", err
			}
			if _, err := env.Files.Stat(flannelFile); err == nil && len(f.Diff(o)) == 0 {
				return "", nil
			}
			return "flannel has not announced the Pod CIDR of node " + f.Node, nil
		})
	if err == nil && why != "" {
		err = fmt.Errorf("%s within %s of its restart; see \"kubectl -n %s logs\" for its Pod on this node",
			why, kubenode.RegisterTime, flannelNamespace)
	}
	return err
}

package testpod

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/measure"
)

// Reach probes targets from the network namespace of a test Pod on the host. Its result is a list of measure.Reached:
// one for each of the Targets, and then one for each of the Pod's name servers.
type Reach struct {
	UID     string           `json:"uid"`
	Targets []measure.Target `json:"targets,omitempty"`
	// Resolve selects a lookup of the API's Service, whose address is IPv6 if IPv6 is set.
	Resolve bool `json:"resolve,omitempty"`
	IPv6    bool `json:"ipv6,omitempty"`
}

// ID is named after the Pod.
func (r Reach) ID() resource.ID { return resource.ID{Kind: "test-pod-reach", Name: r.UID} }

var errGone = errors.New("the test Pod has stopped")

// Look probes all targets at the same time.
func (r Reach) Look(ctx context.Context, env *resource.Env) (any, error) {
	pods, err := env.CRI.Pods(ctx, map[string]string{"io.kubernetes.pod.uid": r.UID})
	if err != nil {
		return nil, err
	}
	for _, pod := range pods { // a sandbox that failed at first stays in the list
		containers, err := env.CRI.Containers(ctx, pod.GetId())
		if err != nil {
			return nil, err
		}
		for _, c := range containers {
			if process, running := resource.ContainerProcess(env, c.GetId()); running {
				return r.probe(ctx, env, pod.GetId(), process)
			}
		}
	}
	return nil, errGone
}

func (r Reach) probe(ctx context.Context, env *resource.Env, pod string, p resource.Process) (any, error) {
	network, err := env.CRI.Network(ctx, pod)
	if err != nil || network == "" {
		return nil, cmp.Or(err, errGone)
	}
	targets := slices.Clip(r.Targets)
	if r.Resolve {
		resolvConf, err := resource.ReadFile(env, p.Path("root/etc/resolv.conf"))
		if err != nil {
			return nil, err
		}
		targets = append(targets, lookups(string(resolvConf), r.IPv6)...)
	}
	return env.Measure.Reach(ctx, network, targets)
}

// lookups returns the queries with which a Pod would resolve "kubernetes.default". They follow the Pod's resolv.conf
// rather than the cluster file, so that they test what the kubelet really hands out.
func lookups(resolvConf string, ipv6 bool) (queries []measure.Target) {
	name := "kubernetes.default."
	for _, field := range strings.Fields(resolvConf) {
		if strings.HasPrefix(field, "svc.") {
			name += strings.TrimSuffix(field, ".") + "."
			break
		}
	}
	for _, server := range container.NameServers(resolvConf) {
		queries = append(queries, measure.Target{At: netip.AddrPortFrom(server, 53), Name: name, IPv6: ipv6})
	}
	return queries
}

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
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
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
func (r Reach) Look(ctx context.Context, env *resource.Env) ([]measure.Reached, error) {
	network, queries, err := r.prepare(ctx, env, "kubernetes.default")
	if err != nil {
		return nil, err
	}
	return env.Measure.Reach(ctx, network, slices.Concat(r.Targets, queries))
}

// prepare returns the Pod's network namespace and, if Resolve is set, its DNS queries for a Service.
func (r Reach) prepare(ctx context.Context, env *resource.Env, service string) (string, []measure.Target, error) {
	network, process, err := findSandbox(ctx, env, r.UID)
	if err != nil || !r.Resolve {
		return network, nil, err
	}
	resolvConf, err := resource.ReadFile(env, process.Path("root/etc/resolv.conf"))
	return network, lookups(string(resolvConf), service, r.IPv6), err
}

// findSandbox returns the network namespace of the running Pod with the given UID, and one of its processes. It returns
// errGone if the Pod has no running container or no network namespace.
func findSandbox(ctx context.Context, env *resource.Env, uid string) (string, resource.Process, error) {
	sandboxes, err := env.CRI.Pods(ctx, map[string]string{"io.kubernetes.pod.uid": uid})
	if err != nil {
		return "", 0, err
	}

	// The runtime may list several sandboxes for the Pod, because it also lists earlier ones that failed.
	for _, sandbox := range sandboxes {
		containers, err := env.CRI.Containers(ctx, sandbox.GetId())
		if err != nil {
			return "", 0, err
		}

		for _, c := range containers {
			if process, running := resource.ContainerProcess(env, c.GetId()); running {
				network, err := env.CRI.Network(ctx, sandbox.GetId())
				if network == "" {
					err = cmp.Or(err, errGone)
				}
				return network, process, err
			}
		}
	}
	return "", 0, errGone
}

// lookups returns the queries with which a Pod would resolve a Service, such as "kubernetes.default". They follow the
// Pod's resolv.conf rather than the cluster file, so that they test what the kubelet really hands out.
func lookups(resolvConf, service string, ipv6 bool) (queries []measure.Target) {
	name := service + "."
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

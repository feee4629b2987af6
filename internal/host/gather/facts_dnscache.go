package gather

import (
	"context"
	"errors"
	"io/fs"
	"net/netip"
	"path"
	"slices"
	"strings"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/crio"
)

// dnsCache returns the addresses that the host has configured for the node-local DNS cache.
func (g *gatherer) dnsCache(k facts.Kubernetes) (list []facts.DNSCacheAddress) {
	units, err := g.env.Files.List(facts.UnitDir)
	if !errors.Is(err, fs.ErrNotExist) {
		g.recordError(err)
	}
	for _, unit := range units {
		name, ours := strings.CutPrefix(unit, facts.DNSCacheAddressUnit)
		if a, err := netip.ParseAddr(strings.TrimSuffix(name, ".service")); ours && err == nil {
			list = append(list, facts.DNSCacheAddress{Address: a, InUse: g.podsUseServer(a.String(), k)})
		}
	}
	return list
}

// podsUseServer reports whether new or running Pods use the given name server. If the container runtime does not
// answer, it assumes that they do.
func (g *gatherer) podsUseServer(server string, k facts.Kubernetes) bool {
	if slices.Contains(strings.Fields(g.readConfigs("/var/lib/kubelet/config.yaml")), server) {
		return true
	}
	ctx, cancel := context.WithTimeout(g.ctx, resource.AnswerTime)
	defer cancel()
	pods, err := g.env.CRI.Pods(ctx, nil)
	return err != nil || slices.ContainsFunc(pods, func(p *cri.PodSandbox) bool {
		return p.GetState() == cri.PodSandboxState_SANDBOX_READY &&
			slices.Contains(parseResolvConf(g.readConfigs(sandboxResolvConf(k, p.GetId()))).Servers, server)
	})
}

// sandboxResolvConf returns the path at which the container runtime keeps a sandbox's resolv.conf.
func sandboxResolvConf(k facts.Kubernetes, id string) string {
	switch k.Runtime {
	case "cri-o":
		return path.Join(crio.RunRoot, "overlay-containers", id, "userdata/resolv.conf")
	case "docker":
		return path.Join(k.RuntimeRoot, "containers", id, "resolv.conf")
	}
	return path.Join(k.RuntimeRoot, "io.containerd.grpc.v1.cri/sandboxes", id, "resolv.conf")
}

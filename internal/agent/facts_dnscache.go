package agent

import (
	"context"
	"errors"
	"io/fs"
	"net/netip"
	"path"
	"slices"
	"strings"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// dnsCache are the addresses that the machine has for a DNS cache.
func (g *gathering) dnsCache(runtimeRoot string) (list []facts.DNSCacheAddress) {
	units, err := g.env.Files.List(facts.UnitDir)
	if !errors.Is(err, fs.ErrNotExist) {
		g.note(err)
	}
	for _, unit := range units {
		name, ours := strings.CutPrefix(unit, facts.DNSCacheAddressUnit)
		if a, err := netip.ParseAddr(strings.TrimSuffix(name, ".service")); ours && err == nil {
			list = append(list, facts.DNSCacheAddress{Address: a, InUse: g.podsAsk(a.String(), runtimeRoot)})
		}
	}
	return list
}

// podsAsk says whether new or running Pods have a name server. If the runtime does not answer, they may.
func (g *gathering) podsAsk(server, runtimeRoot string) bool {
	if slices.Contains(strings.Fields(g.settings("/var/lib/kubelet/config.yaml")), server) {
		return true
	}
	ctx, cancel := context.WithTimeout(g.ctx, resource.AnswerTime)
	defer cancel()
	pods, err := g.env.CRI.Pods(ctx, nil)
	return err != nil || slices.ContainsFunc(pods, func(p *cri.PodSandbox) bool {
		file := path.Join(runtimeRoot, "io.containerd.grpc.v1.cri/sandboxes", p.GetId(), "resolv.conf")
		return p.GetState() == cri.PodSandboxState_SANDBOX_READY &&
			slices.Contains(parseResolvConf(g.settings(file)).Servers, server)
	})
}

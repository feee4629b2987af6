package nodelocaldns

import (
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/hostimage"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Unit is the systemd unit that runs the cache.
const Unit = "kubewright-dns-cache.service"

const corefilePath = "/etc/kubewright/dns-cache.Corefile"

func cacheResources(in component.Context, h v1alpha1.Host, image files.HostImage) []resource.Resource {
	config := files.NewFile(corefilePath, corefile(in.Cluster))
	unit := files.NewFile(facts.UnitDir+"/"+Unit, service(in, h, image))
	running := systemd.Unit{Name: Unit, Active: true, Enabled: true,
		RestartOn: []resource.ID{image.ID(), config.ID(), unit.ID()}}
	return []resource.Resource{image, config, unit, running, systemd.InputsOf(running)}
}

func cacheProbes() []resource.Probe {
	return []resource.Probe{systemd.UnitActive{Name: Unit}, systemd.HTTPAnswers{Name: "DNS cache",
		URL:      fmt.Sprintf("http://127.0.0.1:%d/health", v1alpha1.DNSCacheHealthPort),
		Recovery: systemd.Recovery{Restart: systemd.Restart(Unit)}}}
}

// corefile returns the Corefile of the cache. It forwards all names to the cluster DNS, so the stub domains, rewrites
// and upstreams configured there still apply. Responses are never cached beyond their TTL, and SERVFAIL is not cached.
// The arguments of "success" and "denial" are the capacity, and the maximum and minimum TTL in seconds.
func corefile(c *cluster.Cluster) string {
	return header + fmt.Sprintf(`.:%d {
    bind %s
    errors {
        consolidate 30s ".*"
    }
    health 127.0.0.1:%d {
        lameduck 1s
    }
    prometheus 127.0.0.1:%d
    loadbalance
    cache {
        success 9984 30 0
        denial 9984 5 0
        servfail 0
    }
    forward . %s {
        force_tcp
        policy sequential
        max_concurrent 1000
    }
}
`, v1alpha1.DNSCachePort, c.DNSCacheAddress(), v1alpha1.DNSCacheHealthPort, v1alpha1.DNSCacheMetricsPort,
		strings.Join(c.ClusterDNS(), " "))
}

// service returns the systemd unit of the cache. On stop, new queries are rejected while the cache finishes those in
// flight (lameduck), because a dropped query delays glibc by 5 s. ExecStop does this by adding port 53 to the nftables
// set "stopping". Its prefix "-+" ignores a failure, and runs the command with full privileges.
func service(in component.Context, h v1alpha1.Host, image files.HostImage) string {
	return header + `[Unit]
Description=DNS cache for Pods
After=` + onLoopback(in.Cluster.DNSCacheAddress()).Unit + `
StartLimitIntervalSec=0

[Service]
ExecStart=` + image.Dir() + `/coredns -conf ` + corefilePath + `
ExecStop=-+` + hostimage.Nft(in, h) + ` add element ` + table + ` stopping { 53 timeout 2s }
TimeoutStopSec=10
Restart=always
RestartSec=1

DynamicUser=yes
CapabilityBoundingSet=
NoNewPrivileges=yes
PrivateDevices=yes
ProtectHome=yes
RestrictNamespaces=yes

[Install]
WantedBy=multi-user.target
`
}

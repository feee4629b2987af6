package nodelocaldns

import (
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// Unit runs the cache.
const Unit = "kubewright-dns-cache.service"

const corefilePath = "/etc/kubewright/dns-cache.Corefile"

func cacheResources(in component.Context, h v1alpha1.Host, image files.HostImage) []resource.Resource {
	config := files.NewFile(corefilePath, corefile(in.Cluster))
	unit := files.NewFile(facts.UnitDir+"/"+Unit, service(in, h, image))
	return []resource.Resource{image, config, unit, systemd.Unit{Name: Unit, Active: true, Enabled: true,
		RestartOn: []resource.ID{image.ID(), config.ID(), unit.ID()}}}
}

func cacheProbes() []resource.Probe {
	return []resource.Probe{systemd.UnitActive{Name: Unit}, systemd.HTTPAnswers{Name: "DNS cache",
		URL: fmt.Sprintf("http://127.0.0.1:%d/health", v1alpha1.DNSCacheHealthPort)}}
}

// corefile forwards all names to the cluster's DNS, so that its stub domains, rewrites and upstreams hold. No answer is
// kept for longer than its TTL, and no failure at all.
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

// service has new queries refused before the cache stops, while it answers those that it has (lameduck): a query that
// is lost costs glibc 5 s.
func service(in component.Context, h v1alpha1.Host, image files.HostImage) string {
	return header + `[Unit]
Description=DNS cache for Pods
After=` + onLoopback(in.Cluster.DNSCacheAddress()).Unit + `
StartLimitIntervalSec=0

[Service]
ExecStart=` + image.Dir() + `/coredns -conf ` + corefilePath + `
ExecStop=-+` + in.Nft(h.Name) + ` add element ` + table + ` stopping { 53 timeout 2s }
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

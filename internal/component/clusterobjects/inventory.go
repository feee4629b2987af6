package clusterobjects

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
)

// node lists the SANs that a node's kubelet serving certificate may contain. The approver reads it
// (bundle/own/approver).
type node struct {
	Name      string   `json:"name"`
	Addresses []string `json:"addresses"`
	DNSNames  []string `json:"dnsNames"`
}

// inventory returns the expected nodes as JSON, sorted by name. Each node has its own line, so adding a node is a
// one-line diff:
//
//	{"nodes":[
//	{"name":"cp1","addresses":["10.0.0.11"],"dnsNames":["cp1"]},
//	{"name":"w1","addresses":["10.0.0.21"],"dnsNames":["w1"]}
//	]}
func inventory(c *cluster.Cluster) (string, error) {
	var lines []string
	sans := SANsOf(c)
	for _, h := range c.Nodes() {
		b, err := json.Marshal(nodeOf(h, sans))
		if err != nil {
			return "", fmt.Errorf("cannot encode the inventory entry for %s: %w", h.Name, err)
		}
		lines = append(lines, string(b))
	}
	slices.Sort(lines)
	return "{\"nodes\":[\n" + strings.Join(lines, ",\n") + "\n]}\n", nil
}

// nodeOf returns the names and addresses that the cluster file gives a host. They include the public address, which a
// cloud controller manager may pass to the kubelet. The addresses in the Node object are not trusted, because the
// kubelet can set them itself.
func nodeOf(h v1alpha1.Host, sans SANs) node {
	names, addresses := []string{}, []string(nil)
	for _, san := range slices.Concat([]string{h.Name}, h.InternalAddresses, extraSANs(h)) {
		if sans.ConflictingOwner(h, san) != "" {
			continue
		}
		if a, err := netip.ParseAddr(san); err != nil || san == h.Name {
			names = append(names, san)
		} else {
			addresses = append(addresses, a.String())
		}
	}
	slices.Sort(names)
	slices.Sort(addresses)
	return node{h.Name, slices.Compact(addresses), slices.Compact(names)}
}

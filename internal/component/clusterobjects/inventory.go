package clusterobjects

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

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
	sans := cluster.SANsOf(c)
	for _, h := range c.Nodes() {
		names, addresses := sans.Approved(h)
		b, err := json.Marshal(node{Name: h.Name, Addresses: addresses, DNSNames: names})
		if err != nil {
			return "", fmt.Errorf("cannot encode the inventory entry for %s: %w", h.Name, err)
		}
		lines = append(lines, string(b))
	}
	slices.Sort(lines)
	return "{\"nodes\":[\n" + strings.Join(lines, ",\n") + "\n]}\n", nil
}

package renewal

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/source"
)

func addresses(texts ...string) (list []netip.Addr) {
	for _, text := range texts {
		list = append(list, netip.MustParseAddr(text))
	}
	return list
}

// The kernel uses 127.0.0.1 as the source address, unless the requesting host's settings specify another.
func TestSignerChecksTheSourceAddress(t *testing.T) {
	recorded := source.Addresses{"e1": addresses("127.0.0.2", "127.0.0.3"), "e2": addresses("127.0.0.4")}
	for name, c := range map[string]struct {
		signer      source.Addresses
		own         []netip.Addr
		refusedFrom string
	}{
		"first address":           {recorded, addresses("127.0.0.2"), ""},
		"second address":          {recorded, addresses("127.0.0.3"), ""},
		"other family first":      {recorded, addresses("::1", "127.0.0.3"), ""},
		"address of another host": {recorded, addresses("127.0.0.4"), "127.0.0.4"},
		"unknown address":         {recorded, nil, "127.0.0.1"},
		"no address recorded":     {source.Addresses{"e1": {}}, nil, "127.0.0.1"},
		"older settings":          {nil, addresses("127.0.0.9"), ""},
		"kernel's choice is allowed": {source.Addresses{"e1": addresses("127.0.0.1")},
			addresses("127.0.0.2", "127.0.0.1"), ""},
	} {
		plane := controlPlane(t)
		plane.Sources = c.signer
		h := etcdHost(t, plane)
		h.Host = "e1"
		h.Sources = source.Addresses{"e1": c.own}
		check(t, plane.runAt(250*day))
		err := h.runAt(250 * day)
		if renewed := c.refusedFrom == ""; h.upToDate() != renewed ||
			(err == nil) != renewed ||
			(!renewed && !strings.Contains(err.Error(), "comes from "+c.refusedFrom+",")) {
			t.Errorf("%s: renewed %v, %v", name, h.upToDate(), err)
		}
	}
}

package all_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/host/renewal"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

const (
	signerSettingsFile = "cp" + renewal.SettingsPath
	signerSocketFile   = "cp/etc/systemd/system/kubewright-signer.socket"
	peerSettingsFile   = "r/etc/kubewright-registry/settings.json"
)

// multihomed is a cluster in which host e has three addresses. Its internal address is the second one that it has in
// that subnet.
type multihomed struct {
	*testing.T
	cluster *cluster.Cluster
	hosts   map[string]facts.Host
}

func newMultihomed(t *testing.T) multihomed {
	t.Setenv("PUSH", "password")
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(`apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: ring
hosts:
- {name: cp, address: 10.0.0.1, roles: [control-plane]}
- {name: w, address: 10.0.0.2, roles: [worker]}
- {name: e, address: 10.0.0.3, roles: [etcd, registry]}
- {name: r, address: 10.0.0.4, roles: [registry]}
endpoint: {kind: external, address: 10.0.0.100}
registry: {users: [{username: admin, passwordEnv: PUSH}]}
backup: {copies: false}
`))
	if err != nil {
		t.Fatal(err)
	}

	c, err := cluster.Load(t.Context(), spec, "")
	if err != nil {
		t.Fatal(err)
	}
	m := multihomed{t, c, map[string]facts.Host{}}
	for _, h := range c.Hosts {
		m.hosts[h.Name] = clustertest.Debian(h)
	}
	m.report("e", "10.0.0.30", "10.0.0.3", "172.16.0.3")
	return m
}

// report adds an interface with addresses to the facts of a host.
func (m multihomed) report(host string, addresses ...string) *facts.Interface {
	f := m.hosts[host]
	link := facts.Interface{Name: "eth"}
	for _, text := range addresses {
		a := netip.MustParseAddr(text)
		f.Addresses = append(f.Addresses, a)
		link.Addresses = append(link.Addresses, netip.PrefixFrom(a, 24))
	}
	f.Interfaces = append(f.Interfaces, link)
	m.hosts[host] = f
	return &f.Interfaces[len(f.Interfaces)-1]
}

// apply returns the files that hold source addresses, and lets the control plane report its settings from then on.
func (m multihomed) apply() map[string]string {
	m.Helper()
	w := all.Input{Cluster: m.cluster, Hosts: m.hosts}
	w.Keys = keyring.New(clustertest.Machines{}.Fetch).Current(m.cluster, m.hosts)
	b := clustertest.Everything()
	b.Parts = append(b.Parts, bundle.Part{Kind: bundle.Programs,
		Blobs: []bundle.Blob{{MediaType: bundle.ProgramLayer, Title: "registry"}}})
	steps, _ := all.Standard(b)(w)
	written := map[string]string{signerSettingsFile: "", signerSocketFile: "", peerSettingsFile: ""}
	for _, s := range steps {
		for _, r := range s.Resources {
			f, _ := r.(files.File)
			if _, wanted := written[s.Host+f.Path]; wanted {
				written[s.Host+f.Path] = string(f.Content)
			}
		}
	}

	plane := m.hosts["cp"]
	plane.Signer = facts.Signer{}
	if err := json.Unmarshal([]byte(written[signerSettingsFile]), &plane.Signer); err != nil {
		m.Fatal(err)
	}
	m.hosts["cp"] = plane
	return written
}

// expect runs apply, then checks which source addresses the signer and the registry host r allow.
func (m multihomed) expect(want string) map[string]string {
	m.Helper()
	written := m.apply()
	for _, path := range []string{signerSettingsFile, peerSettingsFile} {
		var s struct{ Sources map[string][]string }
		if err := json.Unmarshal([]byte(written[path]), &s); err != nil || fmt.Sprint(s.Sources) != want {
			m.Errorf("%s allows %v, %v; want %s", path, s.Sources, err, want)
		}
	}
	return written
}

const multihomedSources = "map[e:[10.0.0.3 10.0.0.30 172.16.0.3] r:[10.0.0.4]]"

func TestSourcesHoldAllAddresses(t *testing.T) {
	socket := newMultihomed(t).expect(multihomedSources)[signerSocketFile]
	if !strings.Contains(socket, "\nIPAddressDeny=any\nIPAddressAllow=10.0.0.3\nIPAddressAllow=10.0.0.30\n"+
		"IPAddressAllow=172.16.0.3\nIPAddressAllow=10.0.0.4\n\n[Install]") {
		t.Errorf("the socket is:\n%s", socket)
	}
}

func TestSignerSocketAdmitsTheHoldersOfCopies(t *testing.T) {
	m := newMultihomed(t)
	*m.cluster.Backup.Copies = true
	socket := m.apply()[signerSocketFile]
	holders := m.hosts["cp"].Signer.CopyHolders
	if !strings.Contains(socket, "IPAddressAllow=10.0.0.2\n") || fmt.Sprint(holders) != "[w]" {
		t.Errorf("the holders are %q, and the socket is:\n%s", holders, socket)
	}
}

func TestSourcesAreStable(t *testing.T) {
	for name, change := range map[string]func(multihomed){
		"unreachable":               func(m multihomed) { delete(m.hosts, "e") },
		"virtual IP":                func(m multihomed) { m.report("e", "10.0.0.100") },
		"Pod and Service addresses": func(m multihomed) { m.report("e", "10.244.1.1", "10.96.0.1") },
		"invalid addresses":         func(m multihomed) { m.report("e", "127.0.0.1", "0.0.0.0", "fe80::1") },
		"temporary address": func(m multihomed) {
			m.report("e", "fd00::7").Transient = []netip.Addr{netip.MustParseAddr("fd00::7")}
		},
		"claims on a reachable host": func(m multihomed) { m.report("r", "10.0.0.3", "::ffff:172.16.0.3") },
		"claims on unreachable hosts": func(m multihomed) {
			delete(m.hosts, "e")
			delete(m.hosts, "w")
			m.report("r", "10.0.0.2", "172.16.0.3")
		},
		"a worker's records": func(m multihomed) {
			delete(m.hosts, "e")
			f := m.hosts["w"]
			f.Signer.Sources = map[string][]netip.Addr{
				"e": {netip.MustParseAddr("10.0.0.3"), netip.MustParseAddr("192.0.2.66")}}
			m.hosts["w"] = f
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMultihomed(t)
			before := m.apply()
			change(m)
			if after := m.expect(multihomedSources); !maps.Equal(before, after) {
				t.Errorf("the files change from\n%v\nto\n%v", before, after)
			}
		})
	}
}

func TestReplacementInheritsNoSources(t *testing.T) {
	m := newMultihomed(t)
	m.apply()
	e := m.cluster.Host("e")
	e.Address = "10.0.0.9"
	e.InternalAddresses = []string{"10.0.0.9"}
	delete(m.hosts, "e")
	m.expect("map[e:[10.0.0.9] r:[10.0.0.4]]")
}

func TestOlderGrantStaysUntilItsHostIsReached(t *testing.T) {
	m := newMultihomed(t)
	m.apply()
	clear(m.hosts["cp"].Signer.Sources)
	e := m.hosts["e"]
	delete(m.hosts, "e")
	for range 2 {
		if socket := m.expect("map[r:[10.0.0.4]]")[signerSocketFile]; strings.Contains(socket, "IPAddress") {
			t.Errorf("the socket is:\n%s", socket)
		}
	}
	m.hosts["e"] = e
	m.expect(multihomedSources)
}

func TestZoneDoesNotReachTheSignerSocket(t *testing.T) {
	m := newMultihomed(t)
	m.report("r", "fd00::4%x\nExecStartPre=/bin/false")
	if socket := m.apply()[signerSocketFile]; !strings.Contains(socket, "IPAddressAllow=fd00::4\n\n") {
		t.Errorf("the socket is:\n%s", socket)
	}
}

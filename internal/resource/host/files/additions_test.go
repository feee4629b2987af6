package files

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/additions"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// ensureAll applies the resources in order, as a step does, and checks that their records then match the host.
func ensureAll(t *testing.T, m *resourcetest.RootMachine, all ...resource.Resource) {
	t.Helper()
	for _, r := range all {
		if len(m.Differs(t, r)) > 0 {
			m.Apply(t, r)
		}
	}
	for _, r := range all {
		if f, ok := r.(File); ok {
			f.Content = nil // a record has none
			r = f
		}
		if got := m.Differs(t, r); len(got) > 0 {
			t.Errorf("%s still differs: %q", r.ID(), got)
		}
	}
}

// matchesIn returns the first group of each match of a pattern in a file, separated by spaces.
func matchesIn(t *testing.T, m *resourcetest.RootMachine, file, pattern string) string {
	t.Helper()
	content, err := os.ReadFile(m.Files.At(file))
	if err != nil {
		t.Fatal(err)
	}
	var found []string
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(string(content), -1) {
		found = append(found, match[1])
	}
	return strings.Join(found, " ")
}

func TestCNIChainKeepsOtherPlugins(t *testing.T) {
	const first, flannelPath = "/net.d/03.conflist", "/net.d/10-flannel.conflist"
	chain := func(main string, mtu int, more string) string {
		return fmt.Sprintf(`{"name": "n", "plugins": [{"type": %q, "mtu": %d}, {"type": "portmap"}%s]}`,
			main, mtu, more)
	}
	step := func(main string, mtu int, more string) []resource.Resource {
		name := "10-" + main + ".conflist"
		return []resource.Resource{NewFile("/net.d/"+name, chain(main, mtu, more)).KeepingAdditions(additions.CNIChain),
			Link{Path: first, Target: name, Shared: additions.CNIChain}}
	}
	const mesh, bandwidth = `, {"type": "mesh"}`, `, {"type": "bandwidth"}`

	// Istio replaces the link. Linkerd edits every regular file.
	for _, edited := range []string{first, flannelPath} {
		t.Run(edited, func(t *testing.T) {
			m := resourcetest.NewRootMachine(t)
			replace := func(content string) {
				if err := os.Remove(m.Files.At(edited)); err != nil {
					t.Fatal(err)
				}
				m.Write(t, edited, content, 0o600)
			}
			expect := func(when, want string) {
				t.Helper()
				if got := matchesIn(t, m, first, `"(?:type|mtu)": ?"?(\w+)`); !sameWords(got, want) {
					t.Errorf("%s, the chain in effect has %q; want %q", when, got, want)
				}
			}

			ensureAll(t, m, step("flannel", 1450, "")...)
			replace(strings.ReplaceAll(chain("flannel", 1450, mesh), " ", ""))
			for _, r := range step("flannel", 1450, "") {
				if got := m.Differs(t, r); len(got) > 0 {
					t.Errorf("an added plugin changes %s: %q", r.ID(), got)
				}
			}

			replace(chain("flannel", 9000, mesh))
			ensureAll(t, m, step("flannel", 1450, "")...)
			expect("after the repair of an edit", "1450 flannel portmap mesh")
			ensureAll(t, m, step("flannel", 1300, "")...)
			expect("after a change", "1300 flannel portmap mesh")

			replace(`{"plugins": [`)
			ensureAll(t, m, step("flannel", 1300, "")...)
			expect("after the repair of a truncated file", "1300 flannel portmap")

			replace(chain("flannel", 1300, mesh))
			ensureAll(t, m, step("calico", 1300, bandwidth)...)
			expect("after a switch", "1300 calico portmap bandwidth mesh")
			ensureAll(t, m, step("bridge", 1300, "")...)
			expect("after a second switch", "1300 bridge portmap mesh")
		})
	}
}

// sameWords reports whether two lists of words differ at most in the order of their first two.
func sameWords(got, want string) bool {
	w := strings.Fields(want)
	w[0], w[1] = w[1], w[0]
	return got == want || got == strings.Join(w, " ")
}

func TestAdditionsOfAnEarlierClusterAreDropped(t *testing.T) {
	m := resourcetest.NewRootMachine(t)
	m.Write(t, "/10.conflist", `{"plugins": [{"type": "flannel"}, {"type": "mesh"}]}`, 0o644)
	f := NewFile("/10.conflist", `{"plugins": [{"type": "flannel", "mtu": 1}]}`).KeepingAdditions(additions.CNIChain)
	f.Own.DropsAdditions = true
	ensureAll(t, m, f)
	if got := matchesIn(t, m, f.Path, `"type": "(\w+)`); got != "flannel" {
		t.Errorf("the chain has %q; want only flannel", got)
	}
}

func TestRegistryHostsKeepOtherMirrors(t *testing.T) {
	const path = "/hosts.toml"
	hosts := func(mirror, password string) File {
		return NewFile(path, fmt.Sprintf("%s.\n%s = [%q]\n\n[host.%[3]q]\n\n[host.\"r#login\"]\n\n"+
			"[host.\"r#login\".header]\nAuthorization = %q\n", Header, additions.OwnMirrorsKey, mirror, password)).
			AsSecret(true).KeepingAdditions(additions.RegistryHosts)
	}
	const cache = "[host.'cache']\ncapabilities = ['pull']\n[host.'cache'.header]\nx = 'y'\n"
	ours := string(hosts("a", "pw-old").Content)

	for name, c := range map[string]struct {
		existing string
		desired  File
		differs  bool
		want     string
	}{
		"replaced": {"server = 'r'\n" + cache, hosts("a", "pw-old"), true, "cache a r#login pw-old"},
		"appended": {ours + cache, hosts("a", "pw-old"), false, "a r#login pw-old cache"},
		"changed":  {ours + cache + "[host.'d']\n", hosts("b", "pw-new"), true, "b r#login pw-new cache d"},
		"edited":   {"skip_verify = true\n" + ours + cache, hosts("a", "pw-old"), true, "a r#login pw-old cache"},
		"invalid":  {ours + "[", hosts("a", "pw-old"), true, "a r#login pw-old"},
		"earlier":  {Header + ".\n[host.\"a\"]\n", hosts("b", "pw-new"), true, "b r#login pw-new"},
	} {
		t.Run(name, func(t *testing.T) {
			m := resourcetest.NewRootMachine(t)
			m.Write(t, path, c.existing, 0o600)
			if got := m.Differs(t, c.desired); (len(got) > 0) != c.differs || strings.Contains(fmt.Sprint(got), "pw-") {
				t.Errorf("the diff is %q; want a difference: %t, and no password", got, c.differs)
			}
			ensureAll(t, m, c.desired)
			got := matchesIn(t, m, path, `(?m)^(?:\[host\.|Authorization = )["']?([\w#-]+)["']?\]?$`)
			if got != c.want {
				t.Errorf("the file has %q; want %q", got, c.want)
			}
		})
	}
}

func TestUninstalledPluginDoesNotComeBack(t *testing.T) {
	const chain = `{"plugins": [{"type": "flannel", "mtu": %d}%s]}`
	m := resourcetest.NewRootMachine(t)
	m.Write(t, "/10.conflist", fmt.Sprintf(chain, 1, `, {"type": "mesh"}`), 0o644)
	m.Write(t, "/03.conflist", fmt.Sprintf(chain, 1, ""), 0o640)

	ensureAll(t, m, NewFile("/10.conflist", fmt.Sprintf(chain, 2, "")).KeepingAdditions(additions.CNIChain),
		Link{Path: "/03.conflist", Target: "10.conflist", Shared: additions.CNIChain})
	if got := matchesIn(t, m, "/03.conflist", `"type": "(\w+)`); got != "flannel" {
		t.Errorf("the chain in effect has %q; want only flannel", got)
	}
	if info, err := m.Env.Files.Stat("/03.conflist"); err != nil || worldReadable(info.Mode) {
		t.Errorf("the private copy has the mode %v: %v", info.Mode, err)
	}
}

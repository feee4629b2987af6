package gather

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

func TestNameServers(t *testing.T) {
	for _, c := range []struct {
		name, text string
		want       []string
	}{
		{"none", "# nobody\nsearch example.com\n", nil},
		{"two", "search a b\nnameserver 10.0.0.2\n nameserver\t2001:db8::2 # second\noptions ndots:2\n",
			[]string{"10.0.0.2", "2001:db8::2"}},
		{"no address", "nameserver\n#nameserver 10.0.0.2\n", nil},
	} {
		if f := gather(t, map[string]string{"/etc/resolv.conf": c.text}); !slices.Equal(f.NameServers, c.want) {
			t.Errorf("%s: name servers = %q; want %q", c.name, f.NameServers, c.want)
		}
	}

	if f := gather(t, nil); f.NameServers != nil {
		t.Errorf("name servers without resolv.conf = %q", f.NameServers)
	}
}

func TestForwarders(t *testing.T) {
	for file, text := range map[string]string{
		"/run/NetworkManager/no-stub-resolv.conf": "nameserver 10.0.0.2\n",
		"/etc/dnsmasq.d/site":                     "#server=10.0.0.9\nserver=/corp/10.0.0.8\nserver=10.0.0.7#5353\nserver=10.0.0.2 # a\n",
		"/etc/unbound/unbound.conf": "forward-zone:\n name: corp\n forward-addr: 10.0.0.8\n" +
			"forward-zone:\n name: \".\"\n forward-addr: 10.0.0.7@853\n forward-addr: 10.0.0.2\n",
	} {
		f := gather(t, map[string]string{resolvConf: "nameserver 127.0.0.1\n", file: text})
		if !slices.Equal(f.DNS.Forwarders, []string{"10.0.0.2"}) {
			t.Errorf("forwarders from %s = %q", file, f.DNS.Forwarders)
		}
	}
}

func TestWildcardsOutliveADeadNameServer(t *testing.T) {
	m := hosttest.New("m", nil)
	g := gatherer{ctx: t.Context(), env: m.Env(nil)}
	was := strings.NewReader(facts.WildcardMark + " old.test\n")
	if err := g.env.Files.Write(facts.PodsResolvConf, resource.Attributes{}, was); err != nil {
		t.Fatal(err)
	}

	for want, found := range map[string]hosttest.Measured{
		"new.test": {Names: []string{"kubewright.invalid.new.test."}}, "old.test": {Err: context.DeadlineExceeded},
	} {
		m.SetMeasured(found)
		if got := g.wildcards([]string{"old.test", "new.test"}); !slices.Equal(got, []string{want}) {
			t.Errorf("wildcards = %q; want %s", got, want)
		}
	}
}

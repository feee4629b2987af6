package gather

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

func TestSignerFacts(t *testing.T) {
	for text, want := range map[string]string{
		`{"grants": {"e": {"peer": {"addresses": ["10.0.0.3"]}}}, "sources": {"e": ["10.0.0.4"]}}`: "" +
			"{map[e:map[peer:{[10.0.0.3]}]] map[e:[10.0.0.4]] []}",
		`{"sources": {"e": ["10.0.0.4", "damaged"]}}`: "{map[] map[] []}",
	} {
		env := hosttest.New("m", nil).Env(nil)
		if err := env.Files.Write(facts.RenewalFile, resource.Attributes{Mode: 0o600},
			strings.NewReader(text)); err != nil {
			t.Fatal(err)
		}
		f, err := Facts(t.Context(), env) // some other facts are unavailable on a fake machine
		if got := fmt.Sprint(f.Signer); got != want || strings.Contains(fmt.Sprint(err), facts.RenewalFile) {
			t.Errorf("%s: %s, %v; want %s", text, got, err, want)
		}
	}
}

func TestTransientAddresses(t *testing.T) {
	on := func(prefix string, flags int) address {
		p := netip.MustParsePrefix(prefix)
		return address{ip: p.Addr(), bits: p.Bits(), flags: flags, name: "eth0"}
	}
	found := interfaces([]address{on("10.0.0.11/24", 0), on("10.0.0.12/24", unix.IFA_F_SECONDARY),
		on("10.0.0.100/32", 0), on("fd00::11/64", 0), on("fd00::7/64", unix.IFA_F_TEMPORARY)})
	if got, want := fmt.Sprint(found[0].Transient), "[10.0.0.100 fd00::7]"; got != want {
		t.Errorf("the transient addresses are %s; want %s", got, want)
	}
}

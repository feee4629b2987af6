package patch

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
)

func TestOnlyNewerPatchesAreChosen(t *testing.T) {
	tested := func(string) string { return "v3.7.4" }
	for _, c := range []struct{ wanted, chosen, problem string }{
		{"v3.7.10", "etcd=v3.7.10", "<nil>"},
		{"v3.7.4", "", "<nil>"},
		{"v3.7.3", "", "v3.7.3 is older than v3.7.4"},
		{"v3.6.18", "", "v3.6.18 is older than v3.7.4"},
		{"v3.8.0", "", "a different minor version"},
	} {
		choice := Choice{Versions: bundle.Versions{"etcd": c.wanted}}
		skipped := "<nil>"
		got, err := choice.Untested("v1.37.3", tested)
		if got.String() != c.chosen || !strings.Contains(fmt.Sprint(err), c.problem) {
			t.Errorf("Untested() with etcd %s = %q, %v; want %q, error %q", c.wanted, got, err, c.chosen, c.problem)
		}
		choice.Skip = func(reason string) { skipped = reason }
		got, err = choice.Untested("v1.37.3", tested)
		if got.String() != c.chosen || err != nil || !strings.Contains(skipped, c.problem) {
			t.Errorf("%s with Skip: got %q, %v, %s", c.wanted, got, err, skipped)
		}
	}
}

func TestPinRaisesTheModulesOfAllPrograms(t *testing.T) {
	file := filepath.Join(t.TempDir(), "etcd.mod")
	p := Pin{Module: "go.etcd.io/etcd/server/v3", From: "v3.7.5", To: "v3.7.99",
		Base:  "../../../distro/etcd/go.mod",
		Mains: map[string][]string{".": nil, "go.etcd.io/etcd/etcdctl/v3": nil}}
	if err := p.copyWithNewVersion(file); err != nil {
		t.Fatal(err)
	}

	content, err := os.ReadFile(file)
	for _, want := range []string{"server/v3 v3.7.99", "etcdctl/v3 v3.7.99", "etcdutl/v3 v3.7.5"} {
		if !strings.Contains(string(content), want) {
			t.Errorf("the pin lacks %s: %v", want, err)
		}
	}
}

// The fake go command upgrades CoreDNS for a plugin that the patch lacks, as the real one does.
func TestPinNeverSelectsAnotherVersion(t *testing.T) {
	const dir, module = "../../../distro/coredns", "github.com/coredns/coredns"
	for dropped, want := range map[string]string{"https": "<nil>", "cache": "v1.15.0 instead of v1.14.99"} {
		p := Pin{Module: module, From: "v1.14.7", To: "v1.14.99", Dir: dir, Base: dir + "/go.mod", Arch: "amd64",
			Mains: map[string][]string{".": {module + "/plugin/" + dropped}}}
		selected := p.To
		p.Go = func(args ...string) ([]byte, error) {
			if slices.Contains(args, ".") || slices.Contains(args, module+"/plugin/https") {
				selected = "v1.15.0"
			}
			return fmt.Appendf(nil, `{"Version": %q}`, selected), nil
		}
		if _, err := p.Write(filepath.Join(t.TempDir(), "coredns.mod")); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("without %s: got %v, want %s", dropped, err, want)
		}
	}
}

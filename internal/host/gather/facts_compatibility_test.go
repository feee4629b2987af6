package gather

import (
	"context"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/hosttest"
)

func TestOnlyASegmentationFaultIsACrashOfNft(t *testing.T) {
	m := hosttest.New("m", nil)
	m.SetProgram(facts.Nft, hosttest.Prints("nftables v1.1.3 (Commodore Bullmoose #4)\n"))
	for code, want := range map[int]bool{0: false, 1: false, 139: true} {
		m.SetProgram(facts.ToolsDir+"/nft", func(context.Context, resource.Command) (resource.Output, error) {
			return resource.Output{Code: code}, nil
		})
		g, f := gatherer{ctx: t.Context(), env: m.Env(nil)}, facts.Host{}
		if g.compatibility(&f); f.NftVersion != "v1.1.3" || f.NftCrashes != want || g.failed != nil {
			t.Errorf("exit code %d: version %q, crashes: %t, errors: %v", code, f.NftVersion, f.NftCrashes, g.failed)
		}
	}
}

func TestGlibcVersionIsGathered(t *testing.T) {
	m := hosttest.New("m", nil)
	m.SetProgram("getconf", hosttest.Prints("glibc 2.28\n"))
	g, f := gatherer{ctx: t.Context(), env: m.Env(nil)}, facts.Host{}
	if g.compatibility(&f); f.Glibc != "2.28" {
		t.Errorf("got %q, want 2.28", f.Glibc)
	}
}

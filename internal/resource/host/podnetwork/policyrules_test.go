package podnetwork_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestPolicyRulesAreRemovedAloneAndBeforeTheirDirectory(t *testing.T) {
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	m.SetRuntime(&hosttest.Runtime{})
	var deleted []string
	refuses := true
	list := hosttest.Prints("table ip filter\ntable ip kubewright_policy_mine\ntable inet kubewright_policy\n" +
		"table ip kubewright_policy\ntable ip6 kubewright_policy\n")
	m.SetProgram("nft", func(ctx context.Context, c resource.Command) (resource.Output, error) {
		switch {
		case c.Args[0] == "list":
			return list(ctx, c)
		case refuses:
			return resource.Output{Code: 1}, nil
		}
		deleted = append(deleted, strings.Join(c.Args, " "))
		return resource.Output{}, nil
	})
	resourcetest.Settled(t, podnetwork.PolicyRules{}, env)
	resourcetest.Settled(t, files.NewFile(facts.PolicyDir+"/boot.nft", "rules"), env)

	gone := podnetwork.PolicyRules{Gone: true}
	if err := resource.Ensure(t.Context(), env, gone); err == nil {
		t.Fatal("the removal succeeded although nft failed")
	}
	refuses = false
	resourcetest.Settled(t, gone, env)
	want := []string{"delete table ip kubewright_policy", "delete table ip6 kubewright_policy"}
	if !slices.Equal(deleted, want) {
		t.Errorf("the second attempt ran nft with %q; want %q", deleted, want)
	}
}

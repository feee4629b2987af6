package podnetwork

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// PolicyRules stands for what the built-in enforcer of NetworkPolicies keeps on a node: its nftables tables and its
// directory. The tables outlive the enforcer's Pod, and without it they block every new Pod. The directory is created
// first and removed last, so it shows which nodes may have them.
type PolicyRules struct {
	// Gone inverts the desired state: the enforcer was deleted from the API, and its rules must be removed.
	Gone bool `json:"gone,omitempty"`
	// BlocksPods creates the directory with a PolicyBootFile, for a node that joins a cluster with policies. Its first
	// Pods may start before its enforcer.
	BlocksPods bool `json:"blocksPods,omitempty"`
}

// PolicyBootFile holds nftables rules that block Pods until the enforcer replaces them. The enforcer rewrites or
// deletes the file.
const PolicyBootFile = facts.PolicyDir + "/boot.nft"

// blockingRules returns the first content of PolicyBootFile. The rules fail to load if the tables exist.
func blockingRules() (script string) {
	for _, table := range PolicyTables() {
		script += strings.ReplaceAll(`create table $table
add chain $table hold_input { type filter hook input priority -1; }
add rule $table hold_input iifname "cni0" drop
add chain $table hold_forward { type filter hook forward priority -1; }
add rule $table hold_forward iifname "cni0" drop
add rule $table hold_forward oifname "cni0" drop
`, "$table", table)
	}
	return script
}

// PolicyTables returns the nftables tables of the enforcer, each with its family.
func PolicyTables() []string { return []string{"ip kubewright_policy", "ip6 kubewright_policy"} }

// ID returns the same ID on every host.
func (PolicyRules) ID() resource.ID { return resource.ID{Kind: "policy-rules", Name: facts.PolicyDir} }

// Observe reports whether the directory exists.
func (PolicyRules) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	_, err := env.Files.Stat(facts.PolicyDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return resource.Observed{}, err
	}
	return resource.PresentIf(err == nil), nil
}

// Diff reports the creation of the directory or, with Gone, the cleanup.
func (p PolicyRules) Diff(o resource.Observed) []resource.Change {
	if p.Gone {
		return resource.ChangeIf(o.State == resource.Present,
			resource.Change{What: "nftables tables and directory", Old: "present", New: "absent"})
	}
	return resource.ChangeIf(o.State == resource.Absent, resource.Creation())
}

// Apply creates the directory. With Gone, it cleans up instead, but first waits for the enforcer to exit, because the
// enforcer would restore its tables.
func (p PolicyRules) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	if !p.Gone {
		if err := env.Files.Mkdir(facts.PolicyDir, resource.Attributes{Mode: 0o755}); err != nil || !p.BlocksPods {
			return err
		}
		return env.Files.Write(PolicyBootFile, resource.Attributes{Mode: 0o600}, strings.NewReader(blockingRules()))
	}
	// New Pods are blocked until the tables are deleted, hence the short interval.
	if err := awaitDeletedPod(ctx, env, "kubewright-policy", 200*time.Millisecond); err != nil {
		return err
	}
	return p.Undo(ctx, env, o)
}

// Undo deletes the tables, and then the directory.
func (PolicyRules) Undo(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	listed, err := env.Output(ctx, "nft", "list", "tables")
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // a reset may have removed nft already, after the tables
		return fmt.Errorf("listing the nftables tables: %w", err)
	}

	for line := range strings.Lines(listed) {
		table := strings.TrimPrefix(strings.TrimSpace(line), "table ")
		if !slices.Contains(PolicyTables(), table) {
			continue
		}
		family, name, _ := strings.Cut(table, " ")
		if _, err := env.Output(ctx, "nft", "delete", "table", family, name); err != nil {
			return fmt.Errorf("deleting the nftables table %s: %w", table, err)
		}
	}
	return env.Files.RemoveAll(facts.PolicyDir)
}

// Empty calls Undo. The directory may precede this resource, because the kubelet creates it for the enforcer's Pod.
func (p PolicyRules) Empty(ctx context.Context, env *resource.Env, previous resource.Observed) error {
	return p.Undo(ctx, env, previous)
}

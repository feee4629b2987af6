package kernel

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// Forwarding is that packets from and to a range pass the chain FORWARD of iptables where its policy is DROP. Docker
// leaves it so until the next boot, and what other tables accept is dropped there all the same. The policy stays, and
// the rules come last, after those of others.
type Forwarding struct {
	Range string `json:"range"` // "10.244.0.0/16"
}

// ID is the range.
func (f Forwarding) ID() resource.ID { return resource.ID{Kind: "forwarding", Name: f.Range} }

func (f Forwarding) program() string {
	if strings.Contains(f.Range, ":") {
		return "ip6tables"
	}
	return "iptables"
}

// look finds the policy, and which rules are there. A machine whose iptables cannot list the chain has none.
func (f Forwarding) look(ctx context.Context, env *resource.Env) (drops bool, has, lacks []string, err error) {
	said, err := env.Exec.Run(ctx, resource.Command{Name: f.program(), Args: []string{"-w", "5", "-S", "FORWARD"}})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, nil, nil, err
	}
	lines := strings.Split(said.Stdout, "\n")
	for _, side := range []string{"-s", "-d"} {
		rule := "FORWARD " + side + " " + sourceName(f.Range) + " -m comment --comment kubewright -j ACCEPT"
		if slices.Contains(lines, "-A "+rule) {
			has = append(has, rule)
		} else {
			lacks = append(lacks, rule)
		}
	}
	return slices.Contains(lines, "-P FORWARD DROP"), has, lacks, nil
}

// Observe finds it absent where packets are dropped.
func (f Forwarding) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	drops, _, lacks, err := f.look(ctx, env)
	if drops && len(lacks) > 0 {
		return resource.Observed{State: resource.Absent}, nil
	}
	return resource.Observed{State: resource.Present}, err
}

// Diff says so.
func (f Forwarding) Diff(o resource.Observed) []resource.Change {
	if o.State != resource.Absent {
		return nil
	}
	return []resource.Change{{What: "packets of Pods", Old: "dropped", New: "accepted",
		Why: "the chain FORWARD of " + f.program() + " has the policy DROP, as Docker leaves it"}}
}

// Apply appends the rules.
func (f Forwarding) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	_, _, lacks, err := f.look(ctx, env)
	return errors.Join(err, f.change(ctx, env, "-A", lacks))
}

// Undo deletes them.
func (f Forwarding) Undo(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	_, has, _, err := f.look(ctx, env)
	return errors.Join(err, f.change(ctx, env, "-D", has))
}

func (f Forwarding) change(ctx context.Context, env *resource.Env, verb string, rules []string) error {
	for _, rule := range rules {
		if _, err := env.Output(ctx, f.program(), strings.Fields("-w 5 "+verb+" "+rule)...); err != nil {
			return err
		}
	}
	return nil
}

// Empty is Undo where there was nothing to do at first: rules may have come since.
func (f Forwarding) Empty(ctx context.Context, env *resource.Env, previous resource.Observed) error {
	return f.Undo(ctx, env, previous)
}

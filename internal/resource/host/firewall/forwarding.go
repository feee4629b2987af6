package firewall

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// Forwarding lets packets from and to a CIDR pass the iptables FORWARD chain when its policy is DROP. Docker leaves
// that policy in place until the next boot, and it drops packets even if other tables accept them. The policy is not
// changed, and the rules are appended after all others.
type Forwarding struct {
	Range string `json:"range"` // "10.244.0.0/16"
}

// ID identifies the resource by its CIDR.
func (f Forwarding) ID() resource.ID { return resource.ID{Kind: "forwarding", Name: f.Range} }

func (f Forwarding) program() string {
	if strings.Contains(f.Range, ":") {
		return "ip6tables"
	}
	return "iptables"
}

// inspect reports whether the policy of iptables' FORWARD chain is DROP. It also sorts the two wanted rules, which
// accept traffic from and to f.Range, into present and missing. If iptables is not installed or cannot list the chain,
// the chain counts as empty.
func (f Forwarding) inspect(ctx context.Context, env *resource.Env) (drops bool, present, missing []string, err error) {
	out, err := env.Exec.Run(ctx, resource.Command{Name: f.program(), Args: []string{"-w", "5", "-S", "FORWARD"}})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, nil, nil, err
	}
	lines := strings.Split(out.Stdout, "\n")
	for _, side := range []string{"-s", "-d"} {
		rule := "FORWARD " + side + " " + sourceName(f.Range) + " -m comment --comment kubewright -j ACCEPT"
		if slices.Contains(lines, "-A "+rule) {
			present = append(present, rule)
		} else {
			missing = append(missing, rule)
		}
	}
	return slices.Contains(lines, "-P FORWARD DROP"), present, missing, nil
}

// Observe returns Absent if the packets are dropped.
func (f Forwarding) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	drops, _, missing, err := f.inspect(ctx, env)
	if drops && len(missing) > 0 {
		return resource.Observed{State: resource.Absent}, nil
	}
	return resource.Observed{State: resource.Present}, err
}

// Diff reports that the packets will be accepted.
func (f Forwarding) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.State == resource.Absent,
		resource.Change{What: "Pod traffic", Old: "dropped", New: "accepted",
			Why: "the FORWARD chain of " + f.program() + " has the policy DROP, which Docker sets"})
}

// Apply appends the rules.
func (f Forwarding) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	_, _, missing, err := f.inspect(ctx, env)
	return errors.Join(err, f.change(ctx, env, "-A", missing))
}

// Undo deletes the rules.
func (f Forwarding) Undo(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	_, present, _, err := f.inspect(ctx, env)
	return errors.Join(err, f.change(ctx, env, "-D", present))
}

func (f Forwarding) change(ctx context.Context, env *resource.Env, verb string, rules []string) error {
	for _, rule := range rules {
		if _, err := env.Output(ctx, f.program(), strings.Fields("-w 5 "+verb+" "+rule)...); err != nil {
			return err
		}
	}
	return nil
}

// Empty calls Undo. It covers a resource that needed no change at first but has added rules since.
func (f Forwarding) Empty(ctx context.Context, env *resource.Env, previous resource.Observed) error {
	return f.Undo(ctx, env, previous)
}

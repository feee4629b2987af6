package takeover

import (
	"context"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// TimersStopped stops and disables the systemd timers that run "kubeadm certs renew", directly or from a script. They
// would compete with Kubewright's renewal, and usually restart the control plane.
type TimersStopped struct{}

var renewalPattern = regexp.MustCompile(`(?m)^[^#\n]*kubeadm\b.*\bcerts\s+renew\b`)

// ID is the same on every host.
func (TimersStopped) ID() resource.ID { return resource.ID{Kind: "timers-stopped", Name: "kubeadm"} }

// Observe lists the timers that renew kubeadm's certificates, and that run or are enabled.
func (TimersStopped) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	timers, err := env.Systemd.Loaded(ctx, "*.timer")
	if err != nil {
		return resource.Observed{}, err
	}

	var names []string
	for _, name := range timers {
		if !renews(env, "/etc/systemd/system/"+strings.TrimSuffix(name, ".timer")+".service") {
			continue
		}
		stopped := systemd.UnitStopped{Name: name}
		o, err := stopped.Observe(ctx, env)
		if err != nil {
			return o, err
		}
		if len(stopped.Diff(o)) > 0 {
			names = append(names, name)
		}
	}
	return resource.Observed{State: resource.Present}.WithDetails(names), nil
}

// renews reports whether a unit file, or a script that it names, renews certificates. Unreadable files do not count.
func renews(env *resource.Env, unitFile string) bool {
	unit, _ := resource.ReadFile(env, unitFile)
	terms := strings.FieldsFunc(string(unit), func(r rune) bool { return strings.ContainsRune(" \t\n=\"'", r) })
	return renewalPattern.Match(unit) || slices.ContainsFunc(lists.Filter(terms, path.IsAbs), func(name string) bool {
		if i, err := env.Files.Stat(name); err != nil || !i.Type.IsRegular() {
			return false
		}
		script, _ := resource.ReadFile(env, name)
		return renewalPattern.Match(script)
	})
}

// Diff reports a change for each timer.
func (TimersStopped) Diff(o resource.Observed) []resource.Change {
	return listedChanges(o, "enabled", "disabled")
}

// Apply stops and disables the timers.
func (TimersStopped) Apply(ctx context.Context, env *resource.Env, before resource.Observed) error {
	for _, name := range resource.DetailsOf[[]string](before) {
		if err := resource.Ensure(ctx, env, systemd.UnitStopped{Name: name}); err != nil {
			return err
		}
	}
	return nil
}

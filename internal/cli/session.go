package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/user"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/client/ssh"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/kustomize"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/fleet"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/journal"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/operation/rollback"
	"github.com/kubewright/kubewright/internal/ui"
)

// clusterSession holds a command's connections to the hosts of a cluster, together with its bundle and its output.
type clusterSession struct {
	*engine.Session
	cluster *cluster.Cluster
	// spec is the parsed file, with the hosts that a limited session omits.
	spec *v1alpha1.Cluster
	// apply is the operation that makes the cluster match the file.
	apply operation.Apply
	// bundle is the reference bundle (see bundle.Set), or nil if the command needs no bundle.
	bundle *bundle.Bundle
	// noPlan is the reason why no plan can be made, for commands that can continue without one.
	noPlan string
	saved  plan.Saved // metadata to store with a saved plan
	view   ui.View
	runID  string
	dialer *ssh.Dialer
	// connect is set instead of Session for clusterFlags.connectsLater.
	connect fleet.Connect
	// consent holds the confirmation that the user has given so far.
	consent nameConfirmation

	events event.Sink
	close  []func()
}

// openFile is like open, for the cluster file that args names, or else the default one.
func (f *clusterFlags) openFile(c *cobra.Command, args []string, doing string) (*clusterSession, error) {
	in, err := readInput(c, args, false)
	if err != nil {
		return nil, err
	}
	return f.open(c, in, doing)
}

// open parses the cluster file, opens the bundle if the command needs one, and connects to the hosts. The doing
// argument, such as "apply", describes the command in the run history and in the locks on the hosts.
func (f *clusterFlags) open(c *cobra.Command, in input, doing string) (w *clusterSession, err error) {
	if err := cmdline.CheckOutput(cmp.Or(f.output, "text")); err != nil {
		return nil, err
	}
	ctx := c.Context()
	name := in.file()
	spec, warnings, err := v1alpha1.ParseOn(workstation{in.dir}, name, in.content)
	if f.local != nil { // The rollout settings of an earlier file are not used.
		warnings = lists.Filter(warnings, isOutsideRollout)
	}

	if f.bundle != noBundle { // Only commands that compute a plan print all warnings about the cluster file.
		warn(c, slices.DeleteFunc(warnings, planRepeats))
	} else if f.changes {
		warn(c, slices.DeleteFunc(warnings, isOutsideRollout))
	}
	if err != nil {
		return nil, err
	}

	if f.local != nil {
		rollback.KeepLocal(spec, f.local)
	}

	// The deferred cleanup needs its own reference to the session, because error returns set the result to nil.
	begun := &clusterSession{consent: f.consent, spec: spec}
	w = begun
	defer func() {
		if err != nil {
			if begun.events != nil {
				begun.end(err)
			}
			begun.Close()
		}
	}()
	if w.cluster, err = f.load(c, spec, name, in.dir); err != nil {
		return nil, err
	}

	w.cluster.LocatePatches(name, in.content)
	for _, host := range f.allow.RegressionsOn {
		if err := w.checkHostName(host); err != nil {
			return nil, err
		}
	}

	if !w.cluster.Has(cluster.PlanInputs) {
		w.noPlan = "a file in files or etcd.external cannot be read"
	}
	if f.onlyHost != "" {
		if err := w.limit(f.onlyHost, f.onlyControlPlanes); err != nil {
			return nil, err
		}
	} else if f.onlyControlPlanes {
		w.limitTo(w.cluster.With(v1alpha1.ControlPlane))
	}

	o := engine.Options{Cluster: w.cluster, LockTimeout: f.lockTimeout, LockFirst: f.lockFirst, Allow: f.allow,
		Version: versionFromBuildInfo(debug.ReadBuildInfo()).Version, AllowOlder: f.allowOlder}
	w.apply.File = in.content
	w.apply.Dir = in.dir
	if f.rollback != nil {
		w.apply.RollingBack = true
		w.apply.LiftsHolds = f.rollback.LiftsHolds()
	}

	if w.apply.Limit, err = f.limitedHosts(in, w.cluster.Hosts); err != nil {
		return nil, err
	}
	if o.Skipped, err = f.skippedHosts(in, w.cluster.Hosts); err != nil {
		return nil, err
	}
	if w.apply.Limit != nil {
		doing += " to " + words.Join(w.apply.Limit, maxNames) + " of"
	}

	var found *foundBundles
	if f.bundle != noBundle {
		found, err = f.openBundles(ctx, w, in, &o)
		if err := f.requireBundle(ctx, w, err); err != nil {
			return nil, err
		}
	}
	if found != nil && w.cluster.Has(cluster.ApplicationFiles) {
		f.prepareApplications(c, w.cluster, found.store, name)
	}

	w.runID = engine.NewRunID(time.Now())
	if f.changes && f.output == "json" {
		w.view = ui.New(c.OutOrStdout(), true)
	} else { // progress goes to standard error, and the result to standard output
		full, err := c.Flags().GetBool("full") // the commands with this flag and a bundle print a plan
		w.view = ui.Options{Full: full, PrintsPlan: err == nil && f.bundle != noBundle}.New(c.ErrOrStderr())
	}

	w.close = append(w.close, w.view.Close)
	log := warningsOf(c)
	o.Run.Waits = w.view.Waits
	o.Run.Announce = w.view.Plan
	w.events = func(v event.Event) {
		if v.Kind == event.Warning {
			log.add(plan.Warning{Host: v.Host, Message: v.Message})
		}
		begun.view.Event(v)
	}

	if f.changes {
		if err := w.record(c.ErrOrStderr()); err != nil {
			return nil, err
		}
	}

	w.event(event.Event{Kind: event.RunStarted, Message: doing + " " + w.cluster.Name})
	if f.changes && f.output == "json" {
		for _, earlier := range log.all() {
			w.event(event.Event{Kind: event.Warning, Message: earlier.Message})
		}
	}
	if err := f.consent.checkName(in.name, w.cluster.Name); err != nil {
		return nil, err
	}

	o.ConfirmRemovals = func(e *engine.ProtectedError) error { return w.confirmRemovals(c, f.output, e) }
	if o.Connect, err = f.connect(c, w, in.dir); err != nil {
		return nil, err
	}
	if f.connectsLater {
		w.connect = o.Connect
		return w, nil
	}

	o.Events = w.events
	o.Holder = lockHolder(w.runID, doing+" "+w.cluster.Name)
	o.NeedsTouch = w.dialer.NeedsTouch
	w.Session, err = operation.Open(ctx, o)
	if err != nil {
		return nil, err
	}
	w.close = append(w.close, w.Session.Close)

	if f.skipsForeign {
		operation.ExcludeForeignHosts(w.Session)
	}
	if f.checksClusterName && !f.allow.Has(condition.ClusterRename) {
		hosts, _ := w.FileHosts()
		if err := inventory.FindForeignCore(w.cluster, hosts).Err(); err != nil {
			return nil, err
		}
	}

	if found != nil {
		var hosts map[string]facts.Host
		if !o.LockFirst {
			hosts, _ = w.FileHosts()
		}
		if err := f.requireBundle(ctx, w, f.useBundles(ctx, w, found, hosts)); err != nil {
			return nil, err
		}
	}
	return w, nil
}

// load reads the inputs that the command needs, and warns about the optional ones that cannot be read.
func (f *clusterFlags) load(c *cobra.Command, spec *v1alpha1.Cluster, name, dir string) (*cluster.Cluster, error) {
	if f.readsNoFiles {
		return &cluster.Cluster{Cluster: spec}, nil
	}

	f.inputs.Kustomizer = kustomize.Build
	loaded, warnings, err := f.inputs.Load(c.Context(), spec, dir)
	if err == nil && f.checkInputs != nil {
		if err = f.checkInputs(loaded); err != nil {
			err = errors.Join(append([]error{err}, warnings...)...)
		}
	}
	if err != nil {
		return nil, cmdline.Usagef("%s: %w", name, err)
	}

	for _, warning := range warnings {
		warningsOf(c).warn("continuing without " + warning.Error())
	}
	return loaded, nil
}

// requireBundle returns the error from looking for a bundle, unless the command can continue without one. In that case
// it records the reason in the session.
func (f *clusterFlags) requireBundle(ctx context.Context, w *clusterSession, err error) error {
	if err == nil || f.bundle != optionalBundle || errors.As(err, &cmdline.UsageError{}) || ctx.Err() != nil {
		return err
	}
	w.noPlan = err.Error()
	return nil
}

// record adds the session's events to the run history. If that fails later, Close prints a warning.
func (w *clusterSession) record(warnings io.Writer) error {
	dir, err := runsDir()
	if err != nil {
		return err
	}
	j, err := journal.Create(dir, w.runID)
	if err != nil {
		return err
	}

	w.close = append(w.close, func() {
		if err := j.Close(); err != nil {
			fmt.Fprintln(warnings, "Warning: the run record is incomplete:", err)
		}
	})

	w.events = func(v event.Event) {
		j.Record(v)
		w.view.Event(v)
	}
	return nil
}

// lockHolder describes this run to other runs that find a host locked.
func lockHolder(runID, doing string) agent.Holder {
	h := agent.Holder{Run: runID, Who: "an unknown user", From: "an unknown workstation", Since: time.Now(),
		Doing: doing}
	if u, err := user.Current(); err == nil {
		h.Who = u.Username
	}
	if name, err := os.Hostname(); err == nil {
		h.From = name
	}
	return h
}

// checkHostName returns a usage error if a host is not in the cluster file.
func (w *clusterSession) checkHostName(host string) error {
	if w.cluster.Host(host) != nil {
		return nil
	}
	names := cluster.Names(w.cluster.Hosts)
	return cmdline.Usagef("host %s is not in the cluster file; its hosts are %s", host, words.List(names, maxNames))
}

// limit restricts the session to one host and, optionally, the control plane nodes.
func (w *clusterSession) limit(host string, planes bool) error {
	if err := w.checkHostName(host); err != nil {
		return err
	}
	w.limitTo(slices.DeleteFunc(slices.Clone(w.cluster.Hosts), func(other v1alpha1.Host) bool {
		return other.Name != host && (!planes || !slices.Contains(other.Roles, v1alpha1.ControlPlane))
	}))
	return nil
}

// limitTo restricts the session to the given hosts.
func (w *clusterSession) limitTo(hosts []v1alpha1.Host) {
	spec := *w.cluster.Cluster
	spec.Hosts = hosts
	limited := *w.cluster
	limited.Cluster = &spec
	w.cluster = &limited
}

func (w *clusterSession) event(v event.Event) {
	v.Time = time.Now()
	w.events(v)
}

// end emits the events that record the outcome of the run.
func (w *clusterSession) end(err error) {
	switch {
	case errors.Is(err, engine.ErrDeclined):
		w.event(event.Event{Kind: event.RunDeclined})
	case errors.Is(err, context.Canceled): // The user interrupted the command before the run started.
		w.event(event.Event{Kind: event.RunInterrupted, Message: "nothing was changed"})
	}

	v := event.Event{Kind: event.RunDone}
	if w.Session != nil {
		v.Skipped = w.Fleet().Skipped()
	}
	if err != nil {
		v.Error = err.Error()
	}
	w.event(v)
}

// finish records the outcome of a run and closes the session. After a success, it prints the result as text.
func (f *clusterFlags) finish(c *cobra.Command, w *clusterSession, result string, err error) error {
	w.end(err)
	w.Close()
	if err == nil && f.output == "text" {
		fmt.Fprintln(c.OutOrStdout(), strings.TrimSuffix(result, "\n"))
	}
	return err
}

// Close releases the session's resources in reverse order of acquisition. It can be called more than once.
func (w *clusterSession) Close() {
	for i := len(w.close) - 1; i >= 0; i-- {
		w.close[i]()
	}
	w.close = nil
}

package cli

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/signal"
	"os/user"
	"runtime/debug"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/kustomize"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/operation/rollback"
	"github.com/kubewright/kubewright/internal/ui"
)

// openFile is like open, for the cluster file that args names, or else the default one.
func (f *clusterFlags) openFile(c *cobra.Command, args []string, doing string) (*clusterSession, error) {
	in, err := readInput(c, args, clusterFileOnly)
	if err != nil {
		return nil, err
	}
	return f.open(c, in, doing)
}

// open parses the cluster file, opens the bundle if the command needs one, and connects to the hosts. The doing
// argument, such as "apply", describes the command in the run history and in the locks on the hosts.
func (f *clusterFlags) open(c *cobra.Command, in input, doing string) (*clusterSession, error) {
	if err := cmdline.CheckOutput(cmp.Or(f.output, "text")); err != nil {
		return nil, err
	}
	review, err := f.parseClusterFile(c, in)
	if err != nil {
		return nil, err
	}

	session := &clusterSession{consent: f.consent, spec: review.Cluster}
	session.apply.Refusals = review.Refusals // only a plan enforces them
	if err := f.setUpSession(c, session, in, doing); err != nil {
		if session.events != nil { // The run has started, so its failure is recorded.
			session.end(err)
		}
		session.Close()
		return nil, err
	}
	return session, nil
}

// setUpSession fills in a new session: it reads the local inputs, starts the run, connects to the hosts and chooses the
// bundle. If it fails, the caller must close the session.
func (f *clusterFlags) setUpSession(c *cobra.Command, session *clusterSession, in input, doing string) error {
	// Read the local inputs.
	if err := f.loadCluster(c, session, in); err != nil {
		return err
	}
	if err := f.configureApply(session, in); err != nil {
		return err
	}
	if f.beforeConnecting != nil {
		if err := f.beforeConnecting(session.cluster); err != nil {
			return err
		}
	}
	options, err := f.engineOptions(session, in)
	if err != nil {
		return err
	}
	candidates, err := f.loadBundles(c, session, in, &options)
	if err != nil {
		return err
	}

	// Start the run. From here on, failures are reported as events too.
	description := session.describeRun(doing)
	session.runID = engine.NewRunID(time.Now())
	f.openView(c, session)
	if err := f.startRun(c, session, description); err != nil {
		return err
	}
	if err := f.consent.checkName(in.name, session.cluster.Name); err != nil {
		return err
	}

	// Connect to the hosts.
	options.Connect, err = f.connect(c, session, in.dir)
	if err != nil {
		return err
	}
	if f.connectsLater { // the command opens its own connections, and needs no engine
		session.connect = options.Connect
		return nil
	}
	if err := f.openEngine(c, session, options, description); err != nil {
		return err
	}

	// Use the hosts' facts.
	if err := f.checkForeignHosts(session); err != nil {
		return err
	}
	if f.withCopyHolders {
		if err := operation.ConnectCopyHolders(c.Context(), session.Session,
			&cluster.Cluster{Cluster: session.spec}); err != nil {
			return err
		}
	}
	if candidates == nil { // the command needs no bundle, or continues without one
		return nil
	}
	return f.chooseBundle(c.Context(), session, candidates, options.LockFirst)
}

// parseClusterFile parses the cluster file and prints the warnings that concern the command, even if the file is
// invalid. During a rollback, the result has the settings that are kept from the local file.
func (f *clusterFlags) parseClusterFile(c *cobra.Command, in input) (v1alpha1.Review, error) {
	review, err := v1alpha1.ReviewFile(workstation{in.dir}, in.file(), in.content)
	warnings := slices.Clone(review.Warnings)
	isRollback := f.local != nil
	if isRollback { // A rollback ignores the rollout settings of the earlier file, so drop the warnings about them.
		warnings = lists.Filter(warnings, isOutsideRollout)
	}
	switch {
	case f.bundle != noBundle: // The command computes a plan, so print the warnings that the plan does not repeat.
		warn(c, slices.DeleteFunc(warnings, planRepeats))
	case f.changes: // A command such as a reboot uses only the rollout settings, so print the warnings about those.
		warn(c, slices.DeleteFunc(warnings, isOutsideRollout))
	}
	if err != nil {
		return review, err
	}

	if isRollback {
		rollback.KeepLocal(review.Cluster, f.local)
	}
	return review, nil
}

// loadCluster sets the session's cluster model, limited to the hosts that the command connects to.
func (f *clusterFlags) loadCluster(c *cobra.Command, session *clusterSession, in input) error {
	loaded, err := f.load(c, session.spec, in.file(), in.dir)
	if err != nil {
		return err
	}
	session.cluster = loaded
	session.cluster.LocatePatches(in.file(), in.content)

	for _, host := range f.allow.RegressionsOn { // from --allow Regression=HOST
		if err := session.checkHostName(host); err != nil {
			return err
		}
	}
	if !session.cluster.Has(cluster.PlanInputs) { // commands such as doctor then continue without a plan
		session.noPlan = "a file in files or etcd.external cannot be read"
	}

	if f.onlyHost != "" {
		return session.limit(f.onlyHost, f.onlyControlPlanes)
	}
	if f.onlyControlPlanes {
		session.limitTo(session.cluster.With(v1alpha1.ControlPlane))
	}
	return nil
}

// load reads the inputs that the command needs, and warns about the optional ones that cannot be read.
func (f *clusterFlags) load(c *cobra.Command, spec *v1alpha1.Cluster, name, dir string) (*cluster.Cluster, error) {
	if f.readsNoFiles {
		return &cluster.Cluster{Cluster: spec}, nil
	}

	f.inputs.Kustomizer = kustomize.Build
	loaded, warnings, err := f.inputs.Load(c.Context(), spec, dir)
	filterOf(c).Add(loaded.Passwords()...)
	if err == nil && f.checkInputs != nil {
		if err = f.checkInputs(loaded); err != nil {
			// The warnings explain why the input that the command needs is missing.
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

// configureApply passes the cluster file, the rollback target and --limit to the session's apply operation.
func (f *clusterFlags) configureApply(session *clusterSession, in input) (err error) {
	session.apply.File = in.content
	session.apply.Dir = in.dir
	if f.rollback != nil {
		session.apply.RollingBack = true
		session.apply.LiftsHolds = f.rollback.LiftsHolds()
	}
	session.apply.Limit, err = f.limitedHosts(in, session.cluster.Hosts)
	return err
}

// engineOptions returns the engine's options that follow from the flags. The later steps of setUpSession add the
// options for bundles, connections and the display.
func (f *clusterFlags) engineOptions(session *clusterSession, in input) (engine.Options, error) {
	skipped, err := f.skippedHosts(in, session.cluster.Hosts)
	if err != nil {
		return engine.Options{}, err
	}

	var endsOfLife map[string]time.Time
	if f.deps.endsOfLife != nil {
		if endsOfLife, err = f.deps.endsOfLife(); err != nil {
			return engine.Options{}, err
		}
	}

	workstation := workstationOf(session.cluster.Name, in)
	workstation.LoginKey = session.loginKey
	return engine.Options{
		Workstation: workstation,
		EndsOfLife:  endsOfLife,
		Cluster:     session.cluster,
		Skipped:     skipped,
		Blobs:       f.blobs,
		LockTimeout: f.lockTimeout,
		LockFirst:   f.lockFirst,
		Allow:       f.allow,
		AllowOlder:  f.allowOlder,
		Version:     versionFromBuildInfo(debug.ReadBuildInfo()).Version,
	}, nil
}

// loadBundles finds the candidate bundles and prepares the manifests and charts. It returns nil if the command needs no
// bundle, or continues without one.
func (f *clusterFlags) loadBundles(c *cobra.Command, session *clusterSession, in input,
	options *engine.Options) (*foundBundles, error) {
	if f.bundle == noBundle {
		return nil, nil
	}
	candidates, err := f.openBundles(c.Context(), session, in, options)
	if err := f.requireBundle(c.Context(), session, err); err != nil {
		return nil, err
	}

	if candidates != nil && session.cluster.Has(cluster.ApplicationFiles) {
		f.prepareApplications(c, session.cluster, candidates.store, in.file())
	}
	return candidates, nil
}

// requireBundle returns the error from looking for a bundle, unless the command can continue without one. In that case
// it records the reason in the session.
func (f *clusterFlags) requireBundle(ctx context.Context, session *clusterSession, err error) error {
	if err == nil || f.bundle != optionalBundle || errors.As(err, &cmdline.UsageError{}) || ctx.Err() != nil {
		return err
	}
	session.noPlan = err.Error()
	return nil
}

// describeRun returns the text for the run history and the locks, such as "apply prod" or "apply to w1 of prod".
func (s *clusterSession) describeRun(doing string) string {
	if s.apply.Limit != nil {
		doing += " to " + words.Join(s.apply.Limit, maxNames) + " of"
	}
	return doing + " " + s.cluster.Name
}

// streamsEvents reports whether the command prints its events as JSON on standard output.
func (f *clusterFlags) streamsEvents() bool { return f.changes && f.output == "json" }

// openView opens the progress display and sends the session's events to it and to the journal.
func (f *clusterFlags) openView(c *cobra.Command, session *clusterSession) {
	if f.streamsEvents() {
		const jsonLines = true
		session.view = ui.New(c.OutOrStdout(), jsonLines)
	} else { // progress goes to standard error, and the result to standard output
		full, err := c.Flags().GetBool("full")
		hasFullFlag := err == nil
		printsPlan := hasFullFlag && f.bundle != noBundle // the commands with --full and a bundle print a plan
		session.view = ui.Options{Full: full, PrintsPlan: printsPlan}.New(c.ErrOrStderr())
	}
	session.close = append(session.close, session.view.Close)

	warnings := warningsOf(c)
	filter := filterOf(c)
	session.events = func(v event.Event) {
		// Filter the event itself, because the journal is a file, and a display may cut a line inside a secret.
		v.Message = filter.Text(v.Message)
		v.Error = filter.Text(v.Error)

		if v.Kind == event.Warning {
			warnings.add(plan.Finding{Host: v.Host, Message: v.Message})
		}
		if session.journal != nil {
			session.journal.Record(v)
		}
		session.view.Event(v)
	}
}

// startRun emits the first events of a run, and starts recording it if the command changes hosts.
func (f *clusterFlags) startRun(c *cobra.Command, session *clusterSession, description string) error {
	if f.changes {
		// A change must not stop halfway because the reader of its output has ended, as head does.
		signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
		if err := session.record(c.ErrOrStderr()); err != nil {
			return err
		}
	}

	session.event(event.Event{Kind: event.RunStarted, Message: description})
	if f.streamsEvents() {
		// Warnings from before the run went only to standard error, so repeat them in the JSON stream.
		for _, earlier := range warningsOf(c).all() {
			session.event(event.Event{Kind: event.Warning, Message: earlier.Message})
		}
	}
	return nil
}

// openEngine connects to the hosts, and lets the engine use the session's display and prompts.
func (f *clusterFlags) openEngine(c *cobra.Command, session *clusterSession, options engine.Options,
	description string) (err error) {
	options.Run.Waits = session.view.Waits
	options.Run.Announce = session.view.Plan
	options.Events = session.events
	options.ConfirmRemovals = func(e *engine.ProtectedError) error { return session.confirmRemovals(c, f.output, e) }
	options.BeforeChanges = session.beginAction
	options.Holder = lockHolder(session.runID, description)
	options.NeedsTouch = session.dialer.NeedsTouch

	session.Session, err = operation.Open(c.Context(), options)
	if err != nil {
		return err
	}
	session.close = append(session.close, session.Session.Close)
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

// checkForeignHosts excludes or refuses the hosts that belong to a cluster of another name, as skipsForeign and
// checksClusterName specify.
func (f *clusterFlags) checkForeignHosts(session *clusterSession) error {
	if f.skipsForeign {
		operation.ExcludeForeignHosts(session.Session)
	}
	if !f.checksClusterName || f.allow.Has(condition.ClusterRename) {
		return nil
	}
	hosts, _ := session.FileHosts()
	return inventory.FindForeignCore(session.cluster, hosts).Err()
}

// chooseBundle selects the reference bundle for the hosts' platforms. A session locks first only if the store has a
// single platform, so it needs no facts for the choice.
func (f *clusterFlags) chooseBundle(ctx context.Context, session *clusterSession, candidates *foundBundles,
	locksFirst bool) error {
	var hosts map[string]facts.Host
	if !locksFirst {
		hosts, _ = session.FileHosts()
	}
	return f.requireBundle(ctx, session, f.useBundles(ctx, session, candidates, hosts))
}

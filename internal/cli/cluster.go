package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"sync"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/client/agent"
	"github.com/kubewright/kubewright/internal/client/ssh"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/fleet"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/ui"
	"github.com/kubewright/kubewright/internal/ui/words"
)

// clusterFile is the default name of the cluster file.
const clusterFile = "cluster.yaml"

// clusterFlags holds the flags and options shared by the commands that connect to a cluster's hosts.
type clusterFlags struct {
	deps dependencies

	kubernetes, store, output, sudoCommand string
	// upgradeTo is the Kubernetes version to preview an upgrade to. It overrides the cluster file.
	upgradeTo         string
	acceptNewHostKeys bool
	lockTimeout       time.Duration
	force             bool // force allows destructive changes that would otherwise be refused.
	// changes is true if the command changes hosts. Such a command takes locks, and its run is recorded.
	changes bool
	// lockFirst takes the locks on the hosts right away, for commands that go straight to apply.
	lockFirst      bool
	bundleOptional bool // bundleOptional lets the command continue if no bundle is available.
	// onlyHost names the only host to connect to. If it is empty, the command connects to all hosts.
	onlyHost string
	// onlyControlPlanes limits connections to the control plane nodes and the host named by onlyHost.
	onlyControlPlanes bool
}

// add registers the bundle, output and connection flags on a command. The shorthand argument is the short form of
// --output.
func (f *clusterFlags) add(c *cobra.Command, shorthand string) {
	c.Flags().StringVar(&f.kubernetes, "kubernetes", "",
		"Kubernetes version of the bundle (default: from the cluster file, or else the newest in the store)")
	c.Flags().StringVar(&f.store, "store", defaultStore(), "bundle store directory")
	f.addOutput(c, shorthand)
	f.addHosts(c)
}

// addOutput adds --output, with the given short form.
func (f *clusterFlags) addOutput(c *cobra.Command, shorthand string) {
	c.Flags().StringVarP(&f.output, "output", shorthand, "text", "output format: text or json")
}

// addHosts adds the flags for connecting to hosts. A command that calls only addHosts, and not clusterFlags.add, has no
// --store flag and runs without a bundle.
func (f *clusterFlags) addHosts(c *cobra.Command) {
	f.addAccept(c)
	c.Flags().StringVar(&f.sudoCommand, "sudo-password-command", "",
		"shell command that prints the sudo password for $KUBEWRIGHT_HOST (default: prompt)")
}

// addAccept adds --accept-new-host-keys.
func (f *clusterFlags) addAccept(c *cobra.Command) {
	c.Flags().BoolVar(&f.acceptNewHostKeys, "accept-new-host-keys", false,
		"trust unknown host keys; changed keys are still refused")
}

// addLockTimeout adds --lock-timeout, and marks the command as one that changes hosts.
func (f *clusterFlags) addLockTimeout(c *cobra.Command) {
	f.changes = true
	c.Flags().DurationVar(&f.lockTimeout, "lock-timeout", 10*time.Minute,
		"how long to wait for another run to finish; 0 waits forever")
}

// clusterSession holds a command's connections to the hosts of a cluster, together with its bundle and its output.
type clusterSession struct {
	*engine.Session
	cluster *cluster.Cluster
	// apply is the operation that makes the cluster match the file.
	apply  operation.Apply
	bundle *bundle.Bundle // bundle is nil if the command needs no bundle.
	// noBundle is the reason why the bundle is missing, for commands that can continue without one.
	noBundle string
	saved    plan.Saved // metadata to store with a saved plan
	view     ui.View
	runID    string

	events event.Sink
	close  []func()
}

// input is a cluster file, or a saved plan that contains one.
type input struct {
	name    string // name is the file name shown in messages.
	dir     string // base directory for relative paths in the file
	content []byte
	saved   *plan.Saved
}

// readInput reads the cluster file named on the command line, or cluster.yaml. If the plans argument is true, the file
// may also be a saved plan.
func readInput(c *cobra.Command, args []string, plans bool) (input, error) {
	in := input{name: clusterFile}
	if len(args) > 0 {
		in.name = args[0]
	}
	var err error
	if in.content, err = readFile(c, in.name); err != nil {
		if in.name == clusterFile && errors.Is(err, os.ErrNotExist) {
			return in, cmdline.Usagef(
				"%s not found in the current directory; specify a cluster file, or create one with \"kubewright init\"", clusterFile)
		}
		return in, cmdline.Usage(err)
	}
	path, err := filepath.Abs(in.name)
	if err != nil {
		return in, err
	}
	in.dir = filepath.Dir(path)
	saved, ok, err := plan.ParseSaved(in.content)
	switch {
	case err != nil:
		return in, cmdline.Usagef("%s: %w", in.name, err)
	case ok && !plans:
		return in, cmdline.Usagef("%s is a saved plan; this command needs a cluster file", in.name)
	case ok:
		in.saved, in.content, in.dir = &saved, saved.Content, filepath.Dir(saved.File)
	}
	return in, nil
}

// readFile reads a file, or standard input for -.
func readFile(c *cobra.Command, name string) ([]byte, error) {
	if name == "-" {
		return io.ReadAll(c.InOrStdin())
	}
	return os.ReadFile(name)
}

// open parses the cluster file, opens the bundle if the command needs one, and connects to the hosts. The doing
// argument, such as "apply", describes the command in the run history and in the locks on the hosts.
func (f *clusterFlags) open(c *cobra.Command, in input, doing string) (w *clusterSession, err error) {
	if err := cmdline.CheckOutput(cmp.Or(f.output, "text")); err != nil {
		return nil, err
	}
	ctx := c.Context()
	name := in.name
	if in.saved != nil {
		name = in.saved.File
	}
	spec, warnings, err := v1alpha1.ParseWithWarnings(name, in.content)
	if f.store != "" { // Only commands that compute a plan print warnings about the cluster file.
		warn(c, warnings)
	}
	if err != nil {
		return nil, err
	}
	// The deferred cleanup needs its own reference to the session, because error returns set the result to nil.
	begun := &clusterSession{}
	w = begun
	defer func() {
		if err != nil {
			if begun.events != nil {
				begun.end(err)
			}
			begun.Close()
		}
	}()
	if w.cluster, err = cluster.Load(ctx, spec, in.dir); err != nil {
		return nil, cmdline.Usagef("%s: %w", name, err)
	}
	if f.onlyHost != "" {
		if err := w.limit(f.onlyHost, f.onlyControlPlanes); err != nil {
			return nil, err
		}
	} else if f.onlyControlPlanes {
		w.limitTo(w.cluster.With(v1alpha1.ControlPlane))
	}
	o := engine.Options{Cluster: w.cluster, LockTimeout: f.lockTimeout, LockFirst: f.lockFirst, Force: f.force}
	w.apply.File = in.content
	if f.store != "" {
		err := f.openBundle(ctx, w, in, &o)
		if err != nil && (!f.bundleOptional || errors.As(err, &cmdline.UsageError{}) || ctx.Err() != nil) {
			return nil, err
		} else if err != nil {
			w.noBundle = err.Error()
		}
	}
	if w.runID, err = engine.NewRunID(time.Now()); err != nil {
		return nil, err
	}
	if f.changes && f.output == "json" {
		w.view = ui.New(c.OutOrStdout(), true)
	} else { // progress goes to standard error, and the result to standard output
		w.view = ui.New(c.ErrOrStderr(), false)
	}
	w.close = append(w.close, w.view.Close)
	w.events, o.Run.Waits = w.view.Event, w.view.Waits
	if f.changes {
		dir, err := runsDir()
		if err != nil {
			return nil, err
		}
		journal, err := run.NewJournal(dir, w.runID)
		if err != nil {
			return nil, err
		}
		w.close = append(w.close, func() {
			if err := journal.Close(); err != nil {
				fmt.Fprintln(c.ErrOrStderr(), "Warning: the run record is incomplete:", err)
			}
		})
		w.events = func(v event.Event) {
			journal.Record(v)
			w.view.Event(v)
		}
	}
	w.event(event.Event{Kind: event.RunStarted, Message: doing + " " + w.cluster.Name})
	binary, err := f.deps.openAgent()
	if err != nil {
		return nil, err
	}
	w.close = append(w.close, func() { _ = binary.Close() })
	asking := newPrompter(consoleOf(c), w.view)
	dialer, err := asking.dialer(c.Context(), in.dir, f.acceptNewHostKeys,
		func(m string) { w.event(event.Event{Kind: event.Note, Message: m}) })
	if err != nil {
		return nil, err
	}
	w.close = append(w.close, dialer.Close)
	me, from := "somebody", "an unknown workstation"
	if u, err := user.Current(); err == nil {
		me = u.Username
	}
	if name, err := os.Hostname(); err == nil {
		from = name
	}
	o.Connect, o.Events = fleet.OverSSH(dialer, binary, asking.sudo(f.sudoCommand)), w.events
	if f.deps.connect != nil {
		o.Connect = f.deps.connect
	}
	o.Holder = agent.Holder{Run: w.runID, Who: me, From: from, Since: time.Now(), Doing: doing + " " + w.cluster.Name}
	w.Session, err = engine.Open(ctx, o)
	if err != nil {
		return nil, err
	}
	w.close = append(w.close, w.Session.Close)
	return w, nil
}

// printResult prints the result of a command as JSON, or as text through a callback. If the result is unhealthy, the
// command exits with 1 and no further message, because the output already describes the problem.
func (f *clusterFlags) printResult(c *cobra.Command, result any, healthy bool, show func(io.Writer) error) error {
	var err error
	if f.output == "json" {
		err = writeJSON(c.OutOrStdout(), result)
	} else {
		err = writePrintable(c.OutOrStdout(), show)
	}
	if err == nil && !healthy {
		err = cmdline.ExitError{Code: exitFailed}
	}
	return err
}

// writePrintable prints the text that a callback writes, without the control characters that a host may have sent.
func writePrintable(out io.Writer, show func(io.Writer) error) error {
	var text bytes.Buffer
	if err := show(&text); err != nil {
		return err
	}
	_, err := io.WriteString(out, ui.Printable(text.String()))
	return err
}

// limit restricts the session to one host and, optionally, the control plane nodes.
func (w *clusterSession) limit(host string, planes bool) error {
	if w.cluster.Host(host) == nil {
		var names []string
		for _, h := range w.cluster.Hosts {
			names = append(names, h.Name)
		}
		return cmdline.Usagef("host %s is not in the cluster file; its hosts are %s", host, words.List(names, maxNames))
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

// openBundle finds the bundle and adds it to the session and its options.
func (f *clusterFlags) openBundle(ctx context.Context, w *clusterSession, in input, o *engine.Options) error {
	store, err := bundle.Open(f.store)
	if err != nil {
		return err
	}
	version := &w.cluster.KubernetesVersion
	if *version != "" && f.kubernetes != "" && *version != f.kubernetes {
		return cmdline.Usagef(
			"kubernetesVersion: %s in the cluster file conflicts with --kubernetes %s; remove one of them", *version,
			f.kubernetes)
	}
	if in.saved != nil {
		*version = in.saved.Kubernetes
	}
	// A version given by flag has the same effect as kubernetesVersion in the cluster file.
	*version = cmp.Or(f.upgradeTo, f.kubernetes, *version)
	if w.bundle, err = f.find(ctx, store, *version, in.saved); err != nil {
		return err
	}
	name := in.name
	if in.saved != nil {
		name = in.saved.File
	}
	path, err := filepath.Abs(name)
	if err != nil {
		return err
	}
	w.saved = plan.Saved{Made: time.Now().UTC().Truncate(time.Second), File: path, Content: in.content,
		Kubernetes: w.bundle.Kubernetes, Bundle: w.bundle.Digest}
	o.Blobs = storeBlobs{store}
	w.apply.Components, w.apply.Kubernetes = f.deps.components(w.bundle), w.bundle.Kubernetes
	w.apply.Bundles, _ = store.List(ctx) // an unreadable bundle is reported only if it is needed
	return nil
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
	if err != nil {
		v.Error = err.Error()
	}
	w.event(v)
}

// Close releases the session's resources in reverse order of acquisition. It can be called more than once.
func (w *clusterSession) Close() {
	for i := len(w.close) - 1; i >= 0; i-- {
		w.close[i]()
	}
	w.close = nil
}

// find returns the bundle that a saved plan was made with, or else the bundle for the given Kubernetes version, or else
// the newest bundle.
func (f *clusterFlags) find(ctx context.Context, store *bundle.Store, version string,
	saved *plan.Saved) (*bundle.Bundle, error) {
	if saved != nil {
		b, err := store.Find(ctx, saved.Kubernetes, "")
		if err == nil && b.Digest != saved.Bundle {
			err = fmt.Errorf("the bundle for %s has changed since the plan was saved; run \"kubewright plan\" again",
				saved.Kubernetes)
		}
		return b, err
	}
	if version != "" {
		return store.Find(ctx, version, "")
	}
	all, err := store.List(ctx)
	if len(all) > 0 {
		return all[0], nil
	}
	if err != nil {
		return nil, err
	}
	return nil,
		fmt.Errorf(
			"no bundle found in %s; get one with \"kubewright bundle pull\", \"kubewright bundle build\" or \"kubewright bundle import\"", f.store)
}

// storeBlobs opens the blobs of a bundle store by digest.
type storeBlobs struct{ *bundle.Store }

func (s storeBlobs) Open(digest string) (io.ReadCloser, error) {
	h, err := v1.NewHash(digest)
	if err != nil {
		return nil, err
	}
	return s.Blob(h)
}

// runsDir returns the directory for run records, following the XDG Base Directory Specification.
func runsDir() (string, error) {
	state := os.Getenv("XDG_STATE_HOME")
	if state == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", fmt.Errorf("finding your home directory: %w", err)
		}
		state = filepath.Join(home, ".local", "state")
	}
	return filepath.Join(state, "kubewright", "runs"), nil
}

// prompter prompts the user, one question at a time.
type prompter struct {
	console console
	view    ui.View

	mu       sync.Mutex
	password []byte // the sudo password, cached after the first prompt
}

// newPrompter returns a prompter that pauses the view while it waits for an answer.
func newPrompter(c console, view ui.View) *prompter { return &prompter{console: c, view: view} }

// dialer returns an SSH dialer for the cluster file in dir. On a terminal, the dialer prompts for unknown host keys and
// for passphrases. Canceling ctx ends a prompt for a host key; the timeout of a connection does not.
func (a *prompter) dialer(ctx context.Context, dir string, accept bool, notice func(string)) (*ssh.Dialer, error) {
	config := ssh.Config{Dir: dir, FirstContact: a.firstContact(ctx, accept), Notice: notice}
	if a.console.Interactive() {
		config.Passphrase = a.passphrase
	}
	return ssh.NewDialer(config)
}

func (a *prompter) firstContact(ctx context.Context, accept bool) func(context.Context, ssh.FirstContact) (bool, error) {
	if accept {
		return func(_ context.Context, f ssh.FirstContact) (bool, error) {
			a.view.Event(event.Event{Time: time.Now(), Kind: event.Note, Host: f.Host,
				Message: fmt.Sprintf("accepted new %s host key %s", f.KeyType, f.Fingerprint)})
			return true, nil
		}
	}
	if !a.console.Interactive() {
		return nil
	}
	return func(_ context.Context, f ssh.FirstContact) (bool, error) {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.view.Pause()
		defer a.view.Resume()
		question := fmt.Sprintf(
			"The host key of %s (%s) is unknown. Its %s key fingerprint is\n  %s\nTrust this key?", f.Host,
			f.Address, f.KeyType, f.Fingerprint)
		err := a.console.Confirm(ctx, question, errors.New("no"))
		if ctx.Err() != nil {
			return false, err
		}
		return err == nil, nil
	}
}

func (a *prompter) passphrase(ctx context.Context, file string) ([]byte, error) {
	return a.secret(ctx, fmt.Sprintf("Passphrase for %s: ", file))
}

// secret reads a line without echoing it. It returns nil in a non-interactive run.
func (a *prompter) secret(ctx context.Context, prompt string) ([]byte, error) {
	in, ok := a.console.terminal()
	if !ok {
		return nil, nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.read(ctx, in, prompt)
}

func (a *prompter) read(ctx context.Context, in *os.File, prompt string) ([]byte, error) {
	a.view.Pause()
	defer a.view.Resume()
	fd := int(in.Fd())
	before, err := term.GetState(fd)
	if err != nil {
		return nil, err
	}
	fmt.Fprint(a.console.Err, prompt)
	type answer struct {
		line []byte
		err  error
	}
	answers := make(chan answer, 1)
	go func() { // This goroutine may run until the program exits, because a terminal read cannot be canceled.
		line, err := term.ReadPassword(fd)
		answers <- answer{line, err}
	}()
	select {
	case r := <-answers:
		fmt.Fprintln(a.console.Err)
		return r.line, r.err
	case <-ctx.Done():
		fmt.Fprintln(a.console.Err)
		return nil, errors.Join(ctx.Err(), term.Restore(fd, before))
	}
}

// sudo returns a function that gets a host's sudo password. That function runs the given shell command or, if there is
// no command, prompts once for all hosts.
func (a *prompter) sudo(command string) func(ctx context.Context, host string) ([]byte, error) {
	if command != "" {
		return func(ctx context.Context, host string) ([]byte, error) {
			return a.passwordFrom(ctx, "--sudo-password-command", command, "KUBEWRIGHT_HOST="+host)
		}
	}
	return func(ctx context.Context, _ string) ([]byte, error) {
		in, ok := a.console.terminal()
		if !ok {
			return nil, nil
		}
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.password == nil {
			var err error
			if a.password, err = a.read(ctx, in, "Password for sudo on the hosts: "); err != nil {
				return nil, err
			}
		}
		// Return a copy, because the caller wipes the password after use.
		return append([]byte(nil), a.password...), nil
	}
}

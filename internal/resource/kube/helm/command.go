package helm

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// ProgramPath is the path of the bundle's helm on a host. The name differs from upstream's, so that a user's own helm
// is left alone.
const ProgramPath = "/usr/local/bin/kubewright-helm"

// extraTime is the time that helm gets in addition to a release's timeout, which covers only its hooks.
const extraTime = 2 * time.Minute

// maxErrorLines is the number of lines that are kept of helm's error.
const maxErrorLines = 8

// Runner describes where helm runs.
type Runner struct {
	kubeapi.API `json:"api"`
	// Host is the name of the host.
	Host string `json:"host"`
	// Program is the path of helm.
	Program string `json:"program"`
	// Inherited lists the releases that Kubewright may have installed before it kept records.
	Inherited []Entry `json:"inherited,omitempty"`
}

// hostID returns the value of hostLabel. A host's name may be too long for a label.
func (r Runner) hostID() string { return labelDigest([]byte(r.Host)) }

// labelDigest returns a hash that fits into a label.
func labelDigest(content []byte) string {
	return strings.TrimPrefix(resource.DigestOf(content), "sha256:")[:40]
}

// claim returns the labels that tell later runs where helm runs, and until when.
func (r Runner) claim(deadline time.Time) map[string]string {
	return map[string]string{hostLabel: r.hostID(), deadlineLabel: strconv.FormatInt(deadline.Unix(), 10)}
}

// installed reports whether the host has helm.
func (r Runner) installed(env *resource.Env) bool {
	_, err := env.Files.Stat(r.Program)
	return err == nil
}

// command is one invocation of helm.
type command struct {
	verb    string
	release *releaseState
	flags   []string
	// archive and values are nil if the verb takes no chart.
	archive, values []byte
	limit           time.Duration
	redactor        redactor
	// prepare is set if the command creates a revision; see guard.
	prepare func(context.Context, storedRelease) error
}

// run runs helm and returns its standard output. helm reaches the API through a local proxy, whose guard checks its
// requests for the release's Secrets. Nothing is written to disk: the chart and the kubeconfig are files in memory, and
// the values go to standard input.
func (r Runner) run(ctx context.Context, env *resource.Env, c *kube.Client, cmd command) (string, error) {
	g := &guard{client: c, release: cmd.release, prepare: cmd.prepare}
	credentials, stop, err := c.Proxy(ctx, g.wrap)
	if err != nil {
		return "", err
	}
	defer stop()

	kubeconfig, release, err := memoryFile(credentials)
	if err != nil {
		return "", err
	}
	defer release()

	// timeout(1) enforces the limit even if the agent is killed. Other hosts rely on that deadline.
	args := []string{"-s", "KILL", strconv.Itoa(int(cmd.limit.Seconds())), r.Program, cmd.verb, cmd.release.Name,
		"--namespace=" + cmd.release.Namespace, "--kubeconfig=" + kubeconfig}
	if cmd.archive != nil {
		archive, release, err := memoryFile(cmd.archive)
		if err != nil {
			return "", err
		}
		defer release()
		args = append(args, archive, "--values=-")
	}

	// With a home directory that cannot exist, helm loads none of root's plugins and writes no caches.
	const home = "/proc/no-home"
	output, err := env.Exec.Run(ctx, resource.Command{Name: "timeout", Args: append(args, cmd.flags...),
		Stdin: bytes.NewReader(cmd.values),
		Env: []string{"HOME=" + home, "XDG_CACHE_HOME=" + home, "XDG_CONFIG_HOME=" + home, "XDG_DATA_HOME=" + home,
			"HELM_DRIVER=secret", "HELM_DEBUG=false", "HELM_KUBEAPISERVER="}})
	if err != nil {
		return "", fmt.Errorf("running helm: %w", err)
	}
	// helm learns only that a request was forbidden, so the guard has the better error.
	if err := g.rejection(); err != nil && output.Code != 0 {
		return "", err
	}
	return output.Stdout, cmd.failure(output)
}

// killed is the exit code of a process that received SIGKILL. The timeout program of uutils reports timedOut instead.
const killed, timedOut = 128 + 9, 124

// failure returns the error for helm's output, or nil if helm succeeded. The error is transient if its text suggests a
// passing problem of the API server, etcd or a webhook.
func (cmd command) failure(o resource.Output) error {
	switch o.Code {
	case 0:
		return nil
	case killed, timedOut:
		return fmt.Errorf("helm %s was killed: it exceeded its limit of %s, or the host ran out of memory. If the "+
			"chart's hooks need more time, raise its timeout", cmd.verb, cmd.limit)
	}

	text := errorText(o.Stderr)
	err := fmt.Errorf("helm %s failed: %s", cmd.verb,
		cmp.Or(shorten(cmd.redactor.message(text)), "exit code "+strconv.Itoa(o.Code)))

	transientSymptoms := []string{"failed calling webhook", "cluster unreachable", "connection refused",
		"connection reset by peer", "is being terminated", "etcdserver: leader changed",
		"etcdserver: request timed out"}
	if slices.ContainsFunc(transientSymptoms, func(symptom string) bool { return strings.Contains(text, symptom) }) {
		return resource.TransientError{Err: err}
	}
	return err
}

// errorText extracts the error from helm's standard error, which also has warnings and the logs of hooks.
func errorText(stderr string) string {
	if i := strings.LastIndex("\n"+stderr, "\nError: "); i >= 0 {
		stderr = stderr[i+len("Error: "):]
	}
	return strings.NewReplacer("INSTALLATION FAILED: ", "", "UPGRADE FAILED: ", "",
		"Use --debug flag to render out invalid YAML", "").Replace(stderr)
}

// shorten turns a message into one printable line. Of a long message it keeps the start, which names the template, and
// the end, which has the cause.
func shorten(message string) string {
	var lines []string
	for line := range strings.Lines(message) {
		line = kube.OneLine(line)
		if line != "" {
			lines = append(lines, line)
		}
	}
	if len(lines) > maxErrorLines {
		lines = slices.Replace(lines, maxErrorLines/2, len(lines)-maxErrorLines/2, "…")
	}
	return strings.Join(lines, " ")
}

// runsHere reports whether a helm process that Kubewright started on this host is working on a release. Such a process
// can outlive the agent that started it, if that agent was killed.
func (r Runner) runsHere(env *resource.Env, namespace, name string) (bool, error) {
	entries, err := env.Files.List("/proc")
	if err != nil {
		return false, fmt.Errorf("listing processes: %w", err)
	}

	for _, entry := range entries {
		id, err := strconv.Atoi(entry)
		if err != nil {
			continue // not a process
		}
		line, _ := resource.ReadFile(env, resource.Process(id).Path("cmdline")) // the process may have exited
		// Match the arguments that run passes to helm. They are separated by null bytes.
		if strings.Contains(string(line), "\x00"+name+"\x00--namespace="+namespace+"\x00--kubeconfig=/proc/") {
			return true, nil
		}
	}
	return false, nil
}

// clockSkew is the tolerated difference between the clocks of two control plane hosts.
const clockSkew = 30 * time.Second

// busyUntil returns the time until which a helm on another host may still be working on a revision, or the zero time.
func (r Runner) busyUntil(latest revision) time.Time {
	if !latest.status().unfinished() || latest.Labels[hostLabel] == r.hostID() {
		return time.Time{}
	}
	return latest.deadline().Add(clockSkew)
}

// maxWait limits the wait for an earlier helm.
const maxWait = time.Hour

// awaitIdle waits until none of Kubewright's helm processes can be working on a release, and returns its state.
func (r Runner) awaitIdle(ctx context.Context, env *resource.Env, c *kube.Client, e Entry) (*releaseState, error) {
	var s *releaseState
	why, err := resource.Poll(ctx, env, time.Second, maxWait, func(ctx context.Context) (string, error) {
		if running, err := r.runsHere(env, e.Namespace, e.Name); running || err != nil {
			return "waiting for the helm of an earlier run to finish with release " + e.Name, err
		}
		var err error
		if s, err = r.readState(ctx, c, e); err != nil {
			return "", err
		}
		if until := r.busyUntil(s.history.latest()); env.Kernel.Now().Before(until) {
			return fmt.Sprintf("waiting until %s at most, because helm may still be working on release %s on another "+
				"host", until.UTC().Format("15:04:05 MST"), e.Name), nil
		}
		return "", nil
	})
	if why != "" {
		return nil, errors.New("timed out " + why)
	}
	return s, err
}

package server_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/host/lock"
	"github.com/kubewright/kubewright/internal/host/server"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/protocol"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

// host is a fake machine on which agents run, in sequence or concurrently.
type host struct {
	*hosttest.Machine
	env   *resource.Env
	locks memoryLock
	blobs contents
	// locker replaces locks if it is not nil.
	locker lock.Locker
	// broken replaces blobs if it is not nil.
	broken agent.Blobs
	keys   agent.Keys // may be nil

	endSession func() // ends the latest session
}

// contents holds blobs by digest.
type contents map[string][]byte

func (c contents) Open(digest string) (io.ReadCloser, error) {
	b, ok := c[digest]
	if !ok {
		return nil, errors.New("the store has no " + digest)
	}
	return io.NopCloser(bytes.NewReader(b)), nil
}

// memoryLock is a host lock for agents that run as goroutines.
type memoryLock struct {
	mu     sync.Mutex
	held   bool
	holder protocol.Holder
}

func (l *memoryLock) TryLock(h protocol.Holder) (func(), *protocol.Holder, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.held {
		return nil, new(l.holder), nil
	}
	l.held = true
	l.holder = h
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.held = false
	}, nil, nil
}

func (l *memoryLock) isHeld() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.held
}

const bootFile = "/proc/sys/kernel/random/boot_id"

func newHost(t *testing.T) *host {
	t.Helper()
	h := &host{Machine: hosttest.New("m1", nil), blobs: contents{}, endSession: func() {}}
	h.env = h.Env(nil)
	h.write(t, bootFile, "boot 1\n")
	return h
}

func (h *host) write(t *testing.T, name, content string) {
	t.Helper()
	if err := h.env.Files.Write(name, resource.Attributes{Mode: 0o640, Owner: "u", Group: "g"},
		strings.NewReader(content)); err != nil {
		t.Fatal(err)
	}
}

// text returns a file's content, or "" if the file does not exist.
func (h *host) text(name string) string {
	r, err := h.env.Files.Open(name)
	if err != nil {
		return ""
	}
	b, err := io.ReadAll(r)
	if err != nil {
		return err.Error()
	}
	return string(b)
}

// file returns a file resource, and makes its content available as a blob.
func (h *host) file(path, content string) files.File {
	f := files.NewFile(path, content)
	h.blobs[f.Digest] = []byte(content)
	return f
}

// connect starts an agent and returns its client. The channel ended is closed when the agent exits. The functions in
// wrap can wrap the client's connection.
func (h *host) connect(t *testing.T, wrap ...func(net.Conn) net.Conn) (c *agent.Client, ended <-chan struct{}) {
	t.Helper()
	here, there := net.Pipe()
	for _, w := range wrap {
		here = w(here)
	}

	var locker lock.Locker = &h.locks
	if h.locker != nil {
		locker = h.locker
	}

	done := make(chan struct{})
	go func() {
		defer close(done)
		err := server.Serve(context.WithoutCancel(t.Context()), there, server.ServeOptions{
			Env: *h.env,
			Facts: func(context.Context, *resource.Env) (facts.Host, error) {
				return facts.Host{Hostname: "m1", Clock: time.Now(), Registry: facts.Registry{NodePassword: "A"}}, nil
			},
			Lock: locker,
		})
		if err != nil {
			t.Errorf("Serve = %v", err)
		}
	}()

	var blobs agent.Blobs = h.blobs
	if h.broken != nil {
		blobs = h.broken
	}
	c, err := agent.Connect(t.Context(), "m1", here, blobs, h.keys)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Close()
		<-done
	})
	return c, done
}

// session ends the previous session and returns a new one that holds the lock.
func (h *host) session(t *testing.T) *agent.Client {
	t.Helper()
	h.endSession()
	c, ended := h.connect(t)
	h.endSession = func() {
		c.Close()
		<-ended
	}
	mustLock(t, c, "run 1")
	return c
}

func mustLock(t *testing.T, c *agent.Client, run string) {
	t.Helper()
	if busy, err := c.Lock(t.Context(), protocol.Holder{Run: run}); err != nil || busy != nil {
		t.Fatalf("taking the lock: %v, %v", busy, err)
	}
}

func step(resources ...resource.Resource) plan.Step {
	return plan.Step{StepID: plan.StepID{Host: "m1", Name: "a step"}, Resources: resources}
}

// applied applies a step, and returns the resources that were started and those that were changed.
func applied(t *testing.T, c *agent.Client, s plan.Step) (begun, changed []string, err error) {
	t.Helper()
	err = c.Apply(t.Context(), s, func(p protocol.Progress) {
		switch {
		case p.Phase == protocol.Begin:
			begun = append(begun, p.Resource.String())
		case p.Phase == protocol.End && p.Changed:
			changed = append(changed, p.Resource.String())
		}
	})
	return begun, changed, err
}

func mustApply(t *testing.T, c *agent.Client, s plan.Step) (changed []string) {
	t.Helper()
	_, changed, err := applied(t, c, s)
	if err != nil {
		t.Fatal(err)
	}
	return changed
}

func observe(t *testing.T, c *agent.Client, steps ...plan.Step) resource.Observation {
	t.Helper()
	o, err := c.Observe(t.Context(), steps)
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func reset(t *testing.T, c *agent.Client) (gone []string) {
	t.Helper()
	if err := c.Reset(t.Context(), func(p protocol.Progress) {
		if p.Phase == protocol.End {
			gone = append(gone, p.Resource.String())
		}
	}); err != nil {
		t.Fatal(err)
	}
	return gone
}

// differences lists the differences between two states of a machine.
func differences(before, after map[string]string) (d []string) {
	for key := range maps.Keys(after) {
		if before[key] != after[key] {
			d = append(d, fmt.Sprintf("%s is %q, was %q", key, after[key], before[key]))
		}
	}
	for key := range before {
		if _, ok := after[key]; !ok {
			d = append(d, key+" was removed")
		}
	}
	slices.Sort(d)
	return d
}

const unitText = "[Service]\nExecStart=/x\n"

// service returns a step with a unit and the files that it reads.
func (h *host) service(config string) plan.Step {
	c := h.file("/etc/a/a.conf", config)
	u := h.file("/etc/systemd/system/a.service", unitText)
	return step(c, u, systemd.Unit{Name: "a.service", Active: true, Enabled: true, RestartOn: []resource.ID{c.ID(),
		u.ID()}})
}

// Steps are observed concurrently, and so are the probes of a step. Each probe here returns only after all four have
// started.
func TestStepsAreObservedAtOnce(t *testing.T) {
	h := newHost(t)
	var asked sync.WaitGroup
	asked.Add(4)
	ask := func(name string) resource.Probe {
		h.SetProgram(name, func(context.Context, resource.Command) (resource.Output, error) {
			asked.Done()
			asked.Wait()
			return resource.Output{Code: 1, Stderr: "unhealthy\n"}, nil
		})
		return systemd.Answers{Name: name, Command: []string{name}}
	}

	first := step(h.file("/a", "a"))
	second := step(h.file("/b", "b"))
	first.Ensures = []resource.Probe{ask("one"), ask("two")}
	second.Ensures = []resource.Probe{ask("three"), ask("four")}
	o := observe(t, h.session(t), first, second)
	if len(o.Resources) != 2 || len(o.Unhealthy) != 4 || o.Unhealthy["answers four"].Message != "four: unhealthy" {
		t.Errorf("observed %v, %v", o.Resources, o.Unhealthy)
	}
}

func TestThereAndBack(t *testing.T) {
	h := newHost(t)
	h.write(t, "/etc/found", "as it was\n")
	h.DeclareSysctl("a.b", "0", "")
	before := h.State()

	// Each file must be recorded before it is written.
	h.Before = func(op string) error {
		if what, path, _ := strings.Cut(op, " "); what == "write" && !strings.HasPrefix(path, resource.Dir) {
			if !strings.Contains(h.text(resource.Dir+"/owned.json"), `"name":"`+path+`"`) {
				t.Errorf("%s happened before it was recorded", op)
			}
		}
		return nil
	}

	s := h.service("one\n")
	s.Resources = append([]resource.Resource{h.file("/etc/found", "as it shall be\n"),
		kernel.Sysctl{Name: "a.b", Value: "1"}}, s.Resources...)
	all := []string{"file /etc/found", "sysctl a.b", "file /etc/a/a.conf", "file /etc/systemd/system/a.service",
		"unit a.service"}
	c := h.session(t)
	o := observe(t, c, s)
	if got := slices.Sorted(maps.Keys(o.Resources)); len(got) != len(all) || len(o.Removals) > 0 {
		t.Errorf("before apply: %q differ, removals = %v", got, o.Removals)
	}

	begun, changed, err := applied(t, c, s)
	if err != nil || !slices.Equal(begun, all) || !slices.Equal(changed, all) {
		t.Errorf("started %q, changed %q, %v", begun, changed, err)
	}
	after := h.State()
	begun, changed, err = applied(t, c, s)
	if err != nil || !slices.Equal(begun, all) || len(changed) > 0 || len(differences(after, h.State())) > 0 ||
		h.Restarts("a.service") > 0 {
		t.Errorf("second apply: started %q, changed %q, %v: %q", begun, changed, err, differences(after, h.State()))
	}

	o = observe(t, c, s)
	// A unit is always reported, because the plan decides whether it is triggered.
	if len(o.Resources) != 1 || len(o.Resources["unit a.service"].Pending) > 0 {
		t.Errorf("everything is up to date, but the observation is %+v", o)
	}

	slices.Reverse(all)
	if got := reset(t, c); !slices.Equal(got, all) {
		t.Errorf("undone in the order %q", got)
	}
	if d := differences(before, h.State()); len(d) > 0 {
		t.Errorf("after a reset: %q", d)
	}
}

// TestResetRestoresOriginalContent checks that a reset restores a file's original content after several changes.
func TestResetRestoresOriginalContent(t *testing.T) {
	h := newHost(t)
	h.write(t, "/etc/a", "as it was\n")
	before := h.State()
	for _, content := range []string{"one\n", "two\n", "three\n"} {
		mustApply(t, h.session(t), step(h.file("/etc/a", content)))
	}

	h.write(t, "/etc/a", "by hand\n") // a later manual edit does not count as the original
	c := h.session(t)
	mustApply(t, c, step(h.file("/etc/a", "three\n")))
	reset(t, c)
	if d := differences(before, h.State()); len(d) > 0 {
		t.Errorf("after a reset: %q", d)
	}
}

func TestOrphanedFilesAreRemovedOrRestored(t *testing.T) {
	h := newHost(t)
	h.write(t, "/etc/b", "as it was\n")
	a := h.file("/etc/a", "a\n")
	b := h.file("/etc/b", "b\n")
	keep := h.file("/etc/keep", "k\n")
	c := h.session(t)
	mustApply(t, c, step(a, b, keep))

	removals := observe(t, c, step(keep)).Removals
	if fmt.Sprint(removals) != "[file /etc/b file /etc/a]" {
		t.Fatalf("removals = %v", removals)
	}
	if err := c.Remove(t.Context(), removals, func(protocol.Progress) {}); err != nil {
		t.Fatal(err)
	}

	if h.text("/etc/a") != "" || h.text("/etc/b") != "as it was\n" || h.text("/etc/keep") != "k\n" {
		t.Errorf("the files contain %q, %q and %q", h.text("/etc/a"), h.text("/etc/b"), h.text("/etc/keep"))
	}
	if got := observe(t, c, step(keep)).Removals; len(got) > 0 {
		t.Errorf("removals after Remove = %v", got)
	}
}

// TestWhatReadsAFileThatGoesIsRestarted checks that a remaining unit is restarted when a file that it reads is removed.
func TestWhatReadsAFileThatGoesIsRestarted(t *testing.T) {
	h := newHost(t)
	c := h.session(t)
	unit := h.file("/etc/systemd/system/a.service", "[Service]\n")
	more := h.file("/etc/a.d/more.conf", "more\n")
	reads := systemd.Unit{Name: "a.service", Active: true, Enabled: true, RestartOn: []resource.ID{unit.ID(),
		more.ID()}}
	mustApply(t, c, step(unit, more, reads))
	reads.RestartOn = reads.RestartOn[:1]
	without := step(unit, reads)
	if err := c.Remove(t.Context(), observe(t, c, without).Removals, func(protocol.Progress) {}); err != nil {
		t.Fatal(err)
	}

	restarts := h.Restarts("a.service")
	if got := observe(t, c, without).Resources[reads.ID().String()].Pending; fmt.Sprint(
		got) != "[file /etc/a.d/more.conf]" {
		t.Errorf("pending restart triggers = %v", got)
	}

	mustApply(t, c, without)
	if got := h.Restarts("a.service"); got != restarts+1 {
		t.Errorf("the unit was restarted %d times, want once", got-restarts)
	}
	if got := observe(t, c, without).Resources[reads.ID().String()].Pending; len(got) > 0 {
		t.Errorf("a restart is still pending for %v", got)
	}
}

// TestDirectoriesGoWithTheLast checks that a directory shared by several files is removed with the last of them.
func TestDirectoriesGoWithTheLast(t *testing.T) {
	h := newHost(t)
	a := h.file("/opt/own/below/a", "a\n")
	b := h.file("/opt/own/below/b", "b\n")
	c := h.session(t)
	mustApply(t, c, step(a, b))
	if err := c.Remove(t.Context(), observe(t, c, step(b)).Removals, func(protocol.Progress) {}); err != nil {
		t.Fatal(err)
	}
	if h.text("/opt/own/below/b") != "b\n" {
		t.Fatal("removing a also removed b")
	}
	if err := c.Remove(t.Context(), observe(t, c).Removals, func(protocol.Progress) {}); err != nil {
		t.Fatal(err)
	}

	for name := range h.State() {
		if strings.Contains(name, "/opt/own") {
			t.Errorf("%s was left behind", name)
		}
	}
}

// TestPodsAreRemovedBeforeTheirServices checks that Pods are removed before the services that run them, even those
// installed later.
func TestPodsAreRemovedBeforeTheirServices(t *testing.T) {
	h := newHost(t)
	pods := container.Pods{Kubelet: "k.service", Runtime: "r.service", Remove: []string{"rm-pods"}, Tasks: "/run/tasks",
		Mounts: []string{"/var/lib/k"}, Namespaces: "/run/netns/cni-", Slice: "k.slice"}
	unit := h.file("/etc/systemd/system/k.service", "[Service]\n")
	c := h.session(t)
	mustApply(t, c, plan.Step{StepID: plan.StepID{Host: "m", Name: "runtime"},
		Resources: []resource.Resource{h.file("/etc/r", "r\n"), podnetwork.Leftovers{Links: []string{"cni0"}}, pods}})
	mustApply(t, c, plan.Step{StepID: plan.StepID{Host: "m", Name: "kubelet"}, Resources: []resource.Resource{
		files.Directory{Path: "/var/lib/k", Purge: true}, unit, systemd.Unit{Name: "k.service", Active: true,
			Enabled: true}}})
	h.write(t, "/run/tasks/a/pid", "1")
	h.write(t, "/var/lib/k/pods/a/etc-hosts", "a\n")
	h.SetLinks("lo", "cni0")
	h.SetMounts("/", "/var/lib/k/pods/a/volume")
	h.DeclareUnit("r.service", true, true)
	h.SetProgram("rm-pods", func(context.Context, resource.Command) (resource.Output, error) {
		return resource.Output{}, h.env.Files.RemoveAll("/run/tasks/a")
	})

	cut := errors.New("interrupted")
	h.Before = func(op string) error {
		if op == "remove /etc/r" {
			return cut
		}
		return nil
	}

	var order []string
	began := func(p protocol.Progress) {
		if p.Phase == protocol.Begin {
			order = append(order, p.Resource.String())
		}
	}
	if err := c.Reset(t.Context(), began); err == nil || !strings.Contains(err.Error(), cut.Error()) {
		t.Fatal(err)
	}

	want := []string{"pods kubelet", "pod-network kubelet", "unit k.service", "file /etc/systemd/system/k.service",
		"directory /var/lib/k", "file /etc/r"}
	if !slices.Equal(order, want) {
		t.Errorf("removal order = %q, want %q", order, want)
	}

	// After an interrupted reset, the Pods are still on record, in case they run again.
	h.Before = nil
	order = nil
	h.SetLinks("lo", "cni0")
	if err := c.Reset(t.Context(), began); err != nil {
		t.Fatal(err)
	}

	want = []string{"pods kubelet", "pod-network kubelet", "file /etc/r"}
	if !slices.Equal(order, want) {
		t.Errorf("removal order = %q, want %q", order, want)
	}
	for name := range h.State() {
		if strings.Contains(name, "/var/lib/k") || strings.HasPrefix(name, "link cni0") ||
			strings.Contains(name, "k.service") {
			t.Errorf("%s was left behind", name)
		}
	}
}

// TestLostList checks that a host that lost its record removes nothing, because the files might not be Kubewright's.
func TestLostList(t *testing.T) {
	h := newHost(t)
	a := h.file("/etc/a", "a\n")
	b := h.file("/etc/b", "b\n")
	mustApply(t, h.session(t), step(a, b))
	if err := h.env.Files.RemoveAll(resource.Dir); err != nil {
		t.Fatal(err)
	}

	c := h.session(t)
	if o := observe(t, c, step(a)); len(o.Removals)+len(o.Resources) > 0 {
		t.Errorf("with the list lost: %+v", o)
	}
	if changed := mustApply(t, c, step(a)); len(changed) > 0 {
		t.Errorf("with the list lost, %q are applied", changed)
	}
	if !strings.Contains(h.text(resource.Dir+"/owned.json"), `"found":true`) {
		t.Errorf("the up-to-date file was not adopted: %s", h.text(resource.Dir+"/owned.json"))
	}

	reset(t, c)
	if h.text("/etc/a") != "a\n" || h.text("/etc/b") != "b\n" {
		t.Errorf("a reset with the list lost leaves %q and %q", h.text("/etc/a"), h.text("/etc/b"))
	}
}

func TestDamagedListIsLeftAlone(t *testing.T) {
	h := newHost(t)
	h.write(t, resource.Dir+"/owned.json", "{")
	before := h.State()
	_, _, err := applied(t, h.session(t), step(h.file("/etc/a", "a\n")))
	if err == nil || !strings.Contains(err.Error(), "cannot parse "+resource.Dir+"/owned.json") ||
		len(differences(before, h.State())) > 0 {
		t.Errorf("applying with a damaged owned.json = %v, and changed %q; want a parse error and no change",
			err, differences(before, h.State()))
	}
}

// TestRestartIsNotForgotten interrupts an agent between a change and the restart that it requires.
func TestRestartIsNotForgotten(t *testing.T) {
	killed := errors.New("killed")
	cut := func(t *testing.T) *host {
		h := newHost(t)
		mustApply(t, h.session(t), h.service("one\n"))
		h.Before = func(op string) error {
			if strings.HasPrefix(op, "restart") {
				return killed
			}
			return nil
		}
		if _, _, err := applied(t, h.session(t), h.service("two\n")); err == nil ||
			!strings.Contains(err.Error(), killed.Error()) {
			t.Fatal(err)
		}
		h.Before = nil
		return h
	}

	t.Run("the next apply restarts", func(t *testing.T) {
		h := cut(t)
		c := h.session(t)
		if got := observe(t, c, h.service("two\n")).Resources["unit a.service"].Pending; fmt.Sprint(
			got) != "[file /etc/a/a.conf]" {
			t.Errorf("pending = %v", got)
		}

		if changed := mustApply(t, c, h.service("two\n")); !slices.Equal(changed, []string{"unit a.service"}) ||
			h.Restarts("a.service") != 1 {
			t.Errorf("changed %q, restarts %d", changed, h.Restarts("a.service"))
		}
		if got := observe(t, c, h.service("two\n")).Resources["unit a.service"].Pending; len(got) > 0 {
			t.Errorf("still pending: %v", got)
		}
		if changed := mustApply(t, c, h.service("two\n")); len(changed) > 0 || h.Restarts("a.service") != 1 {
			t.Errorf("second apply: changed %q, restarts %d", changed, h.Restarts("a.service"))
		}
	})

	t.Run("a reboot counts as the restart", func(t *testing.T) {
		h := cut(t)
		h.Reboot()
		h.write(t, bootFile, "boot 2\n")
		c := h.session(t)
		if got := observe(t, c, h.service("two\n")).Resources["unit a.service"].Pending; len(got) > 0 {
			t.Errorf("pending = %v", got)
		}
		if changed := mustApply(t, c, h.service("two\n")); len(changed) > 0 || h.Restarts("a.service") != 0 {
			t.Errorf("changed %q, restarts %d", changed, h.Restarts("a.service"))
		}
	})
}

// TestPodsReadWhatTheyStartWith checks that a static Pod is restarted exactly once when a file that it reads changes,
// even after an interruption.
func TestPodsReadWhatTheyStartWith(t *testing.T) {
	h := newHost(t)
	var stopped []string
	fail := true
	h.SetRuntime(&hosttest.Runtime{
		Pods: []*cri.PodSandbox{{Id: "p1", Metadata: &cri.PodSandboxMetadata{Name: "x-m1"},
			Labels:      map[string]string{"io.kubernetes.pod.namespace": "kube-system"},
			Annotations: map[string]string{"kubernetes.io/config.source": "file"}}},
		Containers: []*cri.Container{{Id: "c1", PodSandboxId: "p1", State: cri.ContainerState_CONTAINER_RUNNING}},
	})

	h.Before = func(op string) error {
		id, stops := strings.CutPrefix(op, "stop container ")
		switch {
		case stops && fail:
			return errors.New("not now")
		case stops:
			stopped = append(stopped, id)
		}
		return nil
	}

	steps := func(conf string) plan.Step {
		f := h.file("/etc/kubernetes/x.conf", conf)
		m := h.file("/etc/kubernetes/manifests/x.yaml", "the manifest\n")
		return step(f, staticpod.Restart{Name: "x", Manifest: m.Path,
			RestartOn: []resource.ID{f.ID()}}, m)
	}

	c := h.session(t)
	if changed := mustApply(t, c, steps("one\n")); len(changed) == 0 || len(stopped) > 0 {
		t.Errorf("first apply: changed %q, stopped %q", changed, stopped)
	}
	if o := observe(t, c, steps("two\n")); len(o.Resources["pod-restart x"].Pending) > 0 {
		t.Errorf("a restart is pending before any change: %+v", o.Resources)
	}
	if _, _, err := applied(t, c, steps("two\n")); err == nil {
		t.Error("the failed restart was not reported")
	}

	fail = false
	if o := observe(t, c, steps("two\n")); len(o.Resources["pod-restart x"].Pending) != 1 {
		t.Errorf("the pending restart was forgotten: %+v", o.Resources)
	}
	if mustApply(t, c, steps("two\n")); !slices.Equal(stopped, []string{"c1"}) {
		t.Errorf("stopped %q, want c1", stopped)
	}
	if again := mustApply(t, c, steps("two\n")); len(again) > 0 || len(stopped) != 1 {
		t.Errorf("second apply: changed %q, stopped %q", again, stopped)
	}

	reset(t, c)
	if len(stopped) != 1 {
		t.Errorf("after a reset, stopped %q", stopped)
	}
}

func TestNothingIsWrittenWithoutTheLock(t *testing.T) {
	h := newHost(t)
	before := h.State()
	c, _ := h.connect(t)
	want := "cannot change the host without holding its lock"
	none := func(protocol.Progress) {}
	check := func(what string, err error) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), want) || len(differences(before, h.State())) > 0 {
			t.Errorf("%s without the lock: %v, %q", what, err, differences(before, h.State()))
		}
	}

	check("apply", c.Apply(t.Context(), step(h.file("/etc/a", "a\n")), none))
	check("remove", c.Remove(t.Context(), []resource.ID{{Kind: "file", Name: "/etc/a"}}, none))
	check("reset", c.Reset(t.Context(), none))
	mustLock(t, c, "run 1")
	if err := c.Unlock(t.Context()); err != nil || h.locks.isHeld() {
		t.Errorf("Unlock: %v", err)
	}
	check("apply after Unlock", c.Apply(t.Context(), step(h.file("/etc/a", "a\n")), none))
}

// slowLock blocks until its gate is closed. It reports another holder on the first call.
type slowLock struct {
	asked chan struct{} // receives a value on each call
	gate  chan struct{} // closed to let calls return
	times atomic.Int64
}

func (l *slowLock) TryLock(protocol.Holder) (func(), *protocol.Holder, error) {
	first := l.times.Add(1) == 1
	l.asked <- struct{}{}
	<-l.gate
	if first {
		return nil, &protocol.Holder{Run: "other"}, nil
	}
	return func() {}, nil, nil
}

// TestLateAnswer checks that the reply to an abandoned request is not mistaken for the reply to the next one.
func TestLateAnswer(t *testing.T) {
	h := newHost(t)
	slow := &slowLock{asked: make(chan struct{}, 2), gate: make(chan struct{})}
	h.locker = slow
	c, _ := h.connect(t)
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		<-slow.asked
		cancel()
	}()
	if _, err := c.Lock(ctx, protocol.Holder{Run: "mine"}); !errors.Is(err, context.Canceled) {
		t.Fatalf("first Lock = %v, want context.Canceled", err)
	}

	close(slow.gate)
	if busy, err := c.Lock(t.Context(), protocol.Holder{Run: "mine"}); busy != nil || err != nil {
		t.Errorf("second Lock = %v, %v", busy, err)
	}
}

// TestTwoRuns covers two agents that compete for one host's lock.
func TestTwoRuns(t *testing.T) {
	h := newHost(t)
	first, ended := h.connect(t)
	second, _ := h.connect(t)
	mustLock(t, first, "run 1")
	mustLock(t, first, "run 1") // locking again is allowed
	busy, err := second.Lock(t.Context(), protocol.Holder{Run: "run 2"})
	if err != nil || busy == nil || busy.Run != "run 1" {
		t.Errorf("the second run's Lock = %v, %v", busy, err)
	}
	first.Close()
	<-ended
	mustLock(t, second, "run 2")
}

func TestBlobs(t *testing.T) {
	h := newHost(t)
	c := h.session(t)
	wrong := h.file("/etc/a", "a\n")
	h.blobs[wrong.Digest] = []byte("b\n")
	short := h.file("/etc/a", strings.Repeat("x", 200_000))
	h.blobs[short.Digest] = h.blobs[short.Digest][:150_000]
	for what, f := range map[string]files.File{
		"got " + resource.DigestOf([]byte("b\n")): wrong,
		"expected " + short.Digest:                short,
		"the store has no sha256:012345678":       {Path: "/etc/a", Digest: "sha256:0123456789"},
	} {
		if _, _, err := applied(t, c, step(f)); err == nil || !strings.Contains(err.Error(), what) {
			t.Errorf("%v, want %q", err, what)
		}
		if got := h.text("/etc/a"); got != "" {
			t.Errorf("%d bytes were written", len(got))
		}
	}

	large := h.file("/etc/a", strings.Repeat("0123456789", 300_000))
	mustApply(t, c, step(large))
	if h.text("/etc/a") != string(large.Content) {
		t.Error("a large blob arrived corrupted")
	}
}

// TestWhyABlobFails checks that the client's error for a blob reaches the step intact, whatever its text and whenever
// it occurs.
func TestWhyABlobFails(t *testing.T) {
	h := newHost(t)
	why := errors.New("öffnen von /home/jürgen/…:\nno such file")
	for what, blobs := range map[string]agent.Blobs{"on open": failing{opens: why}, "midway": failing{reads: why}} {
		h.broken = blobs
		c, ended := h.connect(t)
		mustLock(t, c, "run")
		if _, _, err := applied(t, c, step(files.NewFile("/etc/a", "a"))); err == nil ||
			!strings.Contains(err.Error(), why.Error()) {
			t.Errorf("%s: %v", what, err)
		}
		c.Close()
		<-ended
	}
}

// failing provides blobs that fail on open or during reading.
type failing struct{ opens, reads error }

func (f failing) Open(string) (io.ReadCloser, error) {
	if f.opens != nil {
		return nil, f.opens
	}
	return io.NopCloser(io.MultiReader(strings.NewReader("some of it"), iotest.ErrReader(f.reads))), nil
}

// flakyConn is a connection that can break, or drop everything written to it.
type flakyConn struct {
	net.Conn
	lost atomic.Bool
	sent atomic.Int64
	cut  int64 // number of bytes after which it breaks; 0 means never
}

func (l *flakyConn) Write(p []byte) (int, error) {
	if l.lost.Load() {
		return len(p), nil
	}
	if n := l.sent.Add(int64(len(p))); l.cut > 0 && n > l.cut {
		return 0, errors.Join(errors.New("cut"), l.Close())
	}
	return l.Conn.Write(p)
}

// TestCutInTheMiddleOfABlob checks that a connection lost during a transfer leaves no partial file, and that the next
// session delivers it.
func TestCutInTheMiddleOfABlob(t *testing.T) {
	h := newHost(t)
	large := h.file("/etc/a", strings.Repeat("0123456789", 100_000))
	c, ended := h.connect(t, func(n net.Conn) net.Conn { return &flakyConn{Conn: n, cut: 300_000} })
	mustLock(t, c, "run 1")
	_, _, err := applied(t, c, step(large))
	if _, lost := errors.AsType[*agent.LostError](err); !lost {
		t.Errorf("Apply = %v, want a LostError", err)
	}

	<-ended
	if got := h.text("/etc/a"); got != "" {
		t.Errorf("%d bytes were written", len(got))
	}
	mustApply(t, h.session(t), step(large))
	if h.text("/etc/a") != string(large.Content) {
		t.Error("the second session did not deliver the file")
	}
}

// TestSilence checks that an agent that stops receiving heartbeats finishes its current resource and exits.
func TestSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.DeclareSysctl("a.a", "0", "")
		h.DeclareSysctl("a.b", "0", "")
		l := new(flakyConn)
		c, ended := h.connect(t, func(n net.Conn) net.Conn { l.Conn = n; return l })
		mustLock(t, c, "run 1")
		time.Sleep(time.Hour) // heartbeats keep an idle session alive

		h.Before = func(op string) error {
			if op == "sysctl a.a" {
				l.lost.Store(true)
				time.Sleep(protocol.BeatTimeout + time.Minute)
				if !h.locks.isHeld() {
					t.Error("the lock was released during a change")
				}
			}
			return nil
		}

		start := time.Now()
		failed := make(chan error)
		go func() {
			_, _, err := applied(t, c, step(kernel.Sysctl{Name: "a.a", Value: "1"},
				kernel.Sysctl{Name: "a.b", Value: "1"}))
			failed <- err
		}()

		<-ended
		if took := time.Since(start); took != protocol.BeatTimeout+time.Minute {
			t.Errorf("the agent exited after %v", took)
		}
		if _, lost := errors.AsType[*agent.LostError](<-failed); !lost {
			t.Error("Apply did not return a LostError")
		}
		if s := h.State(); s["sysctl a.a"] != "1" || s["sysctl a.b"] != "0" || h.locks.isHeld() {
			t.Errorf("the current resource is %s and the next is %s; the lock is held: %t", s["sysctl a.a"],
				s["sysctl a.b"], h.locks.isHeld())
		}
	})
}

// TestSilentAgentThatDoesNothing checks that an idle agent exits after BeatTimeout without heartbeats.
func TestSilentAgentThatDoesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		l := new(flakyConn)
		c, ended := h.connect(t, func(n net.Conn) net.Conn { l.Conn = n; return l })
		mustLock(t, c, "run 1")
		time.Sleep(7 * time.Second) // the last heartbeat was 2 s ago
		l.lost.Store(true)
		start := time.Now()
		<-ended
		if took := time.Since(start); took != protocol.BeatTimeout-2*time.Second || h.locks.isHeld() {
			t.Errorf("the agent exited after %v; the lock is held: %t", took, h.locks.isHeld())
		}
	})
}

// TestSilenceWhileItWaits checks that an agent that is waiting for another component exits and releases the lock when
// heartbeats stop.
func TestSilenceWhileItWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		l := new(flakyConn)
		c, ended := h.connect(t, func(n net.Conn) net.Conn { l.Conn = n; return l })
		mustLock(t, c, "run 1")
		start := time.Now()
		failed := make(chan error)
		go func() {
			failed <- c.Apply(t.Context(), step(credential.KubeletJoined{Node: "m1"}), func(p protocol.Progress) {
				if p.Phase == protocol.At {
					l.lost.Store(true)
				}
			})
		}()

		<-ended
		if took := time.Since(start); took != protocol.BeatTimeout || h.locks.isHeld() {
			t.Errorf("the agent exited after %v; the lock is held: %t", took, h.locks.isHeld())
		}
		if _, lost := errors.AsType[*agent.LostError](<-failed); !lost {
			t.Error("Apply did not return a LostError")
		}
	})
}

func TestFinish(t *testing.T) {
	h := newHost(t)
	h.DeclareSysctl("a.a", "0", "")
	h.DeclareSysctl("a.b", "0", "")
	c := h.session(t)
	h.Before = func(op string) error {
		if op == "sysctl a.a" {
			c.Finish()
			// The reply to a later request proves that the agent received Finish.
			if err := c.Unlock(t.Context()); err != nil {
				t.Error(err)
			}
		}
		return nil
	}

	begun, changed, err := applied(t, c, step(kernel.Sysctl{Name: "a.a", Value: "1"},
		kernel.Sysctl{Name: "a.b", Value: "1"}))
	if !errors.Is(err, context.Canceled) || len(begun) != 1 || len(changed) != 1 {
		t.Errorf("%v, started %q, changed %q", err, begun, changed)
	}
	if s := h.State(); s["sysctl a.a"] != "1" || s["sysctl a.b"] != "0" {
		t.Errorf("the current resource is %s and the next is %s", s["sysctl a.a"], s["sysctl a.b"])
	}
}

// Finish interrupts a resource that is waiting for another component.
func TestFinishWhatWaits(t *testing.T) {
	h := newHost(t)
	a := kubetest.New()
	t.Cleanup(a.Close)
	h.write(t, "/etc/kubernetes/admin.conf", string(a.Kubeconfig))
	a.Put("{apiVersion: v1, kind: Node, metadata: {name: m4}}")
	a.Put(
		"{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: b}, spec: {nodeName: m4, " +
			"terminationGracePeriodSeconds: 600}, status: {phase: Running}}")

	c := h.session(t)
	d := drain.Drain{API: kubeapi.API{Servers: []string{a.Address}}, Node: "m4"}
	waits := false
	err := c.Apply(t.Context(), step(d), func(p protocol.Progress) {
		if p.Phase == protocol.At && !waits {
			waits = true
			c.Finish()
		}
	})
	if !errors.Is(err, context.Canceled) || !waits {
		t.Errorf("waited %t, error %v", waits, err)
	}
}

// TestErrorTypesReachTheClient checks that the type of a resource's error reaches the client.
func TestErrorTypesReachTheClient(t *testing.T) {
	h := newHost(t)
	h.DeclareSysctl("a.b", "0", "")
	h.LockSysctl("a.b", "mounted read-only", nil)
	h.DeclareSysctl("a.c", "0", "")
	c := h.session(t)
	h.Before = func(op string) error {
		if op == "sysctl a.c" {
			return resource.TransientError{Err: errors.New("try later")}
		}
		return nil
	}

	_, _, err := applied(t, c, step(kernel.Sysctl{Name: "a.b", Value: "1"}))
	if _, ok := errors.AsType[resource.BlockedError](err); !ok ||
		!strings.Contains(err.Error(), "sysctl a.b: the value is 0 and cannot be set to 1: mounted read-only") {
		t.Errorf("blocked: %v", err)
	}
	_, _, err = applied(t, c, step(kernel.Sysctl{Name: "a.c", Value: "1"}))
	if _, ok := errors.AsType[resource.TransientError](err); !ok || !strings.Contains(err.Error(), "try later") {
		t.Errorf("transient: %v", err)
	}
}

// TestFullDisk checks that a full disk error includes the fix, wherever it comes from.
func TestFullDisk(t *testing.T) {
	const fix = "Free up disk space on the host"
	for _, c := range []struct {
		name string
		err  error
		says bool
	}{
		{"ENOSPC", &fs.PathError{Op: "write", Path: "/etc/a", Err: syscall.ENOSPC}, true},
		{"quota exceeded", syscall.EDQUOT, true},
		{"reported by a program", errors.New("dpkg: error processing archive: No space left on device"), true},
		{"transient error", resource.TransientError{Err: syscall.ENOSPC}, true},
		{"something else", syscall.EROFS, false},
		{"inotify watches exhausted",
			errors.New("kubelet: inotify_add_watch /etc/kubernetes/manifests: no space left on device"), false},
		{"a cgroup rejects a value", &fs.PathError{Op: "write", Path: "/sys/fs/cgroup/kubepods/cpuset.cpus",
			Err: syscall.ENOSPC}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := newHost(t)
			session := h.session(t)
			h.Before = func(op string) error {
				if op == "write /etc/a" {
					return c.err
				}
				return nil
			}

			_, _, err := applied(t, session, step(h.file("/etc/a", "a\n")))
			if err == nil || !strings.Contains(err.Error(), c.err.Error()) ||
				strings.Contains(err.Error(), fix) != c.says {
				t.Errorf("got %v; want it to contain %q: %t", err, fix, c.says)
			}
		})
	}
}

func TestWhatCannotBeFoundOutIsUnknown(t *testing.T) {
	h := newHost(t)
	if err := h.env.Files.Link("loop", "/etc/loop"); err != nil {
		t.Fatal(err)
	}
	c, _ := h.connect(t)
	o := observe(t, c, step(files.Block{Path: "/etc/loop", Name: "x", Text: "x\n"}, h.file("/etc/a", "a\n")))
	if got := o.Resources["block /etc/loop x"]; len(o.Resources) != 2 ||
		o.Resources["file /etc/a"].State != resource.Absent {
		t.Errorf("observed %+v, with the block as %+v; want 2 resources, and /etc/a absent", o, got)
	}

	unknown := 0
	for _, seen := range o.Resources {
		if seen.State == resource.Unknown && seen.Reason != "" {
			unknown++
		}
	}

	if unknown != 1 {
		t.Errorf("%d of %+v are unknown with a reason; want 1", unknown, o.Resources)
	}
}

func TestCheck(t *testing.T) {
	h := newHost(t)
	h.DeclareUnit("on.service", true, true)
	h.DeclareUnit("off.service", false, true)
	c, _ := h.connect(t)
	unhealthy, err := c.Check(t.Context(), []resource.Probe{systemd.UnitActive{Name: "on.service"},
		systemd.UnitActive{Name: "off.service"}})
	if err != nil || len(unhealthy) != 1 || unhealthy["unit-active off.service"] !=
		condition.New(condition.Inactive, "off.service", "off.service is inactive") {
		t.Errorf("Check(on.service, off.service) = %q, %v; want only off.service inactive", unhealthy, err)
	}
	if _, err := c.Check(t.Context(), []resource.Probe{systemd.UnitActive{Name: "none.service"}}); err == nil ||
		!strings.Contains(err.Error(), "systemd unit none.service not found") {
		t.Errorf("Check of a missing unit = %v, want a permanent error", err)
	}
}

// TestHello checks the measured offset of the host's clock.
func TestHello(t *testing.T) {
	h := newHost(t)
	c, _ := h.connect(t)
	f, err := c.Hello(t.Context(), nil)
	if err != nil || f.Hostname != "m1" || f.ClockOffset.Abs() > f.ClockError || f.ClockError <= 0 {
		t.Errorf("Hello() = %+v, %v; want host m1, and a clock offset within a positive ClockError", f, err)
	}
}

func TestHelloCarriesTheNodePassword(t *testing.T) {
	c, _ := newHost(t).connect(t)
	if f, err := c.Hello(t.Context(), nil); err != nil || f.Registry.NodePassword != "A" {
		t.Errorf("Hello() returned the password %q, %v; want A", f.Registry.NodePassword, err)
	}
}

func TestFileLock(t *testing.T) {
	l := lock.File{Path: filepath.Join(t.TempDir(), "run", "lock")}
	release, busy, err := l.TryLock(protocol.Holder{Run: "run 1 with a long name", Who: "anna"})
	if err != nil || busy != nil {
		t.Fatal(busy, err)
	}
	_, busy, err = l.TryLock(protocol.Holder{Run: "run 2"})
	if err != nil || busy == nil || busy.Run != "run 1 with a long name" || busy.Who != "anna" {
		t.Errorf("second TryLock = %v, %v", busy, err)
	}

	release()
	release, busy, err = l.TryLock(protocol.Holder{Run: "run 2"})
	if err != nil || busy != nil {
		t.Fatal(busy, err)
	}
	defer func() { release() }()

	// A reset removes the file while the lock is held. The next holder must then lock a file that others can see.
	if err := os.Remove(l.Path); err != nil {
		t.Fatal(err)
	}
	old := release
	release, busy, err = l.TryLock(protocol.Holder{Run: "run 2"})
	if err != nil || busy != nil {
		t.Fatal(busy, err)
	}

	old()
	_, busy, err = l.TryLock(protocol.Holder{})
	if err != nil || busy == nil || busy.Run != "run 2" || busy.Who != "" {
		t.Errorf("got the holder %v, %v; want run 2 without data from the previous holder", busy, err)
	}
}

// Removing permissions from a file causes no restart, in the plan or on the host. Granting permissions does.
func TestModeAndRestart(t *testing.T) {
	h := newHost(t)
	c := h.session(t)
	mustApply(t, c, h.service("one\n"))
	for restarts, mode := range []fs.FileMode{0o600, 0o640} {
		s := h.service("one\n")
		for i, r := range s.Resources {
			if f, ok := r.(files.File); ok && f.Path == "/etc/a/a.conf" {
				f.Mode = mode
				s.Resources[i] = f
			}
		}

		steps := []plan.Step{s}
		p, err := plan.Make(plan.Input{Steps: steps, Hosts: []string{s.Host},
			Found: map[string]plan.Difference{s.Host: new(plan.Comparison).Compare(steps, observe(t, c, s))}})
		if err != nil || len(p.Steps) != 1 || p.Steps[0].Disturbs() != (restarts > 0) {
			t.Errorf("for %o the plan is %+v, %v", mode, p, err)
		}
		if changed := mustApply(t, c, s); !slices.Contains(changed, "file /etc/a/a.conf") ||
			h.Restarts("a.service") != restarts {
			t.Errorf("mode %o: changed %q, restarts %d", mode, changed, h.Restarts("a.service"))
		}
	}
}

// A resource that the host does not record can still trigger a restart.
func TestEventMarkerTriggersRestart(t *testing.T) {
	h := newHost(t)
	c := h.session(t)
	mustApply(t, c, h.service("one\n"))
	noticed := files.EventMarker{What: "the API", Event: "restore"}
	s := step(noticed, systemd.Unit{Name: "a.service", Active: true, RestartOn: []resource.ID{noticed.ID()}})
	for range 2 {
		if mustApply(t, c, s); h.Restarts("a.service") != 1 {
			t.Errorf("the unit was restarted %d times, want once", h.Restarts("a.service"))
		}
	}
}

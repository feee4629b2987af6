package container

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
)

// LogReport reads the log of a systemd unit, the kernel or a container. It works whether or not an API server knows the
// container. Its result is a LogFound.
type LogReport struct {
	// Name selects the log: "kubelet.service", "kernel", or a container name such as "etcd" or "coredns".
	Name string `json:"name"`
	// Lines is the maximum number of lines to return from the end of the log, at least 1. It is ignored if After is
	// set.
	Lines int `json:"lines"`
	// Previous selects the container that exited last, like "kubectl logs --previous". That is the predecessor of the
	// running container or, in a crash loop, the newest container.
	Previous bool `json:"previous,omitempty"`
	// After is the cursor from an earlier result. If it is set, only newer lines are returned.
	After string `json:"after,omitempty"`
}

// LogFound is an excerpt of a log.
type LogFound struct {
	// Source describes the log: "unit kubelet.service", "container etcd of Pod kube-system/etcd-m1 (running, attempt
	// 2)".
	Source string   `json:"source"`
	Lines  []string `json:"lines"`
	// Cursor marks the end of the excerpt.
	Cursor string `json:"cursor,omitempty"`
}

// KernelLog is the name of the kernel's log.
const KernelLog = "kernel"

// ID identifies the report by the log's name.
func (r LogReport) ID() resource.ID { return resource.ID{Kind: "log", Name: r.Name} }

// maxLog is the maximum number of bytes read from a log at once.
const maxLog = 8 << 20

// Look reads the log.
func (r LogReport) Look(ctx context.Context, env *resource.Env) (any, error) {
	switch {
	case r.Name == KernelLog:
		return r.journal(ctx, env, "the kernel", "--dmesg")
	case strings.Contains(r.Name, "."):
		u, err := env.Systemd.Unit(ctx, r.Name)
		if err != nil {
			return nil, err
		}
		found, err := r.journal(ctx, env, "unit "+r.Name, "--unit="+r.Name)
		if u.Load == "not-found" && len(found.Lines) == 0 { // a removed unit may still have log entries
			return nil, fmt.Errorf("systemd has no unit %s, and the journal has no entries for it", r.Name)
		}
		return found, err
	}
	return r.container(ctx, env)
}

// journal reads the systemd journal. journalctl prints the cursor on a separate line ("-- cursor: …", journalctl(1)).
func (r LogReport) journal(ctx context.Context, env *resource.Env, source string, of string) (LogFound, error) {
	args := []string{of, "--output=short-iso", "--no-pager", "--quiet", "--show-cursor"}
	if r.After == "" {
		args = append(args, "--lines="+strconv.Itoa(max(r.Lines, 1)))
	} else {
		args = append(args, "--after-cursor="+r.After)
	}
	o, err := env.Exec.Run(ctx, resource.Command{Name: "journalctl", Args: args})
	if err != nil {
		return LogFound{}, err
	}
	if o.Code != 0 && strings.TrimSpace(o.Stderr) != "" { // an empty result also exits with code 1
		return LogFound{}, fmt.Errorf("reading the log of %s: %s", source, o.Last())
	}

	f := LogFound{Source: source, Lines: []string{}, Cursor: r.After}
	for line := range strings.Lines(o.Stdout) {
		line = strings.TrimRight(line, "\n")
		if cursor, ok := strings.CutPrefix(line, "-- cursor: "); ok {
			f.Cursor = cursor
		} else {
			f.Lines = append(f.Lines, line)
		}
	}
	return f, nil
}

// container reads the log of the newest container with the requested name.
func (r LogReport) container(ctx context.Context, env *resource.Env) (LogFound, error) {
	all, err := containers(ctx, env)
	if err != nil {
		return LogFound{}, err
	}
	list := slices.DeleteFunc(slices.Clone(all),
		func(c podContainer) bool { return c.GetMetadata().GetName() != r.Name })

	// Any workload can name a container kube-proxy, so prefer the system namespaces.
	rank := func(c podContainer) int { return slices.Index([]bool{true, false}, c.inSystemNamespace()) }
	slices.SortFunc(list, func(a, b podContainer) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(b.GetCreatedAt(), a.GetCreatedAt()))
	})
	if r.Previous && len(list) > 0 {
		newest := list[0]
		list = slices.DeleteFunc(list, func(c podContainer) bool {
			return c.GetState() != cri.ContainerState_CONTAINER_EXITED ||
				c.pod.GetMetadata().GetName() != newest.pod.GetMetadata().GetName()
		})
		if len(list) == 0 {
			return LogFound{},
				fmt.Errorf("no previous container of %s found: none has exited, or it was garbage-collected; "+
					"the current container is %s", r.Name,
					state(newest.Container))
		}
	}

	if len(list) == 0 {
		names := map[string]bool{}
		for _, c := range all {
			names[c.GetMetadata().GetName()] = true
		}
		return LogFound{}, fmt.Errorf("container %s not found; available containers: %s", r.Name,
			cmp.Or(strings.Join(slices.Sorted(maps.Keys(names)), ", "), "none"))
	}

	c := list[0]
	status, err := env.CRI.Container(ctx, c.GetId())
	if err != nil {
		return LogFound{}, err
	}

	f := LogFound{Source: c.source()}
	from := int64(0) // read a new container's log from the start
	if id, offset, ok := strings.Cut(r.After, " "); ok && id == c.GetId() {
		if from, err = strconv.ParseInt(offset, 10, 64); err != nil {
			return f, fmt.Errorf("invalid cursor %q", r.After)
		}
	}

	lines, end, err := readContainerLog(env, status.GetLogPath(), from, maxLog)
	if err != nil {
		return f, err
	}
	if r.After == "" {
		lines = lines[max(0, len(lines)-max(r.Lines, 1)):]
	}
	f.Lines = lines
	f.Cursor = fmt.Sprintf("%s %d", c.GetId(), end)
	return f, nil
}

type podContainer struct {
	*cri.Container
	pod *cri.PodSandbox
}

// systemNamespaces lists the namespaces in which Kubernetes, its add-ons and the Pod network run.
var systemNamespaces = []string{"kube-system", "kube-flannel"}

func (c podContainer) inSystemNamespace() bool {
	return slices.Contains(systemNamespaces, c.pod.GetMetadata().GetNamespace())
}

// source returns a human-readable description of the container.
func (c podContainer) source() string {
	return fmt.Sprintf("container %s of Pod %s/%s (%s, attempt %d)", c.GetMetadata().GetName(),
		c.pod.GetMetadata().GetNamespace(), c.pod.GetMetadata().GetName(), state(c.Container),
		c.GetMetadata().GetAttempt()+1)
}

// containers lists all containers on the machine.
func containers(ctx context.Context, env *resource.Env) ([]podContainer, error) {
	pods, err := env.CRI.Pods(ctx, nil)
	if err != nil {
		return nil, err
	}

	var all []podContainer
	for _, p := range pods {
		list, err := env.CRI.Containers(ctx, p.GetId())
		if err != nil {
			return nil, err
		}
		for _, c := range list {
			all = append(all, podContainer{c, p})
		}
	}
	return all, nil
}

func state(c *cri.Container) string {
	switch c.GetState() {
	case cri.ContainerState_CONTAINER_RUNNING:
		return "running"
	case cri.ContainerState_CONTAINER_EXITED:
		return "ended"
	}
	return "not started yet"
}

// readContainerLog reads a log starting at offset from, but no more than its last most bytes, and returns the offset of
// the end. A log shorter than the offset was rotated and is read from the start.
func readContainerLog(env *resource.Env, path string, from, most int64) (lines []string, end int64, err error) {
	i, err := env.Files.Stat(path)
	if err == nil && strings.HasPrefix(i.Link, "/") { // a symlink to Docker's log file
		path = i.Link
		i, err = env.Files.Stat(path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, 0, fmt.Errorf("log file %s does not exist: logs are deleted with their containers", path)
	}
	if err != nil {
		return nil, 0, err
	}

	f, err := env.Files.Open(path)
	if err != nil {
		return nil, 0, err
	}
	defer func() { _ = f.Close() }()

	start := from
	if start < 0 || start > i.Size {
		start = 0
	}
	cut := false
	if i.Size-start > most {
		start = i.Size - most
		cut = true
	}

	if s, ok := f.(io.Seeker); ok {
		_, err = s.Seek(start, io.SeekStart)
	} else {
		_, err = io.CopyN(io.Discard, f, start)
	}
	if err != nil {
		return nil, 0, err
	}

	b, err := io.ReadAll(io.LimitReader(f, most))
	if err != nil {
		return nil, 0, err
	}

	// Leave an incomplete last line for the next read.
	whole := bytes.LastIndexByte(b, '\n') + 1
	b = b[:whole]
	if cut {
		b = b[bytes.IndexByte(b, '\n')+1:]
	}
	return containerLines(bytes.NewReader(b)), start + int64(whole), nil
}

// containerLines returns the lines of a log in the CRI format, "TIME STREAM TAG TEXT" (see
// pkg/kubelet/kuberuntime/logs). A line whose tag starts with P continues in the next line of the same stream. Lines in
// other formats are returned unchanged.
func containerLines(r io.Reader) []string {
	lines := []string{}
	begun := map[string]string{} // partial lines, keyed by stream
	scanner := bufio.NewScanner(r)
	scanner.Buffer(nil, maxLog+1) // no line can exceed the amount read
	for scanner.Scan() {
		line, stream, goesOn := parseLogLine(scanner.Text(), begun)
		if goesOn {
			begun[stream] = line
			continue
		}
		delete(begun, stream)
		lines = append(lines, line)
	}

	for _, stream := range []string{"stdout", "stderr"} {
		if begun[stream] != "" {
			lines = append(lines, begun[stream])
		}
	}
	return lines
}

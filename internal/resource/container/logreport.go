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
	// File, if set, is the path of a log file to read instead. Name then only identifies the log.
	File string `json:"file,omitempty"`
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

// Look returns a LogFound with the lines of File, or else of the log that Name selects: that of the kernel, of a
// systemd unit if the name contains a dot, or else of a container.
func (r LogReport) Look(ctx context.Context, env *resource.Env) (LogFound, error) {
	switch {
	case r.File != "":
		return r.file(env)
	case r.Name == KernelLog:
		return r.journal(ctx, env, "the kernel", "--dmesg")
	case strings.Contains(r.Name, "."):
		unit, err := env.Systemd.Unit(ctx, r.Name)
		if err != nil {
			return LogFound{}, err
		}
		excerpt, err := r.journal(ctx, env, "unit "+r.Name, "--unit="+r.Name)
		if unit.Load == "not-found" && len(excerpt.Lines) == 0 { // a removed unit may still have log entries
			return LogFound{}, fmt.Errorf("systemd has no unit %s, and the journal has no entries for it", r.Name)
		}
		return excerpt, err
	}
	return r.container(ctx, env)
}

// file reads a log file whose lines need no decoding. The cursor is an offset.
func (r LogReport) file(env *resource.Env) (LogFound, error) {
	from, err := strconv.ParseInt(cmp.Or(r.After, "0"), 10, 64)
	if err != nil {
		return LogFound{}, fmt.Errorf("invalid cursor %q", r.After)
	}
	content, end, err := readCompleteLines(env, r.File, from, maxLog)
	if err != nil {
		return LogFound{}, fmt.Errorf("reading the %s log: %w", r.Name, err)
	}

	lines := []string{}
	for line := range strings.Lines(string(content)) {
		lines = append(lines, strings.TrimSuffix(line, "\n"))
	}
	if r.After == "" {
		lines = lines[max(0, len(lines)-max(r.Lines, 1)):]
	}
	return LogFound{Source: "file " + r.File, Lines: lines, Cursor: strconv.FormatInt(end, 10)}, nil
}

// journal reads the entries of the systemd journal that a journalctl flag selects. The source names the log for users.
// journalctl prints the cursor on a separate line ("-- cursor: …", journalctl(1)).
func (r LogReport) journal(ctx context.Context, env *resource.Env, source string, selector string) (LogFound, error) {
	args := []string{selector, "--output=short-iso", "--no-pager", "--quiet", "--show-cursor"}
	if r.After == "" {
		args = append(args, "--lines="+strconv.Itoa(max(r.Lines, 1)))
	} else {
		args = append(args, "--after-cursor="+r.After)
	}
	output, err := env.Exec.Run(ctx, resource.Command{Name: "journalctl", Args: args})
	if err != nil {
		return LogFound{}, err
	}
	if output.Code != 0 && strings.TrimSpace(output.Stderr) != "" { // an empty result also exits with code 1
		return LogFound{}, fmt.Errorf("reading the log of %s: %s", source, output.Last())
	}

	excerpt := LogFound{Source: source, Lines: []string{}, Cursor: r.After}
	for line := range strings.Lines(output.Stdout) {
		line = strings.TrimRight(line, "\n")
		if cursor, ok := strings.CutPrefix(line, "-- cursor: "); ok {
			excerpt.Cursor = cursor
		} else {
			excerpt.Lines = append(excerpt.Lines, line)
		}
	}
	return excerpt, nil
}

// container reads the log of the newest container with the requested name or, with Previous, of the last one in the
// same Pod that exited. The cursor has the form "CONTAINER-ID OFFSET".
func (r LogReport) container(ctx context.Context, env *resource.Env) (LogFound, error) {
	all, err := containers(ctx, env)
	if err != nil {
		return LogFound{}, err
	}
	candidates := slices.DeleteFunc(slices.Clone(all),
		func(c podContainer) bool { return c.GetMetadata().GetName() != r.Name })

	// Any workload can name a container kube-proxy, so prefer the system namespaces.
	rank := func(c podContainer) int {
		if c.inSystemNamespace() {
			return 0
		}
		return 1
	}
	slices.SortFunc(candidates, func(a, b podContainer) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(b.GetCreatedAt(), a.GetCreatedAt()))
	})
	if r.Previous && len(candidates) > 0 {
		newest := candidates[0]
		candidates = slices.DeleteFunc(candidates, func(c podContainer) bool {
			return c.GetState() != cri.ContainerState_CONTAINER_EXITED ||
				c.pod.GetMetadata().GetName() != newest.pod.GetMetadata().GetName()
		})
		if len(candidates) == 0 {
			return LogFound{},
				fmt.Errorf("no previous container of %s found: none has exited, or it was garbage-collected; "+
					"the current container is %s", r.Name,
					state(newest.Container))
		}
	}

	if len(candidates) == 0 {
		names := map[string]bool{}
		for _, c := range all {
			names[c.GetMetadata().GetName()] = true
		}
		return LogFound{}, fmt.Errorf("container %s not found; available containers: %s", r.Name,
			cmp.Or(strings.Join(slices.Sorted(maps.Keys(names)), ", "), "none"))
	}

	c := candidates[0]
	status, err := env.CRI.Container(ctx, c.GetId())
	if err != nil {
		return LogFound{}, err
	}

	excerpt := LogFound{Source: c.source()}
	from := int64(0) // read a new container's log from the start
	if id, offset, ok := strings.Cut(r.After, " "); ok && id == c.GetId() {
		if from, err = strconv.ParseInt(offset, 10, 64); err != nil {
			return excerpt, fmt.Errorf("invalid cursor %q", r.After)
		}
	}

	lines, end, err := readContainerLog(env, status.GetLogPath(), from, maxLog)
	if err != nil {
		return excerpt, err
	}
	if r.After == "" {
		lines = lines[max(0, len(lines)-max(r.Lines, 1)):]
	}
	excerpt.Lines = lines
	excerpt.Cursor = fmt.Sprintf("%s %d", c.GetId(), end)
	return excerpt, nil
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
			all = append(all, podContainer{Container: c, pod: p})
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

// readContainerLog is like readCompleteLines, and decodes the lines of a container's log.
func readContainerLog(env *resource.Env, path string, offset, maxBytes int64) (lines []string, end int64, err error) {
	content, end, err := readCompleteLines(env, path, offset, maxBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, 0, fmt.Errorf("log file %s does not exist: logs are deleted with their containers", path)
	}
	if err != nil {
		return nil, 0, err
	}
	return containerLines(bytes.NewReader(content)), end, nil
}

// readCompleteLines returns the complete lines of a log after an offset, and the offset at which they end. It reads no
// more than the last maxBytes. A log shorter than the offset was rotated and is read from the start.
func readCompleteLines(env *resource.Env, path string, offset, maxBytes int64) (content []byte, end int64, err error) {
	info, err := env.Files.Stat(path)
	if err == nil && strings.HasPrefix(info.Link, "/") { // a symlink to Docker's log file
		path = info.Link
		info, err = env.Files.Stat(path)
	}
	if err != nil {
		return nil, 0, err
	}

	f, err := env.Files.Open(path)
	if err != nil {
		return nil, 0, err
	}
	defer func() { _ = f.Close() }()

	start := offset
	if start < 0 || start > info.Size {
		start = 0
	}
	truncated := false
	if info.Size-start > maxBytes {
		start = info.Size - maxBytes
		truncated = true
	}

	if s, ok := f.(io.Seeker); ok {
		_, err = s.Seek(start, io.SeekStart)
	} else {
		_, err = io.CopyN(io.Discard, f, start)
	}
	if err != nil {
		return nil, 0, err
	}

	content, err = io.ReadAll(io.LimitReader(f, maxBytes))
	if err != nil {
		return nil, 0, err
	}

	// Leave an incomplete last line for the next read.
	completeBytes := bytes.LastIndexByte(content, '\n') + 1
	content = content[:completeBytes]
	if truncated { // the first line may have lost its beginning
		content = content[bytes.IndexByte(content, '\n')+1:]
	}
	return content, start + int64(completeBytes), nil
}

// containerLines returns the lines of a log in the CRI format, "TIME STREAM TAG TEXT" (see
// pkg/kubelet/kuberuntime/logs). A line whose tag starts with P continues in the next line of the same stream. Lines in
// other formats are returned unchanged.
func containerLines(r io.Reader) []string {
	lines := []string{}
	partial := map[string]string{} // partial lines, keyed by stream
	scanner := bufio.NewScanner(r)
	scanner.Buffer(nil, maxLog+1) // no line can exceed the amount read
	for scanner.Scan() {
		line, stream, continues := parseLogLine(scanner.Text(), partial)
		if continues {
			partial[stream] = line
			continue
		}
		delete(partial, stream)
		lines = append(lines, line)
	}

	// Keep the partial lines whose ends have not been written yet.
	for _, stream := range []string{"stdout", "stderr"} {
		if partial[stream] != "" {
			lines = append(lines, partial[stream])
		}
	}
	return lines
}

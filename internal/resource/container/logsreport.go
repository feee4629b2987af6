package container

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/internal/resource"
)

// LogsReport collects a machine's cluster-related logs: the given systemd units, the kernel, and all containers in the
// system namespaces. Its result is a list of NamedLog. An unreadable log is included with the reason in Problem.
type LogsReport struct {
	Units []string `json:"units"`
	// Lines is the maximum number of lines per log.
	Lines int `json:"lines"`
}

// NamedLog is a log with a name that is usable as a file name: "kubelet.service", "etcd", or "etcd.1" for the previous
// container.
type NamedLog struct {
	Name string `json:"name"`
	LogFound
	Problem string `json:"problem,omitempty"`
}

// ID returns the same ID on every host.
func (r LogsReport) ID() resource.ID { return resource.ID{Kind: "logs", Name: "machine"} }

// Look reads the logs one at a time.
func (r LogsReport) Look(ctx context.Context, env *resource.Env) (any, error) {
	list := []NamedLog{}
	for _, name := range append([]string{KernelLog}, r.Units...) {
		l := NamedLog{Name: name}
		found, err := LogReport{Name: name, Lines: r.Lines}.Look(ctx, env)
		if err != nil {
			l.Problem = err.Error()
		} else if f, ok := found.(LogFound); ok {
			l.LogFound = f
		}
		list = append(list, l)
	}

	all, err := containers(ctx, env)
	if err != nil {
		return append(list, NamedLog{Name: "containers", Problem: err.Error()}), ctx.Err()
	}
	slices.SortStableFunc(all, func(a, b podContainer) int { return cmp.Compare(b.GetCreatedAt(), a.GetCreatedAt()) })

	seen := map[string]int{}
	for _, c := range all {
		if !c.inSystemNamespace() {
			continue
		}

		// A static Pod has only one instance per machine, so its container name is unique.
		name := c.GetMetadata().GetName()
		if c.pod.GetAnnotations()["kubernetes.io/config.source"] != "file" {
			name = c.pod.GetMetadata().GetName() + "_" + name
		}
		n := seen[name]
		seen[name]++
		l := NamedLog{Name: name}
		if n > 0 {
			l.Name = fmt.Sprintf("%s.%d", name, n)
		}
		l.Source = c.source()

		status, err := env.CRI.Container(ctx, c.GetId())
		if err == nil {
			l.Lines, _, err = readContainerLog(env, status.GetLogPath(), 0, maxLog)
			l.Lines = l.Lines[max(0, len(l.Lines)-max(r.Lines, 1)):]
		}
		if err != nil {
			l.Problem = err.Error()
		}
		list = append(list, l)
	}
	return list, ctx.Err()
}

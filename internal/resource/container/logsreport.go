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

// Look returns a NamedLog for the kernel, each unit, and each container in the system namespaces, newest first. A log
// that cannot be read has the reason in Problem.
func (r LogsReport) Look(ctx context.Context, env *resource.Env) ([]NamedLog, error) {
	list := []NamedLog{}
	for _, name := range append([]string{KernelLog}, r.Units...) {
		log := NamedLog{Name: name}
		result, err := LogReport{Name: name, Lines: r.Lines}.Look(ctx, env)
		if err != nil {
			log.Problem = err.Error()
		} else {
			log.LogFound = result
		}
		list = append(list, log)
	}

	all, err := containers(ctx, env)
	if err != nil {
		return append(list, NamedLog{Name: "containers", Problem: err.Error()}), ctx.Err()
	}
	slices.SortStableFunc(all, func(a, b podContainer) int { return cmp.Compare(b.GetCreatedAt(), a.GetCreatedAt()) })

	countByName := map[string]int{}
	for _, c := range all {
		if !c.inSystemNamespace() {
			continue
		}

		// A static Pod has only one instance per machine, so its container name is unique. Others get the Pod's name.
		name := c.GetMetadata().GetName()
		if c.pod.GetAnnotations()["kubernetes.io/config.source"] != "file" {
			name = c.pod.GetMetadata().GetName() + "_" + name
		}
		newer := countByName[name]
		countByName[name]++
		log := NamedLog{Name: name}
		if newer > 0 { // an earlier container of the same name: "etcd.1"
			log.Name = fmt.Sprintf("%s.%d", name, newer)
		}
		log.Source = c.source()

		status, err := env.CRI.Container(ctx, c.GetId())
		if err == nil {
			const fromStart = 0
			log.Lines, _, err = readContainerLog(env, status.GetLogPath(), fromStart, maxLog)
			log.Lines = log.Lines[max(0, len(log.Lines)-max(r.Lines, 1)):]
		}
		if err != nil {
			log.Problem = err.Error()
		}
		list = append(list, log)
	}
	return list, ctx.Err()
}

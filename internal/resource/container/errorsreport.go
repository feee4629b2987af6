package container

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// ErrorsReport reads the last distinct errors of a unit, or of the Pods of a workload. Its result is a list of
// LoggedErrors, which omits the logs without errors.
type ErrorsReport struct {
	// Name is a unit, "kubelet.service", or the namespace and name of a workload or static Pod, "kube-system/etcd".
	Name string `json:"name"`
}

// LoggedErrors holds the last distinct errors in one log, oldest first.
type LoggedErrors struct {
	// Source is like LogFound.Source.
	Source string   `json:"source"`
	Errors []string `json:"errors"`
}

const (
	// errorLines and errorBytes limit the search to the end of a log.
	errorLines = 500
	errorBytes = 1 << 20
	// errorAge is how long an error in the journal counts as evidence about the present.
	errorAge = "15min"
)

// ID identifies the report by its name.
func (r ErrorsReport) ID() resource.ID { return resource.ID{Kind: "logged-errors", Name: r.Name} }

// Look searches the unit's journal, or the logs of the workload's containers on this host.
func (r ErrorsReport) Look(ctx context.Context, env *resource.Env) ([]LoggedErrors, error) {
	read := unitErrors
	if strings.Contains(r.Name, "/") {
		read = workloadErrors
	}
	logs, err := read(ctx, env, r.Name)
	return slices.DeleteFunc(logs, func(l LoggedErrors) bool { return len(l.Errors) == 0 }), err
}

func unitErrors(ctx context.Context, env *resource.Env, unit string) ([]LoggedErrors, error) {
	// Without --all, journalctl replaces long and unprintable messages.
	output, err := env.Exec.Run(ctx, resource.Command{Name: "journalctl", Args: []string{"--unit=" + unit,
		"--output=cat", "--all", "--no-pager", "--quiet", "--since=-" + errorAge, "--reverse",
		"--lines=" + strconv.Itoa(errorLines)}})
	if err != nil {
		return nil, err
	}
	if output.Code != 0 && strings.TrimSpace(output.Stderr) != "" { // an empty result also exits with code 1
		return nil, fmt.Errorf("reading the log of %s: %s", unit, output.Last())
	}

	// With --since, some versions of journalctl return the first lines instead of the last, unless --reverse is set.
	lines := strings.Split(output.Stdout, "\n")
	slices.Reverse(lines)
	return []LoggedErrors{{Source: "unit " + unit, Errors: resource.DistinctErrors(lines)}}, nil
}

// workloadErrors searches the newest container of each name in the Pods whose names start with that of the workload.
func workloadErrors(ctx context.Context, env *resource.Env, workload string) ([]LoggedErrors, error) {
	all, err := containers(ctx, env)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(all, func(a, b podContainer) int { return cmp.Compare(b.GetCreatedAt(), a.GetCreatedAt()) })

	var logs []LoggedErrors
	searched := map[string]bool{}
	for _, c := range all {
		pod := c.pod.GetMetadata().GetNamespace() + "/" + c.pod.GetMetadata().GetName()
		name := c.GetMetadata().GetName()
		if !strings.HasPrefix(pod, workload+"-") || searched[name] {
			continue
		}
		searched[name] = true

		status, err := env.CRI.Container(ctx, c.GetId())
		if err != nil {
			return nil, err
		}
		const fromStart = 0
		lines, _, err := readContainerLog(env, status.GetLogPath(), fromStart, errorBytes)
		if err != nil {
			return nil, err
		}
		lines = lines[max(0, len(lines)-errorLines):]
		logs = append(logs, LoggedErrors{Source: c.source(), Errors: resource.DistinctErrors(lines)})
	}
	return logs, nil
}

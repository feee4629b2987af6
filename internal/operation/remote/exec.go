package remote

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/engine/fleet"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// The limits for each of the two output streams, in bytes. The hosts get equal shares of the total, so that the result
// does not depend on the order in which they finish.
const (
	maxHostOutput  = 1 << 20
	maxTotalOutput = 32 << 20
)

// Status classifies the outcome of a command on a host.
type Status string

// The statuses. With the last three, the command has not run.
const (
	Succeeded   Status = "succeeded"
	Failed      Status = "failed" // the exit code is not 0
	TimedOut    Status = "timeout"
	Interrupted Status = "interrupted"
	Unknown     Status = "unknown" // no result arrived, for example because the connection was lost
	Unreachable Status = "unreachable"
	Refused     Status = "refused" // the host belongs to another cluster
	Skipped     Status = "skipped" // the user interrupted the run before the host's turn
)

// noExitCode is the exit code of a command that did not finish.
const noExitCode = -1

// Outcome is the result of a command on a host.
type Outcome struct {
	Status   Status `json:"status"`
	ExitCode int    `json:"exitCode"`
	Stdout   string `json:"stdout"`
	Stderr   string `json:"stderr"`
	// OmittedBytes counts the bytes that were dropped from the beginning of both streams.
	OmittedBytes int64  `json:"omittedBytes,omitempty"`
	Error        string `json:"error,omitempty"`
	// digests distinguishes outputs that differ only in the omitted bytes.
	digests [2][32]byte
}

// Group lists the hosts that have the same outcome.
type Group struct {
	Hosts []string `json:"hosts"`
	Outcome
}

// Result holds the outcomes of all hosts. Successes come first, and then larger groups, so that the exceptions are at
// the end of the output.
type Result struct {
	Groups []Group `json:"groups"`
}

// Succeeded reports whether the command exited with 0 on every host.
func (r Result) Succeeded() bool {
	return !slices.ContainsFunc(r.Groups, func(g Group) bool { return g.Status != Succeeded })
}

// Exec describes a command to run on hosts as root.
type Exec struct {
	// Cluster is the name in the cluster file.
	Cluster string
	Hosts   []v1alpha1.Host
	// Command is one shell script, or a program and its arguments.
	Command []string
	// Parallel limits the number of connected hosts, and Timeout the duration of the command on each.
	Parallel int
	Timeout  time.Duration
}

// Run runs the command at most once on each host, and calls progress concurrently with the number of finished hosts.
// Canceling ctx kills the running commands and skips the remaining hosts.
func (e Exec) Run(ctx context.Context, connect fleet.Connect, progress func(finished int)) Result {
	outcomes := make([]Outcome, len(e.Hosts))
	var finished atomic.Int64
	var running errgroup.Group
	running.SetLimit(e.Parallel)
	for i, h := range e.Hosts {
		running.Go(func() error {
			outcomes[i] = e.runOn(ctx, connect, h)
			if ctx.Err() == nil {
				progress(int(finished.Add(1)))
			}
			return nil
		})
	}

	_ = running.Wait() // the outcomes hold the errors
	return group(e.Hosts, outcomes)
}

// runOn connects to a host, runs the command there, and classifies the result.
func (e Exec) runOn(ctx context.Context, connect fleet.Connect, h v1alpha1.Host) Outcome {
	if ctx.Err() != nil {
		return Outcome{Status: Skipped, ExitCode: noExitCode}
	}

	client, err := dial(ctx, connect, h)
	if err == nil {
		defer client.Close()
	}
	switch {
	case ctx.Err() != nil:
		return Outcome{Status: Skipped, ExitCode: noExitCode}
	case err != nil:
		return Outcome{Status: Unreachable, ExitCode: noExitCode, Error: describe(h, err)}
	}

	reply, err := client.Exec(ctx, protocol.ExecRequest{Cluster: e.Cluster, Command: e.Command, Timeout: e.Timeout,
		Keep: min(maxHostOutput, maxTotalOutput/len(e.Hosts))})
	switch {
	case err == nil:
		return outcomeOf(reply)
	case errors.As(err, &resource.BlockedError{}): // the host belongs to another cluster
		return Outcome{Status: Refused, ExitCode: noExitCode, Error: describe(h, err)}
	case ctx.Err() != nil:
		return Outcome{Status: Interrupted, ExitCode: noExitCode}
	}
	return Outcome{Status: Unknown, ExitCode: noExitCode, Error: describe(h, err)}
}

func outcomeOf(r protocol.ExecReply) Outcome {
	o := Outcome{Status: Succeeded, ExitCode: r.Code, Stdout: string(r.Stdout.Tail), Stderr: string(r.Stderr.Tail),
		digests: [2][32]byte{r.Stdout.Digest, r.Stderr.Digest}}
	o.OmittedBytes = r.Stdout.Size + r.Stderr.Size - int64(len(o.Stdout)+len(o.Stderr))
	switch {
	case r.TimedOut:
		o.Status = TimedOut
		o.ExitCode = noExitCode
	case r.Code != 0:
		o.Status = Failed
	}
	return o
}

// group merges the hosts that have the same outcome; outcomes[i] belongs to hosts[i]. Successes come first, and then
// larger groups.
func group(hosts []v1alpha1.Host, outcomes []Outcome) Result {
	var groups []Group
	positions := map[Outcome]int{}
	for i, o := range outcomes {
		position, found := positions[o]
		if !found {
			position = len(groups)
			positions[o] = position
			groups = append(groups, Group{Outcome: o})
		}
		groups[position].Hosts = append(groups[position].Hosts, hosts[i].Name)
	}

	rank := map[Status]int{Succeeded: -1} // all other statuses rank 0
	slices.SortStableFunc(groups, func(a, b Group) int {
		return cmp.Or(rank[a.Status]-rank[b.Status], len(b.Hosts)-len(a.Hosts))
	})
	return Result{Groups: groups}
}

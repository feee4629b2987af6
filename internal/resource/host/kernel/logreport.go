package kernel

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// LogReport searches the recent kernel log for problems that matter to a cluster. Its result is a list of Complaint.
type LogReport struct {
	// Hours is how far back to search, at least 1.
	Hours int `json:"hours"`
}

// Complaint summarizes the kernel's messages about one kind of problem.
type Complaint struct {
	Kind Trouble `json:"kind"`
	// Times is the number of messages, and Last is the most recent one.
	Times int    `json:"times"`
	Last  string `json:"last"`
}

// Trouble is a kind of problem in the kernel log.
type Trouble string

// The kinds of problem.
const (
	OutOfMemory    Trouble = "out of memory"
	DiskErrors     Trouble = "disk errors"
	TooManyFlows   Trouble = "too many connections"
	NeighboursFull Trouble = "too many neighbours"
	Stalls         Trouble = "stalls"
)

// complaints maps phrases in kernel messages to kinds of problem (Linux 6.12: mm/oom_kill.c, block/blk-core.c,
// fs/ext4/super.c, fs/xfs/xfs_message.c, net/netfilter/nf_conntrack_core.c, net/core/neighbour.c, kernel/watchdog.c,
// kernel/hung_task.c, kernel/rcu/tree_stall.h). The kernel logs some of them only at info level.
var complaints = []struct {
	words string
	kind  Trouble
}{
	{"out of memory: killed process", OutOfMemory},
	{"i/o error, dev", DiskErrors}, {"ext4-fs error", DiskErrors}, {"remounting filesystem read-only", DiskErrors},
	{"metadata i/o error", DiskErrors}, {"critical medium error", DiskErrors},
	{"nf_conntrack: table full", TooManyFlows},
	{"neighbor table overflow", NeighboursFull},
	{"soft lockup", Stalls}, {"blocked for more than", Stalls}, {"self-detected stall", Stalls},
}

// harmlessComplaints matches messages about containers that exceeded their memory limit and about empty drives.
var harmlessComplaints = []string{"memory cgroup out of memory", "dev fd", "dev sr", "dev loop"}

// ID returns the same ID on every host.
func (r LogReport) ID() resource.ID { return resource.ID{Kind: "kernel-log", Name: "machine"} }

// maxKernelLines is the number of lines read from the end of the log.
const maxKernelLines = 5000

// Look reads the kernel log from the journal.
func (r LogReport) Look(ctx context.Context, env *resource.Env) ([]Complaint, error) {
	o, err := env.Exec.Run(ctx, resource.Command{Name: "journalctl", Args: []string{
		"--dmesg", fmt.Sprintf("--since=-%dh", max(r.Hours, 1)), fmt.Sprintf("--lines=%d", maxKernelLines),
		"--output=short-iso", "--no-pager", "--quiet",
	}})
	if err != nil {
		return nil, err
	}
	if o.Code != 0 && strings.TrimSpace(o.Stderr) != "" { // an empty result also exits with code 1
		return nil, fmt.Errorf("reading the kernel log: %s", o.Last())
	}
	return kernelComplaints(o.Stdout), nil
}

// kernelComplaints groups the lines of a kernel log by kind of problem, with the number of lines and the last line of
// each kind. A line that matches several patterns counts only for the first pattern. Known harmless lines are skipped.
func kernelComplaints(log string) []Complaint {
	list := []Complaint{}
	for line := range strings.Lines(log) {
		line = strings.TrimSpace(line)
		lowerCase := strings.ToLower(line)
		lineContains := func(words string) bool { return strings.Contains(lowerCase, words) }
		if slices.ContainsFunc(harmlessComplaints, lineContains) {
			continue
		}

		for _, pattern := range complaints {
			if !lineContains(pattern.words) {
				continue
			}
			i := slices.IndexFunc(list, func(k Complaint) bool { return k.Kind == pattern.kind })
			if i < 0 {
				i = len(list)
				list = append(list, Complaint{Kind: pattern.kind})
			}
			list[i].Times++
			list[i].Last = line
			break
		}
	}
	return list
}

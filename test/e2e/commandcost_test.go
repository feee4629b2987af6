package e2e

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// commandCost holds the time and memory of one run of a command.
type commandCost struct {
	// cpu counts only the workstation's time.
	elapsed, cpu time.Duration
	peak         peakMemory
}

// measure runs a command three times, and returns the cost of the run with the median time.
func (o operator) measure(b *testing.B, args, says []string) commandCost {
	runs := []commandCost{o.measureOnce(b, args, says), o.measureOnce(b, args, says), o.measureOnce(b, args, says)}
	slices.SortFunc(runs, func(a, b commandCost) int { return cmp.Compare(a.elapsed, b.elapsed) })
	return runs[1]
}

// measureOnce returns the cost of a command, which must succeed and print the given texts.
func (o operator) measureOnce(b *testing.B, args, says []string) (cost commandCost) {
	cmd := o.command(args...)
	var out bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &out
	start := time.Now()
	noError(b, cmd.Start())

	ended := make(chan error)
	go func() {
		err := cmd.Wait()
		cost.elapsed = time.Since(start)
		ended <- err
	}()
	err := cost.peak.watch(cmd.Process.Pid, o.Name(), ended)
	cost.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()

	got := out.String()
	if err != nil || strings.Contains(got, "could not check") ||
		slices.ContainsFunc(says, func(text string) bool { return !strings.Contains(got, text) }) {
		b.Errorf("%s ends with %v; want it to succeed with %q:\n%.5000s", args, err, says, got)
	}
	return cost
}

// costTable holds the costs of commands on a small input, and on one that is ten times as large.
type costTable struct{ rows []*costRow }

type costRow struct {
	input, command string
	// costs has the small input first.
	costs []commandCost
}

func (t *costTable) add(input, command string, cost commandCost) {
	i := slices.IndexFunc(t.rows, func(r *costRow) bool { return r.input == input && r.command == command })
	if i < 0 {
		i = len(t.rows)
		t.rows = append(t.rows, &costRow{input: input, command: command})
	}
	t.rows[i].costs = append(t.rows[i].costs, cost)
}

func (t *costTable) print() {
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "SMALL INPUT\tCOMMAND\tSECONDS\tx10\tGROWTH\tCPU GROWTH\tWORKSTATION MB\tx10\tAGENT MB\tx10")
	for _, r := range t.rows {
		small, large := r.costs[0], r.costs[len(r.costs)-1]
		fmt.Fprintf(w, "%s\t%s\t%.2f\t%.2f\t%.1f\t%.1f\t%d\t%d\t%d\t%d\n", r.input, r.command,
			small.elapsed.Seconds(), large.elapsed.Seconds(), large.elapsed.Seconds()/small.elapsed.Seconds(),
			large.cpu.Seconds()/small.cpu.Seconds(), small.peak.workstation/1e6, large.peak.workstation/1e6,
			small.peak.agent/1e6, large.peak.agent/1e6)
	}
	_ = w.Flush()
}

// peakMemory holds the highest resident set sizes in bytes.
type peakMemory struct{ workstation, agent int64 }

// watch samples the program and the agents in a set of machines until the program has ended, and returns its result.
// The program's rusage is of no use, because it includes the memory of the test before exec.
func (p *peakMemory) watch(pid int, set string, ended <-chan error) error {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case err := <-ended:
			return err
		case <-tick.C:
		}

		p.workstation = max(p.workstation, peakRSS("/proc/"+strconv.Itoa(pid)))
		// Processes can exit at any time, so errors are expected.
		processes, _ := os.ReadDir("/proc")
		for _, process := range processes {
			dir := "/proc/" + process.Name()
			program, _ := os.Readlink(dir + "/exe")
			if !strings.Contains(program, protocol.Home) && !strings.Contains(program, protocol.UploadPrefix) {
				continue
			}
			if groups, _ := os.ReadFile(dir + "/cgroup"); strings.Contains(string(groups), set) {
				p.agent = max(p.agent, peakRSS(dir))
			}
		}
	}
}

// peakRSS returns the highest resident set size of the process with a directory in /proc, or 0 if it has exited.
func peakRSS(dir string) int64 {
	content, _ := os.ReadFile(dir + "/status")
	_, rest, _ := strings.Cut(string(content), "VmHWM:")
	var kibibytes int64
	_, _ = fmt.Sscan(rest, &kibibytes)
	return kibibytes << 10
}

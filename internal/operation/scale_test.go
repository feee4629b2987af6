package operation_test

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/engine/plan"
)

var (
	hosts    = flag.Int("hosts", 0, "number of hosts for TestScale to measure; used by BenchmarkScale")
	serve    = flag.String("serve", "", "socket at which TestScale serves the simulated hosts; used by BenchmarkScale")
	pooled   = flag.Bool("pools", false, "put every 250 workers of TestScale in a pool; used by BenchmarkPools")
	planOnly = flag.Bool("plan-only", false, "end TestScale after the first plan; used by BenchmarkPools")
)

// maxMemory is the memory limit of the controlling process with 5,000 hosts, in bytes.
const maxMemory = 1 << 30

// BenchmarkScale measures runs with 1,000 and 5,000 hosts, and the growth between them; linear growth is 5. The hosts
// are simulated in the memory of a second process. They get the standard components, except for packages and images,
// which need the tools of a real machine.
func BenchmarkScale(b *testing.B) {
	for b.Loop() {
		small := measured(b, 1000)
		large := measured(b, 5000)
		fmt.Printf("%-34s %12s %12s %8s\n", "", "1,000 hosts", "5,000 hosts", "growth")
		for i, phase := range small.Phases {
			for _, v := range []struct {
				name         string
				small, large time.Duration
			}{{"time", phase.Wall, large.Phases[i].Wall}, {"processor", phase.CPU, large.Phases[i].CPU}} {
				fmt.Printf("%-34s %12v %12v %8.1f\n", phase.Name+", "+v.name, v.small.Round(time.Millisecond),
					v.large.Round(time.Millisecond), float64(v.large)/float64(v.small))
			}
		}

		for _, v := range []struct {
			name         string
			small, large int64
		}{{"controlling process, memory", small.Peak, large.Peak}, {"hosts, memory", small.Hosts.Peak,
			large.Hosts.Peak}} {
			fmt.Printf("%-34s %8d MiB %8d MiB %8.1f\n", v.name, v.small>>20, v.large>>20,
				float64(v.large)/float64(v.small))
		}

		fmt.Printf("%-34s %12v %12v %8.1f\n", "hosts, processor", small.Hosts.CPU.Round(time.Millisecond),
			large.Hosts.CPU.Round(time.Millisecond),
			float64(large.Hosts.CPU)/float64(small.Hosts.CPU))
		if large.Peak > maxMemory {
			b.Errorf("the controlling process of 5,000 hosts takes %d MiB, want at most %d", large.Peak>>20,
				maxMemory>>20)
		}
		b.ReportMetric(float64(large.Peak>>20), "MiB/5000hosts")
	}
}

// BenchmarkPools compares the first plan for 5,000 hosts in 20 pools with the same plan without pools. It judges the
// controlling process by its CPU time and memory, which depend less on other load than the elapsed time does.
func BenchmarkPools(b *testing.B) {
	const maxRatio = 1.2
	for b.Loop() {
		seconds := map[bool]float64{}
		mebibytes := map[bool]float64{}
		// In this order, a machine whose speed drifts favors neither side.
		for _, pools := range []bool{false, true, true, false} {
			s := measured(b, 5000, "-plan-only", fmt.Sprintf("-pools=%t", pools))
			fmt.Printf("pools=%-5t %5.1f s, %5.1f s of CPU, %d MiB\n", pools, s.Phases[0].Wall.Seconds(),
				s.Phases[0].CPU.Seconds(), s.Peak>>20)
			seconds[pools] += s.Phases[0].CPU.Seconds()
			mebibytes[pools] += float64(s.Peak >> 20)
		}

		cpu := seconds[true] / seconds[false]
		peak := mebibytes[true] / mebibytes[false]
		if max(cpu, peak) > maxRatio {
			b.Errorf("pools take %.2f times the CPU and %.2f times the memory, want at most %.2f", cpu, peak, maxRatio)
		}
		b.ReportMetric(cpu, "cpu-ratio")
		b.ReportMetric(peak, "memory-ratio")
	}
}

// scale holds the time, CPU and memory that a run used.
type scale struct {
	Phases []phase
	// Peak is the peak memory of the process, in bytes.
	Peak int64
	// CPU is the CPU time of the process.
	CPU time.Duration
	// Hosts holds the CPU and memory usage of the process that simulates the hosts.
	Hosts *scale
}

type phase struct {
	Name      string
	Wall, CPU time.Duration
}

// measured runs TestScale in a separate process, because memory that was freed earlier would distort the measurements.
func measured(b *testing.B, n int, flags ...string) scale {
	b.Helper()
	flags = append(flags, "-test.run=^TestScale$", fmt.Sprintf("-hosts=%d", n))
	out, err := exec.Command(os.Args[0], flags...).Output()
	s, wrong := parseScale(out)
	if err := errors.Join(err, wrong); err != nil {
		b.Fatalf("%d hosts: %v", n, err)
	}
	return s
}

// TestScale does the work of BenchmarkScale.
func TestScale(t *testing.T) {
	n := *hosts
	measures := n > 0
	if !measures {
		n = 50 // just a smoke test
	}
	f := newManyHosts(t, n)
	if *serve != "" {
		f.serve(t, *serve)
		return
	}

	var others func() *scale
	if measures {
		f.machines = nil // the simulated machines live in a separate process
		others = f.startHostProcess(t, n)
	}

	var s scale
	measure := func(name string, do func() error) {
		t.Helper()
		start := time.Now()
		cpu := cpuTime(t)
		if err := do(); err != nil {
			t.Fatalf("the phase %q failed: %.2000v", name, err)
		}
		s.Phases = append(s.Phases, phase{name, time.Since(start), cpuTime(t) - cpu})
	}

	ask := func(*plan.Plan) error { return nil }
	var session *session
	measure("first plan, with connecting", func() (err error) {
		if session, err = open(t.Context(), f.options()); err != nil {
			return err
		}
		p, err := session.Plan(t.Context())
		if err == nil && p.Counts().Hosts != n {
			err = fmt.Errorf("the plan has something to do on %d of %d hosts", p.Counts().Hosts, n)
		}
		if err == nil {
			p.Warnings() // part of showing a plan
		}
		return err
	})

	if measures && *planOnly {
		session.Close()
		s.Hosts = others()
		s.print(t)
		return
	}

	measure("first apply", func() error { return session.Apply(t.Context(), ask) })
	session.Close()
	measure("plan, nothing to do", func() (err error) {
		if session, err = open(t.Context(), f.options()); err != nil {
			return err
		}
		p, err := session.Plan(t.Context())
		if err == nil && !p.Empty() {
			err = fmt.Errorf("after apply there is still something to do: %+v", p.Counts())
		}
		return err
	})

	measure("apply, nothing to do", func() error { return session.Apply(t.Context(), ask) })
	session.Close()
	f.agents.Wait()
	if !measures {
		return
	}
	s.Hosts = others()
	s.print(t)
}

// print writes the resource usage of this process for its parent to read.
func (s scale) print(t *testing.T) {
	t.Helper()
	s.Peak = memory(t, "VmHWM:")
	s.CPU = cpuTime(t)
	line, err := json.Marshal(s)
	must(t, err)
	fmt.Printf("scale: %s\n", line)
}

// parseScale reads the resource usage that another process printed.
func parseScale(out []byte) (s scale, err error) {
	_, line, found := strings.Cut(string(out), "scale: ")
	if !found {
		return s, fmt.Errorf("no resource usage in the output: %s", out)
	}
	return s, json.NewDecoder(strings.NewReader(line)).Decode(&s)
}

// serve simulates the hosts for another process, which connects to the socket and sends a host name. It returns when
// standard input is closed.
func (m *manyHosts) serve(t *testing.T, socket string) {
	l, err := net.Listen("unix", socket)
	must(t, err)
	m.agents.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			m.agents.Go(func() {
				name := make([]byte, nameSize)
				if _, err := io.ReadFull(c, name); err == nil {
					m.agent(string(bytes.TrimSpace(name)), c)
				}
			})
		}
	})

	fmt.Println("ready")
	_, err = io.Copy(io.Discard, os.Stdin)
	must(t, errors.Join(err, l.Close()))
	m.agents.Wait()
	scale{}.print(t)
}

// nameSize is the size of the space-padded host name that starts each connection.
const nameSize = 64

// startHostProcess starts the process that simulates the hosts. The returned function stops it and returns its resource
// usage.
func (m *manyHosts) startHostProcess(t *testing.T, n int) func() *scale {
	socket := filepath.Join(t.TempDir(), "hosts")
	c := exec.Command(os.Args[0], "-test.run=^TestScale$", fmt.Sprintf("-hosts=%d", n), "-serve="+socket,
		fmt.Sprintf("-pools=%t", *pooled))
	stdin, err := c.StdinPipe()
	must(t, err)
	stdout, err := c.StdoutPipe()
	must(t, err)
	must(t, c.Start())
	out := bufio.NewReader(stdout)
	if line, err := out.ReadString('\n'); line != "ready\n" {
		t.Fatalf("the host process printed %q, %v", line, err)
	}

	m.dial = func(name string) (io.ReadWriteCloser, error) {
		c, err := net.Dial("unix", socket)
		if err == nil {
			_, err = fmt.Fprintf(c, "%-*s", nameSize, name)
		}
		return c, err
	}

	return func() *scale {
		must(t, stdin.Close())
		said, err := io.ReadAll(out)
		must(t, errors.Join(err, c.Wait()))
		s, err := parseScale(said)
		must(t, err)
		return &s
	}
}

// cpuTime returns the CPU time of this process.
func cpuTime(t testing.TB) time.Duration {
	t.Helper()
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		t.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// memory returns a memory figure of this process in bytes, by its name in proc(5).
func memory(t testing.TB, name string) int64 {
	t.Helper()
	b, err := os.ReadFile("/proc/self/status")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(b), name)
	var kib int64
	if _, err := fmt.Sscan(rest, &kib); err != nil {
		t.Fatal(err)
	}
	return kib << 10
}

package machines

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"github.com/kubewright/kubewright/internal/base/lists"
)

const (
	// readyTimeout is how long a machine may take to accept SSH connections. It takes 2 s on an idle computer.
	readyTimeout = 90 * time.Second
	// killTimeout is how long the kernel may take to kill a machine's processes.
	killTimeout = 30 * time.Second
)

// forEachMachine calls do for all machines concurrently and returns their joined errors.
func forEachMachine(ctx context.Context, machines []machine, do func(context.Context, machine) error) error {
	var all sync.WaitGroup
	failures := make([]error, len(machines))
	for i, m := range machines {
		all.Go(func() {
			if err := do(ctx, m); err != nil {
				failures[i] = fmt.Errorf("machine %s: %w", m.Name, err)
			}
		})
	}
	all.Wait()
	return errors.Join(failures...)
}

// start starts the machines that are not running and waits until all are ready.
func (s *Set) start(ctx context.Context, st state, machines []machine) error {
	if err := s.connectNetwork(st); err != nil {
		return err
	}

	return forEachMachine(ctx, machines, func(ctx context.Context, m machine) error {
		began := time.Now()
		g, err := s.cgroup(m.Name)
		if err != nil {
			return err
		}
		running, err := g.populated()
		if err != nil {
			return err
		}

		if !running {
			s.config.Progress(m.Name, "starting")
			if err := s.powerOn(ctx, m, g); err != nil {
				return err
			}
		} else if err := s.refresh(m, g); err != nil {
			return err
		}

		if slices.Contains(cutFrom(st.Cuts, m.Name), allPeers) {
			s.config.Progress(m.Name, "running, but cut off from the network (use \"machines heal\" to reconnect it)")
			return nil
		}
		if err := s.waitReady(ctx, m, g); err != nil {
			return err
		}

		if !running {
			s.config.Progress(m.Name, fmt.Sprintf("reachable at %s after %.1f s", st.addresses(m.Index)[0],
				time.Since(began).Seconds()))
		}
		return nil
	})
}

// refresh sets the limits of a running machine, and reconnects it in case a Kill was interrupted.
func (s *Set) refresh(m machine, g cgroup) error {
	if err := g.limit(m.CPUs, m.Memory); err != nil {
		return err
	}
	return s.setPorts(netlink.LinkSetUp, []machine{m})
}

// powerOn prepares the cgroup g of a stopped machine, creates its disk if it has none, and starts its supervisor
// process. It does not wait for the boot.
func (s *Set) powerOn(ctx context.Context, m machine, g cgroup) error {
	// Remove the cgroups of an earlier boot that shut itself down.
	if err := g.removeBelow(ctx); err != nil {
		return err
	}
	if err := g.sub(supervisor).create(); err != nil {
		return err
	}

	// Set the limits on the parent of the machine's own cgroup, because with cgroup v1, root in the machine can change
	// the limits of its own cgroup.
	if err := g.limit(m.CPUs, m.Memory); err != nil {
		return err
	}
	if _, err := os.Stat(s.rootfsPath(m.RootFS)); err != nil {
		return fmt.Errorf(
			"its root file system is no longer in the cache, and its disk is unusable without it: %w; reinstall "+
				"the machine: kubewright machines reset %s --set %s", err, m.Name, s.config.Name)
	}

	if _, err := os.Stat(s.diskFile(m.Name)); errors.Is(err, os.ErrNotExist) {
		if err := s.newDisk(ctx, m); err != nil {
			return err
		}
	}
	return s.startSupervisor(m, g)
}

// waitReady waits until root can log in over SSH.
func (s *Set) waitReady(ctx context.Context, m machine, g cgroup) error {
	ctx, cancel := context.WithTimeoutCause(ctx, readyTimeout, fmt.Errorf("timed out after %s", readyTimeout))
	defer cancel()
	s.forget(m.Name) // a cached connection may be from an earlier boot
	return Wait(ctx, "the machine to accept SSH connections", func(ctx context.Context) error {
		running, err := g.populated()
		if err != nil {
			return Fatal(err)
		}
		if !running {
			return Fatal(fmt.Errorf("the machine stopped; last console output:\n%s", s.consoleTail(m.Name)))
		}
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		_, err = s.client(ctx, m.Name)
		return err
	})
}

func (s *Set) consoleTail(name string) string {
	content, err := os.ReadFile(s.consoleFile(name))
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(content)), "\n")
	return strings.Join(lines[max(0, len(lines)-15):], "\n")
}

// withMachines locks the set and calls do with the named machines, or with all machines if names is empty.
func (s *Set) withMachines(ctx context.Context, names []string, do func(state, []machine) error) error {
	if _, err := s.load(); err != nil {
		return err // check that the set exists first, because locking creates its directory
	}
	release, err := s.lock(ctx)
	if err != nil {
		return err
	}
	defer release()

	st, err := s.load()
	if err != nil {
		return err
	}
	picked, err := s.pick(names)
	if err != nil {
		return err
	}
	return do(st, picked)
}

// Start powers on the named machines, or all if none are named, and returns when they accept SSH connections.
func (s *Set) Start(ctx context.Context, names ...string) error {
	if err := s.checkRequirements(); err != nil {
		return err
	}
	s.prepareKernel()
	return s.withMachines(ctx, names, func(st state, picked []machine) error { return s.start(ctx, st, picked) })
}

// Stop shuts down the named machines gracefully, or all if none are named. A machine that is still running after the
// given timeout is powered off.
func (s *Set) Stop(ctx context.Context, patience time.Duration, names ...string) error {
	return s.withMachines(ctx, names, func(_ state, picked []machine) error { return s.stop(ctx, patience, picked) })
}

// stop shuts down machines gracefully, and powers off those that still run after the timeout.
func (s *Set) stop(ctx context.Context, timeout time.Duration, picked []machine) error {
	return forEachMachine(ctx, picked, func(ctx context.Context, m machine) error {
		g, err := s.cgroup(m.Name)
		if err != nil {
			return err
		}
		if running, err := g.populated(); err != nil || !running {
			return errors.Join(err, s.clear(ctx, g)) // there is nothing to shut down, so only remove the cgroups
		}

		s.config.Progress(m.Name, "shutting down")
		const powerOff = syscall.Signal(34 + 4) // SIGRTMIN+4, systemd(1)
		pid, err := g.initPID()
		if err == nil {
			err = syscall.Kill(pid, powerOff)
		}
		if err == nil {
			waitCtx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("timed out after %s", timeout))
			err = g.waitEmpty(waitCtx)
			cancel()
		}

		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil {
			s.config.Progress(m.Name, fmt.Sprintf("shutdown failed, powering off: %v", err))
		}
		// After a successful shutdown, this only cleans up.
		return s.powerOff(ctx, m, g)
	})
}

// Kill cuts the power of the named machines, or all if none are named, without warning their processes or peers. Unlike
// in a real power failure, unsynced writes are not lost, because they are in the container host's page cache.
func (s *Set) Kill(ctx context.Context, names ...string) error {
	return s.withMachines(ctx, names, func(_ state, picked []machine) error {
		// The kernel outlives the machines, and would tell their peers that the connections are closed.
		if err := s.setPorts(netlink.LinkSetDown, picked); err != nil {
			return err
		}
		return s.kill(ctx, picked)
	})
}

func (s *Set) kill(ctx context.Context, picked []machine) error {
	return forEachMachine(ctx, picked, func(ctx context.Context, m machine) error {
		g, err := s.cgroup(m.Name)
		if err != nil {
			return err
		}
		return s.powerOff(ctx, m, g)
	})
}

func (s *Set) powerOff(ctx context.Context, m machine, g cgroup) error {
	ctx, cancel := context.WithTimeoutCause(ctx, killTimeout, fmt.Errorf("timed out after %s", killTimeout))
	defer cancel()
	s.forget(m.Name)
	if err := g.kill(ctx); err != nil {
		return err
	}
	if err := s.clear(ctx, g); err != nil {
		return err
	}
	s.config.Progress(m.Name, "off")
	return nil
}

// clear removes the cgroups of a machine that has no processes left.
func (s *Set) clear(ctx context.Context, g cgroup) error {
	ctx, cancel := context.WithTimeoutCause(ctx, killTimeout, fmt.Errorf("timed out after %s", killTimeout))
	defer cancel()
	return g.remove(ctx)
}

// Restart shuts down and starts the named machines, or all if none are named.
func (s *Set) Restart(ctx context.Context, patience time.Duration, names ...string) error {
	return s.withMachines(ctx, names, func(st state, picked []machine) error {
		if err := s.stop(ctx, patience, picked); err != nil {
			return err
		}
		return s.start(ctx, st, picked)
	})
}

// Reset reinstalls the named machines, or all if none are named. It powers them off, discards their disks, network
// partitions and bandwidth limits, and starts them again. They keep their names, addresses, hardware and SSH host keys,
// and get a new machine ID.
func (s *Set) Reset(ctx context.Context, names ...string) error {
	if err := s.checkRequirements(); err != nil {
		return err
	}

	return s.withMachines(ctx, names, func(st state, picked []machine) error {
		for i, m := range picked {
			const defaultMirror = ""
			rootfs, err := s.ensureRootFS(ctx, codeName(m.Debian), defaultMirror)
			if err != nil {
				return err
			}
			picked[i].RootFS = rootfs
		}

		if err := s.kill(ctx, picked); err != nil {
			return err
		}

		for i, m := range picked {
			if err := os.Remove(s.diskFile(m.Name)); err != nil && !errors.Is(err, os.ErrNotExist) {
				return err
			}
			st.Cuts = withoutMachine(st.Cuts, m.Name)
			picked[i].LinkRate = 0
			if err := writeJSON(s.machineFile(m.Name, "machine.json"), picked[i]); err != nil {
				return err
			}
		}

		if err := s.save(st); err != nil {
			return err
		}
		return s.start(ctx, st, picked)
	})
}

// Down removes the named machines and their disks, or all if none are named. Removing the last machine removes the
// whole set. Down also cleans up after killed processes.
func (s *Set) Down(ctx context.Context, names ...string) error {
	dropDeadProbes()
	if err := s.checkDir(); errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}

	release, err := s.lock(ctx)
	if err != nil {
		return err
	}
	defer release()

	st, err := s.load()
	if errors.As(err, &noSetError{}) {
		return s.removeDir() // "up" was killed before it created anything else
	}
	if err != nil {
		return err
	}

	picked, err := s.pick(names)
	if err != nil {
		return err
	}
	if err := s.kill(ctx, picked); err != nil {
		return err
	}

	for _, m := range picked {
		st.Cuts = withoutMachine(st.Cuts, m.Name)
	}
	if err := s.save(st); err != nil {
		return err
	}

	for _, m := range picked {
		if err := os.RemoveAll(s.machineDir(m.Name)); err != nil {
			return err
		}
	}

	remaining, err := s.machines()
	if err != nil {
		return err
	}
	if len(remaining) > 0 {
		if err := s.writeSSHFiles(st.network); err != nil {
			return err
		}
		return s.reapplyTraffic(st)
	}
	// That was the last machine, so remove the set itself.
	if err := s.disconnectNetwork(st.Subnet); err != nil {
		return err
	}
	return s.removeDir()
}

// Cut partitions a machine from the whole network or, if others are given, only from those machines. The link stays up,
// so the machine sees only that its packets get no replies.
func (s *Set) Cut(ctx context.Context, name string, others ...string) error {
	if err := probeBridgeRules(); err != nil {
		return fmt.Errorf("this computer cannot cut machines off: %w", err)
	}
	return s.editCuts(ctx, name, others, func(cuts [][2]string, pairs [][2]string) [][2]string {
		return lists.AppendNew(cuts, pairs...)
	})
}

// Heal removes the simulated network partitions of a machine: all of them or, if other machines are given, only the
// partitions from those machines.
func (s *Set) Heal(ctx context.Context, name string, others ...string) error {
	return s.editCuts(ctx, name, others, func(cuts [][2]string, pairs [][2]string) [][2]string {
		if len(others) == 0 {
			return withoutMachine(cuts, name)
		}
		return slices.DeleteFunc(cuts, func(c [2]string) bool { return slices.Contains(pairs, c) })
	})
}

// editCuts replaces the set's network partitions with the result of edit, and applies them. edit receives the current
// partitions, and the pairs of the named machine with each of the others, or with all peers if others is empty.
func (s *Set) editCuts(ctx context.Context, name string, others []string,
	edit func(cuts, pairs [][2]string) [][2]string) error {
	if slices.Contains(others, name) {
		return invalid("machine %s cannot be cut off from itself", name)
	}

	return s.withMachines(ctx, append([]string{name}, others...), func(st state, _ []machine) error {
		pairs := [][2]string{pair(name, allPeers)}
		if len(others) > 0 {
			pairs = nil
			for _, o := range others {
				pairs = append(pairs, pair(name, o))
			}
		}
		st.Cuts = edit(st.Cuts, pairs)
		if err := s.save(st); err != nil {
			return err
		}
		return s.reapplyTraffic(st)
	})
}

// Limit sets the bandwidth of machines' links, in bits per second in each direction. The rate must be at least 64
// kbit/s, or 0 to remove the limit.
func (s *Set) Limit(ctx context.Context, rate int64, names ...string) error {
	if rate != 0 && rate < 64_000 {
		return invalid("invalid link rate of %d bits per second: expected at least 64,000, or 0 for no limit", rate)
	}

	return s.withMachines(ctx, names, func(_ state, picked []machine) error {
		ctx, cancel := context.WithTimeoutCause(ctx, readyTimeout, fmt.Errorf("timed out after %s", readyTimeout))
		defer cancel()
		return forEachMachine(ctx, picked, func(ctx context.Context, m machine) error {
			m.LinkRate = rate
			if err := writeJSON(s.machineFile(m.Name, "machine.json"), m); err != nil {
				return err
			}
			return s.applyLinkRate(ctx, m)
		})
	})
}

// applyLinkRate limits the link of a running machine to its LinkRate. It waits for a machine that is booting.
func (s *Set) applyLinkRate(ctx context.Context, m machine) error {
	g, err := s.cgroup(m.Name)
	if err != nil {
		return err
	}
	if running, err := g.populated(); err != nil || !running {
		return err // the machine is off; the limit applies from its next start
	}

	var pid int
	err = Wait(ctx, "the machine to boot", func(context.Context) (err error) {
		pid, err = g.initPID()
		return err
	})
	if err != nil {
		return err
	}

	setNamespace, err := netns.GetFromPath(s.netnsPath())
	if err != nil {
		return fmt.Errorf("opening the set's network namespace: %w", err)
	}
	defer setNamespace.Close()

	machineNamespace, err := netns.GetFromPath(filepath.Join("/proc", fmt.Sprint(pid), "ns/net"))
	if err != nil {
		return err
	}
	defer machineNamespace.Close()
	return s.setBandwidth(m, setNamespace, machineNamespace)
}

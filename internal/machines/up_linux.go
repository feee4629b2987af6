package machines

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
)

// Up creates the missing machines, starts the stopped ones, and returns when all of them accept SSH connections.
// Existing machines keep their settings unless SetCPUs or SetMemory is set; such changes apply to running machines
// immediately.
func (s *Set) Up(ctx context.Context, o UpOptions) error {
	if err := o.check(); err != nil {
		return err
	}
	if err := s.checkRequirements(); err != nil {
		return err
	}

	s.prepareKernel()
	release, err := s.lock(ctx)
	if err != nil {
		return err
	}
	defer release()

	rootfs, err := s.ensureRootFS(ctx, codeName(o.Debian), o.DebianMirror)
	if err != nil {
		return err
	}

	st, err := s.claimSubnet(ctx, o.IPFamily)
	if err != nil {
		return err
	}
	if family := cmp.Or(st.Family, IPv4); o.IPFamily != "" && o.IPFamily != family {
		return invalid("cannot change the IP family of set %s from %s to %s; use another set (--set), or remove this "+
			"one first: kubewright machines down --all --set %[1]s", s.config.Name, family, o.IPFamily)
	}
	if err := ensureKey(s.IdentityFile(), "machines-"+s.config.Name); err != nil {
		return err
	}

	wanted, err := s.saveSpecs(o.machineNames(), o, rootfs)
	if err != nil {
		return err
	}
	if err := s.writeSSHFiles(st.network); err != nil {
		return err
	}
	return s.start(ctx, st, wanted)
}

// check returns an error for the first invalid option.
func (o UpOptions) check() error {
	if o.Count < 1 || o.Count > maxMachines {
		return invalid("invalid number of machines %d: expected 1 to %d per set", o.Count, maxMachines)
	}
	longestName := o.machineNames()[o.Count-1] // the names differ only in their numbers
	if err := checkName("machine", longestName); err != nil {
		return err
	}
	if codeName(o.Debian) == "" {
		return invalid("unsupported Debian version %d: expected 12 or 13", o.Debian)
	}

	if o.Disk < 1<<30 {
		return invalid("invalid disk size of %d bytes: expected at least 1 GiB", o.Disk)
	}
	if o.CPUs != 0 && (o.CPUs < 0.01 || o.CPUs > 1e6) {
		return invalid("invalid limit of %g CPUs: expected at least 0.01, or 0 for no limit", o.CPUs)
	}
	if o.Memory != 0 && o.Memory < 64<<20 {
		return invalid("invalid memory limit of %d bytes: expected at least 64 MiB, or 0 for no limit", o.Memory)
	}

	if err := checkIPFamily(o.IPFamily); err != nil {
		return err
	}
	return checkMirror(o.DebianMirror)
}

// machineNames returns the names of the requested machines, which are numbered from 1.
func (o UpOptions) machineNames() []string {
	var names []string
	for i := range o.Count {
		names = append(names, fmt.Sprintf("%s%d", o.NamePrefix, i+1))
	}
	return names
}

// saveSpecs stores the specification of each named machine and returns the specifications. A new machine gets the
// options and the root file system rootfs; an existing one changes only the limits that were set explicitly.
func (s *Set) saveSpecs(names []string, o UpOptions, rootfs string) ([]machine, error) {
	all, err := s.machines()
	if err != nil {
		return nil, err
	}

	var wanted []machine
	for _, name := range names {
		var m machine
		if i := slices.IndexFunc(all, func(other machine) bool { return other.Name == name }); i >= 0 {
			m = o.withNewLimits(all[i])
		} else {
			m = machine{Name: name, Index: freeIndex(all), Hardware: o.Hardware, Debian: o.Debian, RootFS: rootfs}
			if err := s.prepareNewMachine(m); err != nil {
				return nil, err
			}
			all = append(all, m)
		}

		// Write machine.json last, because it marks the machine as existing.
		if err := writeJSON(s.machineFile(name, "machine.json"), m); err != nil {
			return nil, err
		}
		wanted = append(wanted, m)
	}
	return wanted, nil
}

// withNewLimits returns an existing machine with the CPU and memory limits that the options set explicitly.
func (o UpOptions) withNewLimits(m machine) machine {
	if o.SetCPUs {
		m.CPUs = o.CPUs
	}
	if o.SetMemory {
		m.Memory = o.Memory
	}
	return m
}

// freeIndex returns the lowest index that no machine has.
func freeIndex(machines []machine) int {
	index := 0
	for slices.ContainsFunc(machines, func(m machine) bool { return m.Index == index }) {
		index++
	}
	return index
}

// prepareNewMachine creates a machine's directory and host key. It fails if the set has no address for the machine.
func (s *Set) prepareNewMachine(m machine) error {
	if m.Index >= maxMachines {
		return fmt.Errorf("set %s has no free address for machine %s; remove some machines or use another set (--set)",
			s.config.Name, m.Name)
	}

	// Discard any files that a killed run left under this machine name.
	if err := errors.Join(os.RemoveAll(s.machineDir(m.Name)), os.MkdirAll(s.machineDir(m.Name), 0o700)); err != nil {
		return err
	}
	return ensureKey(s.machineFile(m.Name, hostKeyFile), "root@"+m.Name)
}

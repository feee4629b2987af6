package gather

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/reboot"
)

// reboot returns the facts about reboots. It needs the host's kernel, package manager and virtualization.
func (g *gatherer) reboot(f facts.Host) facts.Reboot {
	r := facts.Reboot{Needed: g.needsReboot(f), UnderWay: reboot.UnderWay(g.env)}
	if request := new(facts.RebootRequest); g.decodeRecord(facts.RebootRequestFile, request) {
		r.Request = request
	}
	g.decodeRecord(facts.RebootCommandFile, &r.Command)
	return r
}

// needsReboot reports whether OS updates wait for a reboot.
func (g *gatherer) needsReboot(f facts.Host) bool {
	switch {
	case g.exists("/run/reboot-required"), g.exists("/run/reboot-needed"): // written by Debian's packages and zypper
		return true
	case f.Container: // the kernel and its boot time are not the host's own
		return false
	}
	files, _ := g.env.Files.List("/boot") // some hosts boot from the network
	newer := func(file string) bool {
		release, isKernel := strings.CutPrefix(file, "vmlinuz-")
		return isKernel && newerKernel(release, f.Kernel)
	}
	return slices.ContainsFunc(files, newer) || (f.Packages == "dnf" && g.corePackagesChanged())
}

// corePackagesChanged makes the check of "dnf needs-restarting -r", which is too slow for every plan and is often not
// installed: it reports whether a core package was installed since the boot.
func (g *gatherer) corePackagesChanged() bool {
	// The exit code only counts the packages that are not installed.
	out, err := g.env.Exec.Run(g.ctx, resource.Command{Name: "rpm", Args: []string{"--query", "--queryformat",
		`%{INSTALLTIME}\n`, "kernel", "kernel-core", "kernel-rt", "glibc", "linux-firmware", "systemd", "dbus",
		"dbus-broker", "dbus-daemon", "microcode_ctl"}})
	return err == nil && installedSinceBoot(out.Stdout, g.text("/proc/stat"))
}

// installedSinceBoot reports whether one of the lines of Unix times is later than the boot time in /proc/stat.
func installedSinceBoot(installed, stat string) bool {
	_, rest, _ := strings.Cut(stat, "\nbtime ")
	first, _, _ := strings.Cut(rest, "\n")
	booted, err := strconv.ParseInt(first, 10, 64)
	return err == nil && slices.ContainsFunc(strings.Fields(installed), func(field string) bool {
		at, err := strconv.ParseInt(field, 10, 64)
		return err == nil && at > booted
	})
}

// newerKernel reports whether a kernel release is a later version of the running kernel's flavor.
func newerKernel(release, running string) bool {
	version, flavor := parseKernel(release)
	runningVersion, runningFlavor := parseKernel(running)
	return flavor == runningFlavor && slices.Compare(version, runningVersion) > 0
}

var (
	kernelVersion = regexp.MustCompile(`^\d+([.-]\d+)*`)
	kernelWords   = regexp.MustCompile(`[A-Za-z]+`)
)

// parseKernel splits a release such as "6.1.0-18-cloud-amd64" into its leading numbers and its words.
func parseKernel(release string) (version []int, flavor string) {
	for field := range strings.FieldsFuncSeq(kernelVersion.FindString(release), func(r rune) bool { return r < '0' }) {
		n, _ := strconv.Atoi(field) // a number that is out of range becomes the largest int
		version = append(version, n)
	}
	return version, strings.Join(kernelWords.FindAllString(release, -1), " ")
}

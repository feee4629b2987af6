package machines

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/base/lists"
)

// requiredTools lists the binaries needed to create machines, with the Debian packages that provide them.
var requiredTools = []struct{ program, debianPackage string }{
	{"systemd-nspawn", "systemd-container"},
	{"mmdebstrap", "mmdebstrap"},
	{"nft", "nftables"},
	{"mkfs.ext4", "e2fsprogs"},
	{"mount", "mount"},
	{"unshare", "util-linux"},
	{"nsenter", "util-linux"},
	{"ssh", "openssh-client"},
}

// sharedModules lists kernel modules that clusters need and that are not autoloaded on first use. Machines cannot load
// them, because they share the container host's kernel. A module that is built in or unavailable is skipped silently.
var sharedModules = []string{"br_netfilter", "nf_conntrack", "ip_vs", "ip_vs_rr", "ip_vs_wrr", "ip_vs_sh"}

// feature is something that this computer must provide, with a test for it.
type feature struct {
	what  string
	probe func() error
}

// checkRequirements returns one error that lists all missing requirements of this computer and how to meet them. It
// also tests the given further features.
func (s *Set) checkRequirements(further ...feature) error {
	var missing []string
	var packages []string
	for _, t := range requiredTools {
		if _, err := exec.LookPath(t.program); err != nil {
			missing = append(missing, "command "+t.program)
			packages = lists.AppendNew(packages, t.debianPackage)
		}
	}

	if len(packages) > 0 {
		missing = append(missing, "  on Debian or Ubuntu: apt-get install --no-install-recommends "+strings.Join(packages, " "))
	}
	features := []feature{
		{"cgroups", probeCgroups},
		{"overlay file systems", probeFileSystem("overlay")},
		{"ext4 file systems", probeFileSystem("ext4")},
		{"loop devices", probeLoop},
		{"network namespaces and bridges", probeNetwork},
		{"disk space", s.probeDiskSpace},
	}

	for _, p := range append(features, further...) {
		if err := p.probe(); err != nil {
			missing = append(missing, fmt.Sprintf("%s: %v", p.what, err))
		}
	}

	if len(missing) > 0 {
		return fmt.Errorf("local machines cannot run on this computer; missing requirements:\n  %s", strings.Join(missing, "\n  "))
	}
	return nil
}

// probeCgroups tests the cgroup features that machines need on a temporary cgroup.
func probeCgroups() error {
	trees, err := cgroupHierarchies()
	if err != nil {
		return err
	}

	dropDeadProbes()
	g := cgroup{trees, probeGroup + strconv.Itoa(os.Getpid())}
	if err := os.Mkdir(g.v2(), 0o755); err != nil {
		return fmt.Errorf("creating a cgroup: %w (is this an unprivileged container?)", err)
	}
	defer func() { _ = os.Remove(g.v2()) }()

	if _, err := os.Stat(filepath.Join(g.v2(), "cgroup.kill")); err != nil {
		return errors.New("cgroup.kill is not supported; Linux 5.14 or later is required")
	}
	if err := attachGuard(g.v2()); err != nil {
		return fmt.Errorf(
			"%w (requires the kernel options CONFIG_BPF_SYSCALL and CONFIG_CGROUP_BPF, and the capabilities SYS_ADMIN and BPF)", err)
	}

	for _, need := range []string{"cpu", "memory", "pids"} {
		if !slices.ContainsFunc(trees, func(h hierarchy) bool { return slices.Contains(h.controllers, need) }) {
			return fmt.Errorf("controller %s is not mounted", need)
		}
	}
	return nil
}

const probeGroup = "kubewright-probe-"

// dropDeadProbes removes the temporary cgroups of processes that were killed during probeCgroups.
func dropDeadProbes() {
	trees, err := cgroupHierarchies()
	if err != nil {
		return // callers that need cgroups report this error
	}
	groups, _ := filepath.Glob(filepath.Join(trees[0].mount, probeGroup+"*"))
	for _, g := range groups {
		if _, err := os.Stat("/proc/" + strings.TrimPrefix(filepath.Base(g), probeGroup)); errors.Is(err,
			os.ErrNotExist) {
			_ = os.Remove(g)
		}
	}
}

func probeFileSystem(name string) func() error {
	return func() error {
		loadModules(name)
		known, err := os.ReadFile("/proc/filesystems")
		if err != nil {
			return err
		}
		if !slices.Contains(strings.Fields(string(known)), name) {
			return fmt.Errorf("not supported by the kernel; load the module: modprobe %s", name)
		}
		return nil
	}
}

func probeLoop() error {
	loadModules("loop")
	if _, err := os.Stat("/dev/loop-control"); err != nil {
		return fmt.Errorf("%w; load the module: modprobe loop", err)
	}
	return nil
}

// probeNetwork tests that the kernel can create a network namespace, a bridge and a veth pair. They disappear with the
// thread.
func probeNetwork() error {
	return onThread(func() error {
		ns, err := netns.New()
		if err != nil {
			return fmt.Errorf("creating a network namespace: %w", err)
		}
		defer ns.Close()
		if err := netlink.LinkAdd(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "probe"}}); err != nil {
			return fmt.Errorf("creating a bridge: %w; load the module: modprobe bridge", err)
		}
		if err := netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "a"}, PeerName: "b"}); err != nil {
			return fmt.Errorf("creating a veth pair: %w; load the module: modprobe veth", err)
		}
		return nil
	})
}

// probeBridgeRules tests the rules that simulate network partitions.
func probeBridgeRules() error {
	rules := trafficRules([][2]string{{allPeers, "a"}}, map[string]string{"a": "a"})
	return probeRules(rules, "the kernel options CONFIG_NF_TABLES_BRIDGE and CONFIG_NFT_BRIDGE_META, which WSL2 lacks")
}

// probeRules loads an nftables ruleset in a temporary network namespace. needs describes what the ruleset requires.
func probeRules(rules, needs string) error {
	for _, tool := range []string{"nft", "unshare"} {
		if _, err := exec.LookPath(tool); err != nil {
			return nil // checkRequirements already reports the missing command
		}
	}
	nft := exec.Command("unshare", "--net", "nft", "-f", "-")
	nft.Stdin = strings.NewReader(rules)
	if out, err := nft.CombinedOutput(); err != nil {
		return fmt.Errorf("it needs %s; loading a test ruleset failed: %w: %s", needs, err,
			strings.TrimSpace(string(out)))
	}
	return nil
}

// probeDiskSpace checks that there is room for the root file system and the first writes of a few machines.
func (s *Set) probeDiskSpace() error {
	const need = 2 << 30
	for _, dir := range []string{s.config.StateDir, s.config.CacheDir} {
		free, err := freeSpace(dir)
		if err != nil {
			return err
		}
		if free < need {
			return fmt.Errorf("only %d MiB are free for %s, but %d MiB are needed; "+
				"free up disk space, or mount a larger disk there", free>>20, dir, need>>20)
		}
	}
	return nil
}

// loadModules tries to load kernel modules, if the kernel supports modules. Failures surface when the features are
// used.
func loadModules(names ...string) {
	if _, err := os.Stat("/proc/modules"); err == nil {
		_ = exec.Command("modprobe", append([]string{"--quiet", "--all"}, names...)...).Run()
	}
}

// prepareKernel makes, and reports, the two changes to the container host that machines cannot make themselves. It
// loads kernel modules, and it raises the limit on inotify instances, which the root users of all machines share.
func (s *Set) prepareKernel() {
	s.loadShared()
	const minInstances = 8192
	const file = "/proc/sys/fs/inotify/max_user_instances"
	content, err := os.ReadFile(file)
	if err != nil {
		return
	}

	current, err := strconv.Atoi(strings.TrimSpace(string(content)))
	if err != nil || current >= minInstances {
		return
	}

	if err := os.WriteFile(file, fmt.Appendf(nil, "%d", minInstances), 0o644); err != nil {
		s.config.Progress("", fmt.Sprintf(
			"cannot raise this computer's fs.inotify.max_user_instances from %d (%v); with many machines, "+
				"services may fail to start", current, err))
		return
	}
	s.config.Progress("", fmt.Sprintf(
		"raised this computer's fs.inotify.max_user_instances from %d to %d until the next reboot, "+
			"because all machines share that limit", current, minInstances))
}

// loadShared loads the kernel modules that machines need but cannot load themselves, and tells the user which are new.
// Loading br_netfilter would send other programs' bridged packets through this computer's firewall, so loadShared then
// turns off the bridge-nf-call sysctls. Machines are not affected, because each network namespace has its own.
func (s *Set) loadShared() {
	isLoaded := func(module string) bool { _, err := os.Stat("/sys/module/" + module); return err == nil }
	alreadyLoaded := slices.DeleteFunc(slices.Clone(sharedModules), func(m string) bool { return !isLoaded(m) })
	loadModules(sharedModules...)
	newlyLoaded := lists.Filter(sharedModules, func(m string) bool {
		return isLoaded(m) && !slices.Contains(alreadyLoaded, m)
	})
	if len(newlyLoaded) == 0 {
		return
	}
	s.config.Progress("", "loaded kernel modules on this computer until the next reboot: "+strings.Join(newlyLoaded,
		", "))

	if slices.Contains(newlyLoaded, "br_netfilter") {
		for _, family := range []string{"iptables", "ip6tables", "arptables"} {
			file := "/proc/sys/net/bridge/bridge-nf-call-" + family
			if err := os.WriteFile(file, []byte("0"), 0o644); err != nil {
				s.config.Progress("", fmt.Sprintf("cannot stop this computer's bridged traffic from passing its firewall: %v",
					err))
			}
		}
	}
}

// freeSpace returns the available bytes on the file system that contains, or would contain, a path.
func freeSpace(path string) (int64, error) {
	for {
		var st unix.Statfs_t
		err := unix.Statfs(path, &st)
		if err == nil {
			return int64(st.Bavail) * st.Bsize, nil
		}
		if !errors.Is(err, unix.ENOENT) || path == "/" {
			return 0, err
		}
		path = filepath.Dir(path)
	}
}

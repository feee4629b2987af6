package gather

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/records"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// clocks lists the unit names of time synchronisation services across distributions.
var clocks = []string{"chrony.service", "chronyd.service", "systemd-timesyncd.service", "ntp.service", "ntpd.service",
	"ntpsec.service", "openntpd.service", "kubewright-chrony.service"}

// resolver is the unit that provides a DNS stub resolver on loopback.
const resolver = "systemd-resolved.service"

// Facts collects the facts of the host on which this process runs. It continues after an error, and returns the facts
// that it could collect together with all errors.
func Facts(ctx context.Context, env *resource.Env) (facts.Host, error) {
	g := gatherer{ctx: ctx, env: env}
	f := facts.Host{Arch: runtime.GOARCH, CPUs: runtime.NumCPU(), Free: map[string]uint64{}}
	var err error
	g.records, err = records.ReadAll(env)
	g.recordError(err)
	f.Records = g.records.States
	f.Identity = g.identity()
	f.Inventory = g.inventory()
	f.BootID, err = resource.BootID(env)
	g.recordError(err)
	f.Hostname, err = env.Kernel.Hostname()
	g.recordError(err)
	f.OS = parseOS(g.text("/etc/os-release"))
	if f.OS.ID == "" {
		f.OS = parseOS(g.text("/usr/lib/os-release")) // the fallback that os-release(5) specifies
	}

	f.Kernel = g.text("/proc/sys/kernel/osrelease")
	f.Memory = memory(g.text("/proc/meminfo"))
	f.Cgroup = g.cgroup()
	f.NoMemoryCgroup = g.lacksMemoryCgroup(f.Cgroup)
	g.systemd(&f)
	capabilities := boundingSet(g.text("/proc/1/status"))
	f.RaisePriority = capabilities&(1<<unix.CAP_SYS_RESOURCE) != 0
	f.SetClock = capabilities&(1<<unix.CAP_SYS_TIME) != 0

	// Like an active runtime, static Pod manifests show that the host already runs containers.
	if staticPods, err := env.Files.List(manifests); err == nil && len(staticPods) > 0 {
		f.Carries = append(f.Carries, manifests)
	}
	if f.Identity.Cluster == "" { // this scans every open file, and cluster nodes have many
		f.Listeners = g.listeners()
	}
	f.Registry = g.registry()
	f.Kubernetes = g.kubernetes()
	if f.Kubernetes.Runtime == "docker" {
		f.Kubernetes.RuntimeRoot = f.Docker.Root
	}

	f.Mounts = g.mounts(f)
	f.EndpointServices = g.endpointServices()
	f.InheritedProxy = g.inheritedProxy(f)
	f.Signer = g.signer()
	f.DNSCache = g.dnsCache(f.Kubernetes)
	f.NameServers = g.nameServers()
	f.DNS = g.dns(f.Resolver)
	f.WritesHosts, f.HostsTemplate = g.writesHosts(f.OS)
	_, err = env.Files.Stat("/lib/modules/" + f.Kernel)
	hasModuleFiles := err == nil
	f.LoadModules = capabilities&(1<<unix.CAP_SYS_MODULE) != 0 && hasModuleFiles
	if f.LoadModules {
		f.MissingModules = g.missingModules()
	}

	wireGuard, err := env.Kernel.Module(facts.WireGuardModule)
	f.WireGuard = err == nil && wireGuard != resource.ModuleMissing
	f.FIPS = g.text("/proc/sys/crypto/fips_enabled") == "1"
	f.KernelConfig = g.kernelConfig(f.Firewall)
	f.SELinux = g.selinux()
	if f.SELinux != "" {
		f.SELinuxAtBoot = g.selinuxAtBoot()
		f.ContainerPolicy = g.containerPolicy()
	}

	// Detect AppArmor in the same way as containerd's pkg/apparmor.
	f.AppArmor = g.text("/sys/module/apparmor/parameters/enabled") == "Y"
	g.programs(&f)
	g.compatibility(&f)
	g.network(&f)
	f.Reboot = g.reboot(f)
	g.decodeRecord(facts.ProofsFile, &f.Proofs)

	for _, dir := range []string{"/", "/var/lib"} {
		f.Free[dir], err = env.Files.Free(dir)
		g.recordError(err)
	}

	for _, dir := range append(facts.ProgramDirs(), cmp.Or(f.Kubernetes.KubeletRoot, facts.VolumesDir)) {
		// An ExecUnit makes a directory on a noexec file system executable. The directory is still listed then.
		if env.Measure.NoExec(dir) || g.exists(facts.UnitDir+"/"+facts.ExecUnit(dir)) {
			f.NoExec = append(f.NoExec, dir)
		}
	}
	f.Clock = env.Kernel.Now() // read last, which makes the clock offset most accurate
	return f, errors.Join(g.failed...)
}

// gatherer collects the facts of a host, and the errors that occur along the way.
type gatherer struct {
	ctx     context.Context
	env     *resource.Env
	records records.Found
	failed  []error
}

func (g *gatherer) recordError(err error) {
	if err != nil {
		g.failed = append(g.failed, err)
	}
}

// text returns a file's content with surrounding white space trimmed, or "" if the file does not exist.
func (g *gatherer) text(path string) string { return strings.TrimSpace(string(g.content(path))) }

func (g *gatherer) exists(path string) bool {
	_, err := g.env.Files.Stat(path)
	return err == nil
}

// decodeRecord decodes one of records.All into v, and reports whether it is intact. Otherwise v is unchanged, and
// facts.Host.Records tells a damaged record from an absent one.
func (g *gatherer) decodeRecord(path string, v any) bool {
	return json.Unmarshal(g.records.Contents[path], v) == nil
}

func (g *gatherer) identity() facts.Identity {
	var i facts.Identity
	g.decodeRecord(files.IdentityPath, &i)
	i.Machine = machineName(g.text("/etc/machine-id"))
	return i
}

// machineName derives an application-specific ID from the machine ID, like sd_id128_get_machine_app_specific(3),
// because the machine ID itself is confidential.
func machineName(id string) string {
	if id == "" {
		return ""
	}
	h := hmac.New(sha256.New, []byte(id))
	h.Write([]byte("kubewright"))
	return hex.EncodeToString(h.Sum(nil)[:16])
}

func (g *gatherer) inventory() *facts.Inventory {
	var i facts.Inventory
	if !g.decodeRecord(protocol.InventoryFile, &i) {
		return nil
	}
	return &i
}

// parseOS parses os-release(5).
func parseOS(text string) facts.OS {
	values := map[string]string{}
	for line := range strings.Lines(text) {
		k, v, ok := strings.Cut(strings.TrimSpace(line), "=")
		if !ok || strings.HasPrefix(k, "#") {
			continue
		}
		if unquoted, err := strconv.Unquote(v); err == nil {
			v = unquoted
		}
		values[k] = strings.Trim(v, "'")
	}
	return facts.OS{ID: values["ID"], Like: strings.Fields(values["ID_LIKE"]), Version: values["VERSION_ID"],
		Name: values["PRETTY_NAME"]}
}

// memory returns the total memory in bytes from the text of /proc/meminfo.
func memory(text string) uint64 {
	for line := range strings.Lines(text) {
		if fields := strings.Fields(line); len(fields) >= 2 && fields[0] == "MemTotal:" {
			kib, _ := strconv.ParseUint(fields[1], 10, 64)
			return kib << 10
		}
	}
	return 0
}

// boundingSet returns the capability bounding set from the text of /proc/1/status. It limits all processes on the host.
func boundingSet(text string) uint64 {
	for line := range strings.Lines(text) {
		if v, ok := strings.CutPrefix(line, "CapBnd:"); ok {
			set, _ := strconv.ParseUint(strings.TrimSpace(v), 16, 64)
			return set
		}
	}
	return 0
}

// cgroup returns the cgroup version: 2 if /sys/fs/cgroup is the unified hierarchy, 1 for the legacy layout, and 0 if
// there is neither.
func (g *gatherer) cgroup() int {
	switch {
	case g.exists("/sys/fs/cgroup/cgroup.controllers"):
		return 2
	case g.exists("/sys/fs/cgroup/memory"), g.exists("/sys/fs/cgroup/systemd"):
		return 1
	}
	return 0
}

// lacksMemoryCgroup reports whether the cgroup hierarchy of the given version has no memory controller.
func (g *gatherer) lacksMemoryCgroup(version int) bool {
	if version == 2 {
		return !slices.Contains(strings.Fields(g.text("/sys/fs/cgroup/cgroup.controllers")), "memory")
	}
	return version == 1 && !g.exists("/sys/fs/cgroup/memory")
}

// containers lists the values of systemd-detect-virt(1) that indicate a container.
var containers = []string{"openvz", "lxc", "lxc-libvirt", "systemd-nspawn", "docker", "podman", "rkt", "wsl", "proot",
	"pouch", "container-other"}

// systemd fills in the facts that come from systemd, including its version. It does nothing if systemd is not running.
func (g *gatherer) systemd(f *facts.Host) {
	if !g.exists("/run/systemd/system") {
		return
	}
	about, err := g.env.Systemd.About(g.ctx)
	g.recordError(err)
	f.Virtualization = about.Virtualization
	f.Container = slices.Contains(containers, about.Virtualization)

	// Versions look like "252.38-1~deb12u1" or "v255".
	number := strings.TrimLeft(about.Version, "v")
	if end := strings.IndexFunc(number, func(r rune) bool { return r < '0' || r > '9' }); end >= 0 {
		number = number[:end]
	}
	f.Systemd, _ = strconv.Atoi(number)

	// Query all units at once. Clocks are time services. Carriers are container runtimes and Kubernetes distributions.
	names := slices.Concat(clocks, carriers, []string{resolver, networkd, firewalld}, otherFirewalls, serviceUnits)
	states, err := g.env.Systemd.Units(g.ctx, names...)
	g.recordError(err)
	units := map[string]resource.UnitState{}
	for i, u := range states {
		units[names[i]] = u
	}

	f.Resolver = len(active([]string{resolver}, units)) > 0
	f.Networkd = len(active([]string{networkd}, units)) > 0
	f.Clocks = active(clocks, units)
	f.Carries = active(carriers, units)
	f.Services = g.services(units)
	f.Docker = g.docker(units[facts.DockerUnit])
	f.CRIO = g.crio(units[facts.CRIOUnit])

	// A firewall counts even while it is stopped: traffic that passes now would be blocked when it starts again.
	switch {
	case g.used(firewalld, units):
		f.Firewall = "firewalld"
	case g.exists("/usr/sbin/ufw") && ufwEnabled(g.text("/etc/ufw/ufw.conf")):
		f.Firewall = "ufw"
	}

	for _, unit := range otherFirewalls {
		if g.used(unit, units) {
			f.OtherFirewalls = append(f.OtherFirewalls, unit)
		}
	}
}

// ufwEnabled reports whether ufw starts at boot. Its start script reads ufw.conf as shell variables.
func ufwEnabled(conf string) bool {
	enabled := false
	for line := range strings.Lines(conf) {
		if key, value := setting(line, "="); key == "ENABLED" {
			enabled = strings.EqualFold(strings.Trim(value, `"'`), "yes")
		}
	}
	return enabled
}

// active returns the active units among names, in order. It skips aliases, so that no unit is listed twice.
func active(names []string, units map[string]resource.UnitState) []string {
	var found []string
	for _, name := range names {
		if u := units[name]; u.Active == "active" && u.Name == name {
			found = append(found, name)
		}
	}
	return found
}

// used reports whether a unit is active or starts at boot. It saves the extra query if the unit does not exist, which
// is the common case.
func (g *gatherer) used(name string, units map[string]resource.UnitState) bool {
	switch u := units[name]; {
	case u.Active == "active":
		return true
	case u.Load == "not-found":
		return false
	}
	u, err := g.env.Systemd.Unit(g.ctx, name)
	g.recordError(err)
	return u.File == "enabled"
}

// firewalld is the unit of firewalld, in which Kubewright can open ports.
const firewalld = "firewalld.service"

// otherFirewalls lists units that load firewall rules, but have no interface for adding more.
var otherFirewalls = []string{"nftables.service", "netfilter-persistent.service", "iptables.service"}

// carriers lists units of container runtimes and Kubernetes distributions.
var carriers = []string{"kubelet.service", "docker.service", "containerd.service", "crio.service", "k3s.service",
	"k3s-agent.service", "rke2-server.service", "rke2-agent.service", "docker.socket", "k0scontroller.service",
	"k0sworker.service", "snap.docker.dockerd.service", "snap.microk8s.daemon-kubelite.service",
	"snap.microk8s.daemon-containerd.service", "snap.k8s.kubelet.service", "snap.k8s.containerd.service",
	"cri-docker.service", "cri-docker.socket"}

// listeners describes the process behind each listening port, by keys such as "6443/tcp".
func (g *gatherer) listeners() map[string]string {
	list, err := g.env.Measure.Listeners()
	g.recordError(err)
	found := map[string]string{}
	for _, l := range list {
		if l.PID != 0 {
			found[fmt.Sprintf("%d/%s", l.Port, l.Network)] = fmt.Sprintf("%s (process %d)", l.Process, l.PID)
		}
	}
	return found
}

// manifests is the directory of static Pod manifests.
const manifests = "/etc/kubernetes/manifests"

func (g *gatherer) selinux() string {
	switch g.text("/sys/fs/selinux/enforce") {
	case "1":
		return "enforcing"
	case "0":
		return "permissive"
	}
	return ""
}

package v1alpha1

import (
	"fmt"
	"net/netip"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	_ "time/tzdata" // time zones can be checked on any computer
	"unicode"
)

// validation validates a decoded cluster file and expands its host ranges.
type validation struct {
	*document
	hosts    []Host
	fields   []string // field path of each host; hosts in a range share one
	expanded int      // number of hosts so far, including invalid ones
	// eventsColocated is true if any host runs members of both etcd clusters.
	eventsColocated bool
	// hostsIncomplete is true if the names or roles of some hosts are unknown because of an error. Checks that look
	// for a host are then skipped, because they would report a consequence of that error.
	hostsIncomplete bool
	// adopted is Cluster.Adopted, and observed is true for ParseObserved.
	adopted, observed bool
	// acceptsAdoptedRanges is true if acceptRisks has AdoptedRanges.
	acceptsAdoptedRanges bool
	// newerKubernetes is true if kubernetesVersion is newer than all supported versions, and may have unknown fields.
	newerKubernetes bool
}

// Patterns for names. The Kubernetes ones follow apimachinery's util/validation.
var (
	dnsLabel     = lazyRegexp(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)
	dnsName      = lazyRegexp(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$`)
	hostAlias    = lazyRegexp(`^\w[-\w]{0,62}(\.\w[-\w]{0,62})*$`) // a DNS name, or a Host in ~/.ssh/config
	labelName    = lazyRegexp(`^[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$`)
	userName     = lazyRegexp(`^[A-Za-z_][A-Za-z0-9_.-]{0,31}$`)
	ownerName    = lazyRegexp(`^[a-z_][a-z0-9_-]{0,31}:[a-z_][a-z0-9_-]{0,31}$`)
	bastionForm  = lazyRegexp(`^([^@\s]+@)?(\[[0-9a-fA-F:]+\]|[^@:\s\[\]]+)(:[0-9]{1,5})?$`)
	packageName  = lazyRegexp(`^[a-z0-9][a-z0-9+.-]+$`) // Debian Policy 5.6.1
	moduleName   = lazyRegexp(`^[A-Za-z0-9_-]+$`)
	sysctlName   = lazyRegexp(`^[a-z0-9_-]+([./][A-Za-z0-9_:*-]+)+$`)
	octalMode    = lazyRegexp(`^(0o?)?[0-7]{3,4}$`)
	journalBytes = lazyRegexp(`^([1-9][0-9]*[KMGT]|leave)$`)
	registryHost = lazyRegexp(`^[a-z0-9]([-a-z0-9.]*[a-z0-9])?(:[0-9]{1,5})?$`)
	envName      = lazyRegexp(`^[A-Za-z_][A-Za-z0-9_]*$`)
)

// check validates every section of a decoded cluster file, and records problems and warnings. The order matters:
// checkHosts fills in v.hosts for the later checks, and some checks skip fields that already have a problem.
func (v *validation) check(c *Cluster) {
	v.adopted = c.Adopted
	v.acceptsAdoptedRanges = slices.Contains(c.AcceptRisks, AdoptedRanges)
	minor, _ := minorOf(c.KubernetesVersion)
	v.newerKubernetes = minor > newestMinor

	if c.APIVersion != APIVersion {
		v.wrongOrMissing("apiVersion", c.APIVersion, APIVersion)
	}
	if c.Kind != Kind {
		v.wrongOrMissing("kind", c.Kind, Kind)
	}
	if !dnsLabel().MatchString(c.Name) {
		v.wrongOrMissing("name", c.Name, "a DNS label: up to 63 lowercase letters, digits and hyphens")
	}

	v.checkAcceptances(c)
	v.checkSSH("ssh", c.SSH)
	v.checkHosts(c)
	v.checkPoolNames(c)
	v.checkPreparation(c.HostPreparation)
	v.checkTimeSync(c.TimeSync)
	v.checkRuntime(c.Runtime)
	v.checkRegistries(c.Registries)
	v.checkFiles(c.Files)
	v.checkKubernetes(c)
	v.checkVersions(c.Versions)

	v.checkRollouts(c)
	v.checkOwnRegistry(c)
	v.checkPatches(c.Patches)
	v.checkApplications(c)
	v.checkDecryption(c.Decryption)
	v.refuseAPINames(c)
	v.checkControlCharacters()
	v.checkBooleans()
	v.warnAboutPreparation(c.HostPreparation)
	v.reviewMirrors(c)
	v.refuseEmptyAddons()
	v.warnAboutHostCounts(c)
}

// isSet reports whether the file sets a value for a field.
func (d *document) isSet(field string) bool {
	_, ok := d.positions[field]
	return ok && !d.empty[field]
}

// wrongOrMissing records that a field is invalid, missing or empty. It adds nothing for a field that already failed to
// decode.
func (v *validation) wrongOrMissing(field, value, want string) {
	switch {
	case value != "":
		v.reject(field, want, "%q is invalid", maskSecret(field, value))
	case v.positions[field] == (position{}):
		v.reject(field, want, "it is missing")
	case !v.rejected[field]:
		v.reject(field, want, "it is empty")
	}
}

// rejectIfNew is like reject, for a rule that keeps a mistake out of a new cluster. An adopted cluster already runs
// that way, and gets a warning. Rules that protect data, keys or quorum, or that components rely on, must use reject.
func (v *validation) rejectIfNew(field, want, wrong string, a ...any) {
	switch {
	case !v.adopted:
		v.reject(field, want, wrong, a...)
	case !v.acceptsAdoptedRanges:
		v.warn(field, string(AdoptedRanges)+" in acceptRisks if it cannot be changed",
			fmt.Sprintf(wrong, a...)+"; this is allowed only because the cluster is adopted")
	}
}

// matches records a problem if a non-empty value does not match a pattern.
func (v *validation) matches(field, value string, like func() *regexp.Regexp, want string) {
	if value != "" && !like().MatchString(value) {
		v.reject(field, want, "%q is invalid", maskSecret(field, value))
	}
}

// oneOf records a problem if a non-empty value is not one of the allowed values. Package schema finds calls to it by
// name.
func oneOf[T ~string](v *validation, field string, value T, all ...T) {
	if value == "" || slices.Contains(all, value) {
		return
	}
	names := make([]string, len(all))
	for i, a := range all {
		names[i] = string(a)
	}
	v.reject(field, oneOfWords(names), "%q is invalid", string(value))
}

func oneOfWords(names []string) string {
	if len(names) == 1 {
		return names[0]
	}
	return strings.Join(names[:len(names)-1], ", ") + " or " + names[len(names)-1]
}

func (v *validation) between(field string, n, low, high int) {
	if v.isSet(field) && (n < low || n > high) && !v.rejected[field] {
		v.reject(field, fmt.Sprintf("%d to %d", low, high), "%d is invalid", n)
	}
}

func (v *validation) checkSSH(field string, s SSH) {
	v.between(field+".port", s.Port, 1, 65535)
	v.matches(field+".user", s.User, userName, "a user name")
	v.checkBastion(field+".bastion", s.Bastion)
}

// checkBastion validates a comma-separated chain of bastions.
func (v *validation) checkBastion(field, value string) {
	const want = "[user@]address[:port]"
	if value == "" {
		return
	}
	bastions := strings.Split(value, ",")
	if len(bastions) > maxBastions {
		v.reject(field, fmt.Sprintf("at most %d", maxBastions), "it has %d bastions", len(bastions))
		return
	}

	for i, bastion := range bastions {
		m := bastionForm().FindStringSubmatch(bastion)
		if m == nil {
			v.reject(field, want, "%q is invalid", bastion)
			continue
		}
		portSuffix := m[3] // such as ":22", or empty
		port, err := strconv.Atoi(strings.TrimPrefix(portSuffix, ":"))
		validPort := err == nil && port >= 1 && port <= 65535
		if portSuffix != "" && !validPort {
			v.reject(field, want+", with a port from 1 to 65535", "%q is invalid", bastion)
		}
		if slices.Contains(bastions[:i], bastion) {
			v.reject(field, "each bastion once", "%s is given twice", bastion)
		}
	}
}

// checkTimeSync validates the timeSync section. Its serverHosts must be hosts of this file.
func (v *validation) checkTimeSync(t TimeSync) {
	oneOf(v, "timeSync.mode", t.Mode, "chrony", "leave")
	for i, s := range t.Servers {
		if at := fmt.Sprintf("timeSync.servers[%d]", i); !isAddressOrName(s) {
			v.reject(at, "an IP address or a DNS name", "%q is invalid", s)
		} else if strings.Contains(s, "%") {
			v.warn(at, "an address without a zone",
				fmt.Sprintf("%q has a zone, and works only on hosts that have an interface of that name", s))
		}
	}

	if t.Mode == "leave" && len(t.Servers)+len(t.ServerHosts) > 0 {
		v.reject("timeSync.mode", "chrony, or no servers", "servers and serverHosts require mode chrony")
	}
	isHostName := map[string]bool{}
	for _, h := range v.hosts {
		isHostName[h.Name] = true
	}

	for i, name := range t.ServerHosts {
		at := fmt.Sprintf("timeSync.serverHosts[%d]", i)
		list, err := expand(name)
		if err != nil {
			v.reject(at, "the name of a host, or a range", "%v", err)
		}
		for _, hostName := range list {
			if !isHostName[hostName] {
				v.reject(at, "the name of a host in this file", "there is no host %q", hostName)
				break
			}
		}
	}
}

func isAddressOrName(s string) bool {
	_, err := netip.ParseAddr(s)
	return err == nil || (dnsName().MatchString(s) && !hasOnlyDigitsAndDots(s))
}

func hasOnlyDigitsAndDots(s string) bool { return strings.Trim(s, "0123456789.") == "" }

// isHTTPWithoutCredentials reports whether u is an http or https URL that has a host, and no user name or password.
func isHTTPWithoutCredentials(u *url.URL) bool {
	return (u.Scheme == "https" || u.Scheme == "http") && u.Hostname() != "" && u.User == nil
}

func (v *validation) checkRuntime(r Runtime) {
	oneOf(v, "runtime.name", r.Name, "containerd", "cri-o", "docker")
	if r.Root != "" {
		v.checkDedicatedDirectory("runtime.root", r.Root, defaultRoot(r.Name))
	}
	v.between("runtime.maxConcurrentDownloads", r.MaxConcurrentDownloads, 1, 100)
	v.checkProxy(r.Proxy)
	v.checkHandlers(r.Handlers)
}

// checkDedicatedDirectory validates a directory that one program must have to itself. usual is the program's default
// directory.
func (v *validation) checkDedicatedDirectory(field, dir, usual string) {
	want := "the absolute path of a dedicated directory, such as /data/" + path.Base(usual)
	switch {
	case !isCleanAbsPath(dir):
		v.reject(field, want, "%q is invalid", dir)
	case dir != usual && (strings.Count(dir, "/") == 1 || slices.Contains(sharedDirectories, dir) ||
		slices.ContainsFunc(systemDirectories, func(s string) bool { return strings.HasPrefix(dir, s+"/") })):
		v.reject(field, want, "%s is a system directory or is shared with other programs", dir)
	}
}

// Directories that cannot be dedicated to one program, because containerd and etcd restrict access to their directories
// and a reset deletes them. Nothing under systemDirectories is allowed. Subdirectories of sharedDirectories are
// allowed. Top-level directories are always refused, because they belong to the system or are mount points.
var (
	systemDirectories = []string{"/bin", "/boot", "/dev", "/etc", "/lib", "/lib32", "/lib64", "/libx32", "/proc",
		"/run", "/sbin", "/sys", "/tmp", "/usr", "/var/run", "/var/lock"}
	sharedDirectories = []string{"/var/backups", "/var/cache", "/var/lib", "/var/local", "/var/lock", "/var/log",
		"/var/mail", "/var/opt", "/var/run", "/var/spool", "/var/tmp", "/var/www",
		"/var/lib/apt", "/var/lib/containerd", "/var/lib/dbus", "/var/lib/dpkg", "/var/lib/etcd", "/var/lib/kubelet",
		"/var/lib/kubewright", "/var/lib/rpm", "/var/lib/systemd"}
)

// isCleanAbsPath reports whether p is a clean absolute path, other than the root, without control characters.
func isCleanAbsPath(p string) bool {
	return path.IsAbs(p) && path.Clean(p) == p && p != "/" && !strings.ContainsFunc(p, unicode.IsControl)
}

// checkFiles validates the files to install on hosts. Entries may share a path only if they have no role in common.
func (v *validation) checkFiles(list []File) {
	for i, f := range list {
		at := fmt.Sprintf("files[%d]", i)
		if f.Source == "" {
			v.wrongOrMissing(at+".source", "", "a file")
		}
		if !isCleanAbsPath(f.Path) {
			v.wrongOrMissing(at+".path", f.Path, "an absolute file path")
		}

		v.matches(at+".mode", f.Mode, octalMode, "octal permissions, such as 0644")
		v.refuseDecimalMode(at+".mode", f.Mode)
		v.matches(at+".owner", f.Owner, ownerName, "user:group")
		for n, r := range f.Roles {
			oneOf(v, fmt.Sprintf("%s.roles[%d]", at, n), r, Roles...)
		}

		sameDestination := func(other File) bool { return other.Path == f.Path && overlap(other.Roles, f.Roles) }
		if f.Path != "" && slices.ContainsFunc(list[:i], sameDestination) {
			v.reject(at+".path", "", "%s is given twice for one host", f.Path)
		}
	}
}

// overlap reports whether two role lists can select the same host. An empty list selects all hosts.
func overlap(a, b []Role) bool {
	return len(a) == 0 || len(b) == 0 || slices.ContainsFunc(a, func(r Role) bool { return slices.Contains(b, r) })
}

package v1alpha1

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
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
	if c.APIVersion != APIVersion {
		v.wrongOrMissing("apiVersion", c.APIVersion, APIVersion)
	}
	if c.Kind != Kind {
		v.wrongOrMissing("kind", c.Kind, Kind)
	}
	if !dnsLabel().MatchString(c.Name) {
		v.wrongOrMissing("name", c.Name, "a DNS label: up to 63 lowercase letters, digits and hyphens")
	}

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
	v.warnAboutAPINames(c)
	v.checkControlCharacters()
	v.checkBooleans()
	v.warnAboutPreparation(c.HostPreparation)
	v.warnAboutMirrors(c)
	v.warnAboutEmptyAddons()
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
	if v.adopted {
		v.warn(field, "", fmt.Sprintf(wrong, a...)+"; this is allowed only because the cluster is adopted")
	} else {
		v.reject(field, want, wrong, a...)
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

// checkHosts validates the entries of hosts, and expands their ranges into v.hosts. For each host, it records the path
// of its entry in v.fields.
func (v *validation) checkHosts(c *Cluster) {
	if len(c.Hosts) == 0 {
		v.wrongOrMissing("hosts", "", "at least one host")
		v.hostsIncomplete = true
		return
	}

	taken := takenByHosts{names: map[string]string{}, addresses: map[string]string{}}
	hostsPerRole := map[Role]int{}
	for i, entry := range c.Hosts {
		field := fmt.Sprintf("hosts[%d]", i)
		v.checkRoles(field, entry.Roles)
		v.checkSSH(field+".ssh", entry.SSH)
		v.checkLabels(field+".labels", entry.Labels)
		v.checkTaints(field+".taints", entry.Taints)

		for _, host := range v.expandHost(field, entry) {
			v.checkHostIsUnique(field, host, c.SSH, taken)
			for _, r := range host.Roles {
				hostsPerRole[r]++
			}
			v.hosts = append(v.hosts, host)
			v.fields = append(v.fields, field)
		}

		v.hostsIncomplete = v.hostsIncomplete || v.hasProblem(field+".name") || v.hasProblem(field+".roles")
	}

	v.checkMembers(c)
	v.checkStandalone(c, hostsPerRole)
}

// takenByHosts holds the names and addresses of the hosts that were checked so far.
type takenByHosts struct {
	names     map[string]string // the field that defines the host, by host name
	addresses map[string]string // the host's name, by address
}

// checkHostIsUnique rejects a name or address that an earlier host has, and adds those of h to taken.
func (v *validation) checkHostIsUnique(field string, h Host, ssh SSH, taken takenByHosts) {
	if other, exists := taken.names[h.Name]; exists {
		v.reject(field+".name", "a unique name", "%s is already the name of %s", h.Name, other)
	}
	taken.names[h.Name] = field

	for subfield, address := range h.addressKeys(ssh) {
		if other, exists := taken.addresses[address]; exists && other != h.Name {
			v.reject(field+"."+subfield, "a unique address", "%s has address %s, which %s also uses", h.Name,
				strings.Fields(address)[0], other)
		}
		taken.addresses[address] = h.Name
	}
}

// addressKeys iterates over the addresses that must be unique to this host: its SSH target and its internal addresses.
// It yields the field that sets the address, and a key that no other host may have. A key is the address followed by a
// suffix, so that hosts may share an SSH address if their ports or bastions differ. defaults holds the top-level SSH
// settings.
func (h Host) addressKeys(defaults SSH) iter.Seq2[string, string] {
	return func(yield func(field, key string) bool) {
		port := cmp.Or(h.SSH.Port, defaults.Port, 22)
		bastion := cmp.Or(h.SSH.Bastion, defaults.Bastion)
		if h.Address != "" && !yield("address", fmt.Sprintf("%s port %d through %s", h.Address, port, bastion)) {
			return
		}

		internal := h.InternalAddresses
		field := "internalAddresses"
		if len(internal) == 0 && h.Address != "" {
			internal = []string{h.Address}
			field = "address"
		}

		for _, a := range internal {
			if !yield(field, a+" inside") { // the suffix keeps these keys apart from SSH targets
				return
			}
		}
	}
}

// checkStandalone checks that standalone control plane hosts are not also workers, and that the cluster has a worker.
func (v *validation) checkStandalone(c *Cluster, hostsPerRole map[Role]int) {
	if !c.ControlPlane.Standalone {
		return
	}

	lastRejected := "" // the hosts of a range share one field path, which is rejected only once
	for i, h := range v.hosts {
		hasBothRoles := slices.Contains(h.Roles, ControlPlane) && slices.Contains(h.Roles, Worker)
		if hasBothRoles && v.fields[i] != lastRejected {
			lastRejected = v.fields[i]
			v.reject(lastRejected+".roles", "control-plane without worker, or no controlPlane.standalone",
				"%s cannot be a worker, because controlPlane.standalone gives it no Node object", h.Name)
		}
	}

	if lastRejected == "" && hostsPerRole[ControlPlane] > 0 && hostsPerRole[Worker] == 0 {
		v.reject("controlPlane.standalone", "at least one host with the role worker",
			"the cluster would have no nodes, because standalone control plane hosts have no Node objects")
	}
}

// checkRoles validates the roles of the host entry at field. For another installer's name of a role, such as master,
// the problem suggests the role to use.
func (v *validation) checkRoles(field string, roles []Role) {
	field += ".roles"
	if len(roles) == 0 {
		v.wrongOrMissing(field, "", "at least one of "+oneOfWords(roleNames()))
	}

	for i, r := range roles {
		at := fmt.Sprintf("%s[%d]", field, i)
		if r == "" {
			v.wrongOrMissing(at, "", oneOfWords(roleNames()))
		}
		if intended := intendedRole(r); intended != "" && intended != r {
			v.reject(at, string(intended), "%q is invalid", r)
		} else {
			oneOf(v, at, r, Roles...)
		}
		if slices.Contains(roles[:i], r) {
			v.reject(at, "", "%s is given twice", r)
		}
	}
}

func roleNames() []string {
	var names []string
	for _, r := range Roles {
		names = append(names, string(r))
	}
	return names
}

// expandHost expands a host entry, which may be a range. It records problems and returns the hosts that it could
// expand.
func (v *validation) expandHost(field string, h Host) []Host {
	names := v.expandNameField(field+".name", h.Name)
	v.expanded += len(names)
	if v.expanded > maxRange {
		v.reject(field+".name", fmt.Sprintf("at most %d", maxRange), "this entry brings the total to %d hosts", v.expanded)
		return nil
	}

	hosts := make([]Host, len(names))
	for i, n := range names {
		hosts[i] = h
		hosts[i].Name = n
		// These fields may hold ranges. assignHostAddresses gives each host its own entry of each range.
		hosts[i].Address = ""
		hosts[i].InternalAddresses = nil
		hosts[i].KubeletSANs = nil
	}
	v.assignHostAddresses(field, h, hosts)
	return hosts
}

// assignHostAddresses expands the address ranges of the host entry at field, and gives the nth address of each range to
// the nth of hosts. hosts is empty if the entry's name is invalid; the addresses are then only validated.
func (v *validation) assignHostAddresses(field string, entry Host, hosts []Host) {
	// assignAddresses expands a range of addresses, and calls set for each host with its address. It returns the
	// addresses, even if it cannot assign them because their number differs from the number of hosts.
	assignAddresses := func(field, value string, set func(h *Host, address string)) []string {
		addresses := v.expandAddressField(field, value)
		if addresses == nil || len(hosts) == 0 {
			return addresses
		}
		if len(addresses) != len(hosts) {
			v.reject(field, fmt.Sprintf("%d, one for each name", len(hosts)), "%q expands to %d addresses", value,
				len(addresses))
			return addresses
		}

		for i, a := range addresses {
			set(&hosts[i], a)
		}
		return addresses
	}

	assignAddresses(field+".address", entry.Address, func(h *Host, a string) { h.Address = a })
	for i, value := range entry.KubeletSANs {
		assignAddresses(fmt.Sprintf("%s.kubeletSANs[%d]", field, i), value,
			func(h *Host, a string) { h.KubeletSANs = append(h.KubeletSANs, a) })
	}

	familyTaken := map[bool]bool{} // the key is true for IPv4
	for i, value := range entry.InternalAddresses {
		at := fmt.Sprintf("%s.internalAddresses[%d]", field, i)
		expanded := assignAddresses(at, value,
			func(h *Host, a string) { h.InternalAddresses = append(h.InternalAddresses, a) })
		if len(expanded) == 0 {
			continue // the value is invalid, which is already recorded
		}

		ip, err := netip.ParseAddr(expanded[0]) // the first address stands for the whole range
		switch {
		case err != nil:
			v.reject(at, "an IP address", "%q is not an IP address", value)
		case familyTaken[ip.Is4()]:
			v.reject(at, "one address per IP family", "%q is a second address of the same IP family", value)
		default:
			familyTaken[ip.Is4()] = true
		}
	}
}

// expandNameField expands the name of a host, which may be a range, and validates each result. If the value is invalid,
// it records a problem and returns nil.
func (v *validation) expandNameField(field, value string) []string {
	const want = "a lowercase DNS name of at most 63 characters, or a range such as worker[001-200]"
	if value == "" {
		v.wrongOrMissing(field, "", want)
		return nil
	}
	list, err := expand(value)
	if err != nil {
		v.reject(field, want, "%v", err)
		return nil
	}

	for _, name := range list {
		// Linux allows 64 characters in a hostname, but the Kubernetes label that holds it allows only 63.
		if len(name) > 63 || !dnsName().MatchString(name) {
			v.reject(field, want, "%q is invalid", name)
			return nil
		}
	}
	return list
}

// expandAddressField expands an address, which may be a range, and returns IP addresses in their canonical form. If the
// value is invalid, it records a problem and returns nil.
func (v *validation) expandAddressField(field, value string) []string {
	const want = "an IP address, a range such as 192.0.2.[11-13], or a DNS name"
	if value == "" {
		v.wrongOrMissing(field, "", want)
		return nil
	}

	list, err := expandAddress(value)
	if err != nil {
		v.reject(field, want, "%v", err)
		return nil
	}

	for i, address := range list {
		ip, err := netip.ParseAddr(address)
		isHostIP := err == nil && ip.Zone() == "" && !ip.IsUnspecified() && !ip.IsMulticast()
		if isHostIP {
			list[i] = ip.Unmap().String()
			continue
		}

		// Anything else must be a DNS name or a Host in ~/.ssh/config. A mistyped IP address, such as 10.0.0.256, would
		// match the pattern for those.
		if len(address) > 253 || !hostAlias().MatchString(address) || hasOnlyDigitsAndDots(address) {
			v.reject(field, cmp.Or(hostAddressHint(field, address), want), "%q is invalid", address)
			return nil
		}
	}
	return list
}

func (v *validation) checkLabels(field string, labels map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		at := join(field, name)
		v.checkQualified(at, name)
		v.matches(at, labels[name], labelName, "at most 63 letters, digits, -, _ and ., starting and ending with a letter or digit")
	}
}

// checkQualified validates a label or taint key, which has the form [prefix/]name.
func (v *validation) checkQualified(field, name string) {
	prefix, short, found := strings.Cut(name, "/")
	if !found {
		prefix = ""
		short = name
	}
	if (found && (len(prefix) > 253 || !dnsName().MatchString(prefix))) || !labelName().MatchString(short) {
		v.reject(field, "[prefix/]name, where prefix is a DNS name and name has at most 63 letters, digits, -, _ and .",
			"%q is invalid", name)
	}
}

// checkTaints validates taints as Kubernetes does. Two taints may share a key only if their effects differ.
func (v *validation) checkTaints(field string, taints []Taint) {
	for i, t := range taints {
		at := fmt.Sprintf("%s[%d]", field, i)
		if t.Key == "" {
			v.wrongOrMissing(at+".key", "", "[prefix/]name")
		} else {
			v.checkQualified(at+".key", t.Key)
		}
		v.matches(at+".value", t.Value, labelName, "at most 63 letters, digits, -, _ and .")
		if t.Effect == "" {
			v.wrongOrMissing(at+".effect", "", "NoSchedule, PreferNoSchedule or NoExecute")
		}

		oneOf(v, at+".effect", t.Effect, NoSchedule, PreferNoSchedule, NoExecute)
		sameKeyAndEffect := func(other Taint) bool { return other.Key == t.Key && other.Effect == t.Effect }
		if t.Key != "" && slices.ContainsFunc(taints[:i], sameKeyAndEffect) {
			v.reject(at, "", "%s with this effect is given twice", t.Key)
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

// checkRegistries validates the host, the mirror URLs and the credentials of each entry of registries.
func (v *validation) checkRegistries(list []Registry) {
	for i, registry := range list {
		at := fmt.Sprintf("registries[%d]", i)
		if !registryHost().MatchString(registry.Host) {
			v.wrongOrMissing(at+".host", withoutSecrets(registry.Host),
				"a registry host as it appears in image names, such as registry.example:5000")
		}
		sameHost := func(o Registry) bool { return o.Host == registry.Host && registry.Host != "" }
		if slices.ContainsFunc(list[:i], sameHost) {
			v.reject(at+".host", "", "%s is given twice", registry.Host)
		}

		for n, mirror := range registry.Mirrors {
			u, err := url.Parse(mirror)
			if err != nil || !isHTTPWithoutCredentials(u) || u.RawQuery != "" || u.Fragment != "" {
				v.reject(fmt.Sprintf("%s.mirrors[%d]", at, n),
					"https://host[:port][/path], or http://, without credentials", "%q is invalid",
					withoutSecrets(mirror))
			}
		}

		if c := registry.Credentials; c != nil {
			v.checkCredentials(at+".credentials", *c)
		}
	}
}

// withoutSecrets hides the parts of a URL that may contain a password: the user information and the query.
func withoutSecrets(address string) string {
	if before, after, found := strings.Cut(address, "?"); found {
		if strings.Contains(after, "@") {
			return "…" // the question mark may be part of a password, or the at sign part of the query
		}
		address = before + "?…"
	}
	if i := strings.LastIndex(address, "@"); i >= 0 {
		return "…" + address[i:]
	}
	return address
}

// isSet reports whether any field of the credentials is set.
func (c Credentials) isSet() bool {
	return c.Username != "" || c.PasswordFile != "" || c.PasswordEnv != "" || len(c.PasswordCommand) > 0
}

// checkCredentials checks that credentials have a user name and exactly one source of the password.
func (v *validation) checkCredentials(field string, c Credentials) {
	if c.Username == "" {
		v.wrongOrMissing(field+".username", "", "a user name")
	}
	passwordSources := 0
	for _, set := range []bool{c.PasswordFile != "", c.PasswordEnv != "", len(c.PasswordCommand) > 0} {
		if set {
			passwordSources++
		}
	}

	if passwordSources != 1 {
		v.reject(field, "exactly one of passwordFile, passwordEnv and passwordCommand", "%d password sources are set",
			passwordSources)
	}
	v.matches(field+".passwordEnv", c.PasswordEnv, envName, "the name of an environment variable")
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
		v.warnAboutDecimalMode(at+".mode", f.Mode)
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

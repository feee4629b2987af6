package v1alpha1

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/kubewright/kubewright/internal/base/extraargs"
	"github.com/kubewright/kubewright/internal/base/timing"
)

// maxPodsLimit is the highest accepted kubelet.maxPods. It is far above what the kubelet is tested with.
const maxPodsLimit = 1000

// Patterns for values that are passed to Kubernetes.
var (
	versionForm = lazyRegexp(`^v1\.(0|[1-9][0-9]{0,3})\.(0|[1-9][0-9]{0,3})(-rc\.[0-9])?$`)
	// Exponents are not allowed, because they can produce arbitrarily large numbers.
	quantityForm = lazyRegexp(`^([0-9]{1,18}|[0-9]{1,9}\.[0-9]{1,9})(m|k|M|G|T|P|Ki|Mi|Gi|Ti|Pi)?$`)
	percentForm  = lazyRegexp(`^(100|[0-9]{1,2}(\.[0-9]{1,6})?)%$`)
	resourceForm = lazyRegexp(`^(\*\.\*|(\*|[a-z][a-z0-9-]*(/[a-z]+)?)(\.([a-z0-9]([-a-z0-9.]*[a-z0-9])?)?)?)$`)
)

// checkKubernetes validates the Kubernetes settings. stated is the cluster as the file states it. Checks that involve
// several fields use a copy with the defaults filled in.
func (v *validation) checkKubernetes(stated *Cluster) {
	withDefaults := *stated
	withDefaults.Hosts = v.hosts
	withDefaults.setKubernetesDefaults()
	c := &withDefaults
	v.matches("kubernetesVersion", c.KubernetesVersion, versionForm, "a version such as v1.37.1")
	v.checkNumbers(stated)
	c.removeRedundantSettings()
	v.checkEndpoint(c)
	v.checkHostAliases(c)
	v.checkNetwork(c)

	v.checkEtcd(c)
	v.checkAPIServer(c)
	v.checkAdmission(stated.APIServer)
	v.checkMounts("apiServer.extraMounts", c.APIServer.ExtraMounts)
	v.checkMounts("controllerManager.extraMounts", c.ControllerManager.ExtraMounts)
	v.checkMounts("scheduler.extraMounts", c.Scheduler.ExtraMounts)
	v.checkArgs("controllerManager.extraArgs", c.ControllerManager.ExtraArgs, extraargs.ControllerManager)
	v.checkArgs("scheduler.extraArgs", c.Scheduler.ExtraArgs, extraargs.Scheduler)
	oneOf(v, "kubeProxy.mode", c.KubeProxy.Mode, NFTables, IPTables, IPVS)
	v.checkConfig("kubeProxy.config", "", c.KubeProxy.Config, kubeProxyFields)

	v.checkUpstream("kubeProxy.config", c.KubeProxy.Config)
	v.checkKubelet(c)
	v.checkPools(c)
	v.checkHostCombinations(c)
	v.checkCertificates(c.Certificates)
	v.checkEncryption(c.Encryption)
	v.checkKeys(c)
	v.checkBackup(stated.Backup)
	v.duration("upgrade.soak", c.Upgrade.Soak, 0, maxSoak)
	v.checkCoreDNS(c)
	v.checkNodeLocalDNS(c)

	v.checkOptionalAddons(c)
	v.checkMonitoring(c)
	v.checkMetricsAddress("etcd.metricsAddress", c.Etcd.MetricsAddress)
	v.checkMetricsAddress("kubeProxy.metricsAddress", c.KubeProxy.MetricsAddress)
	oneOf(v, "cloudProvider", c.CloudProvider, External)
	v.warnAboutVersion(c.KubernetesVersion)
	v.refuseNetworkRisks(c)
	v.refuseNodePorts(c)
	v.warnAboutClusterDNS(c)
	v.refuseKubeletMistakes(c.Kubelet)
}

// checkNumbers validates numeric fields before defaults are applied, so that an explicit 0 is rejected rather than
// replaced.
func (v *validation) checkNumbers(c *Cluster) {
	v.between("network.nodeMask", c.Network.NodeMask, 8, 28)
	v.between("network.nodeMaskIPv6", c.Network.NodeMaskIPv6, 16, 124)
	v.between("network.flannel.port", c.Network.Flannel.Port, 1, 65535)
	v.between("network.mtu", c.Network.MTU, 576, 65535)
	v.between("apiServer.port", c.APIServer.Port, 1, 65535)
	v.between("etcd.clientPort", c.Etcd.ClientPort, 1024, 65535)
	v.between("etcd.peerPort", c.Etcd.PeerPort, 1024, 65535)
	v.between("etcd.events.clientPort", c.Etcd.Events.ClientPort, 1024, 65535)
	v.between("etcd.events.peerPort", c.Etcd.Events.PeerPort, 1024, 65535)
	v.between("endpoint.port", c.Endpoint.Port, 1, 65535)

	v.between("endpoint.keepalived.routerID", c.Endpoint.Keepalived.RouterID, 1, 255)
	v.between("endpoint.keepalived.balancerPort", c.Endpoint.Keepalived.BalancerPort, 1024, 65535)
	v.between("endpoint.keepalived.statistics.port", c.Endpoint.Keepalived.Statistics.Port, 1024, 65535)
	v.between("kubelet.maxPods", c.Kubelet.MaxPods, 1, maxPodsLimit)
	v.between("audit.maxAge", c.Audit.MaxAge, 1, 3650)
	v.between("audit.maxBackup", c.Audit.MaxBackup, 1, 1000)
	v.between("audit.maxSize", c.Audit.MaxSize, 1, 10000)
	v.between("addons.coreDNS.replicas", c.Addons.CoreDNS.Replicas, 1, 100)
	v.between("addons.coreDNS.nodesPerReplica", c.Addons.CoreDNS.NodesPerReplica, 1, 5000)
	v.between("addons.metricsServer.replicas", c.Addons.MetricsServer.Replicas, 1, 100)
}

// checkEtcd validates the etcd section: the quota, compaction, data directories, ports and flags. c must have its
// defaults filled in.
func (v *validation) checkEtcd(c *Cluster) {
	v.checkExternalEtcd(c)
	e := c.Etcd
	quota, parsed := v.quantity("etcd.quota", e.Quota, "a size from 128Mi to 16Gi")
	if parsed && (quota.Cmp(resource.MustParse("128Mi")) < 0 || quota.Cmp(resource.MustParse("16Gi")) > 0) {
		v.reject("etcd.quota", "128Mi to 16Gi", "%s is invalid", e.Quota)
	}
	oneOf(v, "etcd.compactionMode", e.CompactionMode, "periodic", "revision")

	switch e.CompactionMode {
	case "periodic":
		v.duration("etcd.compactionRetention", e.CompactionRetention, time.Minute, maxValidity)
	case "revision":
		if n, err := strconv.ParseUint(e.CompactionRetention, 10, 31); err != nil || n < 1 {
			v.reject("etcd.compactionRetention", "the number of revisions to keep",
				"%q is not a valid number of revisions", e.CompactionRetention)
		}
	}

	if v.isSet("etcd.dataDir") {
		v.checkDedicatedDirectory("etcd.dataDir", e.DataDir, "/var/lib/etcd")
	}
	runtimeRoot := c.topLevelRuntime().Root
	if directoriesOverlap(e.DataDir, runtimeRoot) {
		v.reject("etcd.dataDir", "a separate directory", "%s overlaps with runtime.root (%s)", e.DataDir, runtimeRoot)
	}

	v.checkEvents(c) // sets v.eventsColocated
	v.checkHostRuntimes(c)
	mainPorts := etcdPorts(c.Etcd)
	v.checkEtcdPorts(c, mainPorts...)
	if c.Etcd.Events.Wanted() {
		var colocatedPorts []etcdPort
		if v.eventsColocated { // the ports of the two clusters can conflict only on a host that runs both
			colocatedPorts = mainPorts
		}
		v.checkEtcdPorts(c, append(eventsPorts(c.Etcd.Events), colocatedPorts...)...)
	}
	v.checkArgs("etcd.extraArgs", e.ExtraArgs, extraargs.Etcd)
}

// etcdPort is a configurable etcd port.
type etcdPort struct {
	field  string
	port   int
	usedBy string
}

func etcdPorts(e EtcdOptions) []etcdPort {
	return []etcdPort{{"etcd.clientPort", e.ClientPort, "etcd client traffic"}, {"etcd.peerPort", e.PeerPort,
		"etcd peer traffic"}}
}

// eventsPorts returns the ports of the events cluster, or nil if there is none.
func eventsPorts(e EtcdEvents) []etcdPort {
	if !e.Wanted() {
		return nil
	}
	return []etcdPort{{"etcd.events.clientPort", e.ClientPort, "events etcd client traffic"},
		{"etcd.events.peerPort", e.PeerPort, "events etcd peer traffic"}}
}

// checkEtcdPorts checks that etcd's ports do not conflict with other ports on the same hosts. A conflict with a default
// port is reported on the field that the file sets.
func (v *validation) checkEtcdPorts(c *Cluster, ports ...etcdPort) {
	portUsers := maps.Clone(takenPorts)
	portUsers[c.APIServer.Port] = "API servers"
	if c.Etcd.Events.Wanted() {
		portUsers[EventsMetricsPort] = "the events etcd health endpoint"
	}

	// Default ports are claimed first, so that a conflict is reported on a port that the file sets.
	for _, p := range ports {
		if !v.isSet(p.field) {
			portUsers[p.port] = p.usedBy
		}
	}

	for _, p := range ports {
		if !v.isSet(p.field) || v.hasProblem(p.field) {
			// A default or already rejected port is not checked, but later ports can still conflict with it.
			portUsers[p.port] = p.usedBy
			continue
		}
		if usedBy, inUse := portUsers[p.port]; inUse {
			v.reject(p.field, "another port", "port %d is used by %s", p.port, usedBy)
		} else if c.isNodePort(p.port) {
			v.reject(p.field, "another port", "port %d is in the NodePort range, 30000 to 32767", p.port)
		}
		portUsers[p.port] = p.usedBy
	}
}

// isNodePort reports whether a port is in the default NodePort range. It returns false if the user has changed that
// range.
func (c *Cluster) isNodePort(port int) bool {
	_, others := c.APIServer.ExtraArgs["service-node-port-range"]
	return !others && port >= 30000 && port <= 32767
}

// within reports whether p is dir or a path under dir.
func within(p, dir string) bool { return p == dir || strings.HasPrefix(p, dir+"/") }

// directoriesOverlap reports whether two directories are the same, or one contains the other.
func directoriesOverlap(a, b string) bool { return within(a, b) || within(b, a) }

// takenPorts maps the fixed ports on cluster hosts to the components that use them.
var takenPorts = map[int]string{
	22: "sshd", EtcdMetricsPort: "the etcd health endpoint", 10248: "the kubelet health endpoint",
	10249: "the kube-proxy metrics endpoint",
	10250: "the kubelet", 10256: "the kube-proxy health endpoint",
	10257: "the controller manager", 10259: "the scheduler",
}

// checkPortsFree checks that no configurable port conflicts with the ports of an enabled option.
func (v *validation) checkPortsFree(c *Cluster, option string, ports ...int) {
	k := c.Endpoint.Keepalived
	given := map[int]string{c.APIServer.Port: "apiServer.port", k.BalancerPort: "endpoint.keepalived.balancerPort",
		k.Statistics.Port: "endpoint.keepalived.statistics.port"}
	for _, p := range append(etcdPorts(c.Etcd), eventsPorts(c.Etcd.Events)...) {
		given[p.port] = p.field
	}
	for _, port := range ports {
		if field, taken := given[port]; taken {
			v.reject(field, "another port", "port %d is used by %s", port, option)
		}
	}
}

// checkAPIServer validates the port, the additional certificate names and the flags of kube-apiserver.
func (v *validation) checkAPIServer(c *Cluster) {
	const field = "apiServer.port"
	apiServer := c.APIServer
	portUsers := maps.Clone(takenPorts)
	if c.Etcd.Events.Wanted() {
		portUsers[EventsMetricsPort] = "the events etcd health endpoint"
	}

	for _, p := range append(etcdPorts(c.Etcd), eventsPorts(c.Etcd.Events)...) {
		if !v.isSet(p.field) { // otherwise the conflict is reported on that field
			portUsers[p.port] = p.usedBy
		}
	}

	switch usedBy, taken := portUsers[apiServer.Port]; {
	case taken:
		v.reject(field, "another port, such as 6443", "port %d is used by %s", apiServer.Port, usedBy)
	case apiServer.Port == MetricsPort && c.ControlPlane.Standalone && !c.Addons.MetricsServer.Disabled:
		v.reject(field, "another port, such as 6443", "port %d is used by metrics-server when controlPlane.standalone is set",
			apiServer.Port)
	case c.isNodePort(apiServer.Port):
		v.reject(field, "another port, such as 6443", "port %d is in the NodePort range, 30000 to 32767",
			apiServer.Port)
	}

	for i, san := range apiServer.ExtraSANs {
		at := fmt.Sprintf("apiServer.extraSANs[%d]", i)
		want := "an IP address or a DNS name, such as api.example.com or *.example.com"
		name, wildcard := strings.CutPrefix(san, "*.")
		_, err := netip.ParseAddr(name)
		isIPAddress := err == nil
		hasZone := strings.Contains(san, "%")
		switch {
		case san == "":
			v.wrongOrMissing(at, san, want)
		case len(san) > 253 || !isAddressOrName(name) || (wildcard && isIPAddress) || hasZone:
			v.reject(at, cmp.Or(addressHint(san, ""), want), "%q is invalid", san)
		}
	}

	v.checkArgs("apiServer.extraArgs", apiServer.ExtraArgs, extraargs.APIServer)
	v.checkIssuers(apiServer.ExtraArgs)
	v.checkPlugins(apiServer.ExtraArgs)
}

// checkIssuers validates the service account token issuers. API servers do not start if an issuer contains a colon but
// is not a URL (pkg/kubeapiserver/options in v1.37).
func (v *validation) checkIssuers(args map[string]string) {
	const flag = "service-account-issuer"
	if list, given := args[flag]; given {
		for issuer := range strings.SplitSeq(list, ",") {
			issuer = strings.TrimSpace(issuer)
			if _, err := url.Parse(issuer); err != nil || issuer == "" {
				v.reject("apiServer.extraArgs."+flag, "a URL such as https://tokens.example.com, or a comma-separated "+
					"list whose first entry is used for new tokens", "%q is invalid", issuer)
			}
		}
	}
}

// checkPlugins checks that no admission plugin is both enabled and disabled, which would prevent API servers from
// starting.
func (v *validation) checkPlugins(args map[string]string) {
	const flag = "disable-admission-plugins"
	on := strings.Split(args["enable-admission-plugins"], ",")
	for plugin := range strings.SplitSeq(args[flag], ",") {
		if plugin != "" && slices.Contains(on, plugin) {
			v.reject("apiServer.extraArgs."+flag, "the plugin in only one of the two lists", "%s is also in enable-admission-plugins", plugin)
		}
	}
}

// The eviction signals and reservable resources that the kubelet accepts (pkg/kubelet/eviction/api, and
// parseResourceList in cmd/kubelet/app/server.go, in v1.37).
var (
	evictionSignals = []string{"memory.available", "nodefs.available", "nodefs.inodesFree", "imagefs.available",
		"imagefs.inodesFree", "containerfs.available",
		"containerfs.inodesFree", "pid.available"}
	reservable = []string{"cpu", "memory", "ephemeral-storage", "pid"}
)

// checkKubelet validates the kubelet section of c, which may hold the settings of a pool.
func (v *validation) checkKubelet(c *Cluster) {
	k := c.Kubelet
	v.checkClusterDNS(k.ClusterDNS, c.Network.ServiceRanges)
	v.checkReserved("kubelet.systemReserved", k.SystemReserved)
	v.checkReserved("kubelet.kubeReserved", k.KubeReserved)
	v.checkEnforced(k)
	v.checkKubeletRoot(c)
	v.checkKubeletArgs(k.ExtraArgs)

	for _, signal := range slices.Sorted(maps.Keys(k.EvictionHard)) {
		at := join("kubelet.evictionHard", signal)
		oneOf(v, at, signal, evictionSignals...)
		if value := k.EvictionHard[signal]; !percentForm().MatchString(value) {
			if q, ok := v.quantity(at, value, "a quantity or a percentage, such as 500Mi or 10%"); ok && q.Sign() <= 0 {
				v.reject(at, "more than 0, or 0% for no threshold", "%q is not a valid threshold", value)
			}
		}
	}
	v.checkConfig("kubelet.config", "", k.Config, kubeletFields)
	v.checkUpstream("kubelet.config", k.Config)
}

func (v *validation) checkReserved(field string, reserved map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(reserved)) {
		at := join(field, name)
		oneOf(v, at, name, reservable...)
		v.quantity(at, reserved[name], "a quantity such as 500m or 1Gi")
	}
}

// checkEnforced rejects enforceNodeAllocatable settings that would prevent the kubelet from starting. The rules follow
// ValidateKubeletConfiguration and enforceExistingCgroup in the kubelet's source.
func (v *validation) checkEnforced(k Kubelet) {
	if len(k.EnforceNodeAllocatable) == 0 {
		return
	}

	enforced := map[string]bool{}
	for i, entry := range k.EnforceNodeAllocatable {
		at := fmt.Sprintf("kubelet.enforceNodeAllocatable[%d]", i)
		oneOf(v, at, entry, "pods", "kube-reserved", "system-reserved", "kube-reserved-compressible",
			"system-reserved-compressible")
		name := strings.TrimSuffix(entry, "-compressible")
		switch {
		case entry == "":
			v.wrongOrMissing(at, entry, "pods, kube-reserved or system-reserved")
		case enforced[name]:
			v.reject(at, "", "%s is given twice", name)
		case name == "kube-reserved" && len(k.KubeReserved) == 0:
			v.reject(at, "reservations in kubelet.kubeReserved", "nothing is reserved")
		case name == "system-reserved" && len(k.SystemReserved) == 0:
			v.reject(at, "reservations in kubelet.systemReserved", "nothing is reserved")
		}
		enforced[name] = true
	}

	// conflicts lists the fields that kubelet.config must not set in addition.
	conflicts := []string{"enforceNodeAllocatable"}
	if enforced["kube-reserved"] || enforced["system-reserved"] {
		conflicts = append(conflicts, "kubeReservedCgroup", "systemReservedCgroup", "reservedSystemCPUs")
	}
	for _, field := range conflicts {
		if _, set := k.Config[field]; set {
			v.reject(join("kubelet.config", field), "only one of them", "it conflicts with kubelet.enforceNodeAllocatable")
		}
	}
}

// checkClusterDNS validates the name servers for Pods. resolv.conf allows at most three (MaxDNSNameservers in the
// kubelet).
func (v *validation) checkClusterDNS(servers, serviceRanges []string) {
	if len(servers) > 3 {
		v.reject("kubelet.clusterDNS", "at most 3", "it has %d addresses", len(servers))
	}

	for i, server := range servers {
		at := fmt.Sprintf("kubelet.clusterDNS[%d]", i)
		want := "an address within network.serviceRanges, or a link-local address such as 169.254.20.10 for NodeLocal DNSCache"
		ip, err := netip.ParseAddr(server)
		switch {
		case server == "":
			v.wrongOrMissing(at, server, want)
			continue
		case err != nil || ip.Zone() != "":
			v.reject(at, want, "%q is not an IP address", server)
			continue
		case slices.Contains(servers[:i], server):
			v.reject(at, "", "%s is given twice", server)
		}

		if ip.IsLinkLocalUnicast() {
			continue // a DNS cache on the node, which needs no Service address
		}

		ranges := rangesContaining(serviceRanges, ip)
		if len(ranges) == 0 {
			v.reject(at, want, "%s is outside the Service CIDRs", ip)
		}
		for _, r := range ranges {
			if first := r.Masked().Addr(); ip == first || ip == first.Next() {
				v.reject(at, "another address, such as the tenth in the Service CIDR",
					"%s is the network address or the API's Service IP", ip)
			}
		}
	}
}

// rangesContaining returns the valid CIDRs that contain an address.
func rangesContaining(cidrs []string, address netip.Addr) []netip.Prefix {
	var ranges []netip.Prefix
	for _, cidr := range cidrs {
		if p, err := netip.ParsePrefix(cidr); err == nil && p.Contains(address) {
			ranges = append(ranges, p)
		}
	}
	return ranges
}

// maxValidity is the upper limit for certificate lifetimes and similar durations: 100 years.
const maxValidity = 876_000 * time.Hour

// maxSoak is the upper limit for upgrade.soak. It exceeds the time between Kubernetes minor releases.
const maxSoak = 366 * 24 * time.Hour

func (v *validation) checkCertificates(c Certificates) {
	oneOf(v, "certificates.algorithm", c.Algorithm, ECDSAP256, ECDSAP384, RSA2048, RSA3072, RSA4096)
	validity, ok1 := v.duration("certificates.validity", c.Validity, timing.MinCertificateValidity, maxValidity)
	caValidity, ok2 := v.duration("certificates.authorityValidity", c.AuthorityValidity, time.Hour, maxValidity)
	if ok1 && ok2 && validity > caValidity {
		v.reject("certificates.validity", "no longer than certificates.authorityValidity", "%s is longer than %s",
			c.Validity, c.AuthorityValidity)
	}
}

// checkEncryption validates the encryption provider, and rejects the resources that API servers refuse in an encryption
// configuration.
func (v *validation) checkEncryption(e Encryption) {
	oneOf(v, "encryption.provider", e.Provider, Secretbox, AESGCM, AESCBC, "none")
	if e.Provider == "none" && v.isSet("encryption.resources") {
		v.reject("encryption.resources", "another encryption.provider, or no resources", "encryption.provider is none")
	}

	for i, r := range e.Resources {
		at := fmt.Sprintf("encryption.resources[%d]", i)
		want := "a lowercase resource or resource.group, such as secrets, or a wildcard: *.group or *.*"
		name, group, _ := strings.Cut(r, ".")
		switch {
		case r == "":
			v.wrongOrMissing(at, r, want)
		case !resourceForm().MatchString(r) || slices.Contains(neverEncrypted, r):
			v.reject(at, want, "%q is invalid", r)
		case group == "events.k8s.io":
			v.reject(at, "events", "events.k8s.io events are stored in the core group")
		case group == "extensions":
			v.reject(at, "the resource's current group, such as apps", "no resources are stored in the extensions group")
		case len(e.Resources) > 1 && r == "*.*":
			v.reject(at, "*.* as the only entry", "*.* already covers all resources")
		default:
			v.checkOverlap(at, name, group, e.Resources[:i])
		}
	}
}

// neverEncrypted lists names that API servers reject in an encryption configuration. They also reject the groups
// checked above, and overlapping entries (pkg/apis/apiserver/validation in k8s.io/apiserver v0.37).
var neverEncrypted = []string{"*", "apiserveripinfo", "serviceipallocations", "servicenodeportallocations"}

// checkOverlap rejects the entry of encryption.resources at the field at if it duplicates or overlaps an earlier entry.
// An entry has the form name.group, where the name * stands for all resources of the group.
func (v *validation) checkOverlap(at, name, group string, earlier []string) {
	for _, entry := range earlier {
		otherName, otherGroup, _ := strings.Cut(entry, ".")
		switch {
		case otherGroup != group || slices.Contains(neverEncrypted, entry):
			// The entries cannot overlap, or the earlier one is already rejected.
		case otherName == name:
			v.reject(at, "", "%s is given twice", entry)
			return
		case otherName == "*" || name == "*":
			v.reject(at, "either a whole group or individual resources from it", "it overlaps with %s", entry)
			return
		}
	}
}

// quantity parses a Kubernetes quantity. On failure, it records a problem and returns false.
func (v *validation) quantity(field, value, want string) (resource.Quantity, bool) {
	if value == "" {
		v.wrongOrMissing(field, value, want)
		return resource.Quantity{}, false
	}
	if quantityForm().MatchString(value) {
		if q, err := resource.ParseQuantity(value); err == nil {
			return q, true
		}
	}
	v.reject(field, want, "%q is invalid", value)
	return resource.Quantity{}, false
}

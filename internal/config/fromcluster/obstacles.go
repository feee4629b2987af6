package fromcluster

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/probe/survey"
)

const (
	migrateAdvice = "Build a new cluster on other hosts, and move the workloads"
	repairAdvice  = "Repair the cluster before you adopt it"
	// maxMessage limits the length of a message, which may quote a host.
	maxMessage = 600
)

func otherInstaller(name string) string {
	return name + " installed this host; only clusters that were built with plain kubeadm can be adopted"
}

// versions holds the versions that the adoption installs. That of etcd is empty if the bundle is not known yet.
type versions struct{ kubernetes, etcd string }

// wholeCluster is the host of a finding that concerns no single host.
const wholeCluster = ""

func obstacle(host, message, remedy string) plan.Finding {
	return plan.Finding{Host: host, Severity: plan.Error, Message: kube.OneLineOf(message, maxMessage),
		Remedy: kube.OneLineOf(remedy, maxMessage)}
}

func warning(host, message, remedy string) plan.Finding {
	f := obstacle(host, message, remedy)
	f.Severity = plan.Note
	return f
}

// checker compares a running cluster with a cluster file.
type checker struct {
	*observed
	file   rendered
	target versions
	list   []plan.Finding
	// accepted caches whether the cluster file accepts an edit, by edit.id.
	accepted map[string]bool
}

func (c *checker) refuse(host, message, remedy string) {
	c.list = append(c.list, obstacle(host, message, remedy))
}

func (c *checker) warn(host, message, remedy string) {
	c.list = append(c.list, warning(host, message, remedy))
}

// findings returns all obstacles to adopting the cluster with a cluster file, and warnings.
func (o *observed) findings(d desired, target versions) []plan.Finding {
	c := &checker{observed: o, file: o.render(d, target.kubernetes), target: target, accepted: map[string]bool{}}
	nodes := map[string]survey.Node{}
	for _, n := range o.Nodes {
		nodes[n.Name] = n
		if d.Host(n.Name) == nil {
			c.refuse(wholeCluster, "the Node "+n.Name+" is not in the cluster file",
				`Add a host with that name; "kubectl describe node `+n.Name+`" shows its address. If the machine is `+
					`gone, run "kubectl delete node `+n.Name+`"`)
		}
	}

	c.checkAddons()
	var controlPlanes []v1alpha1.Host
	for _, h := range d.Hosts {
		if !c.checkHost(h, nodes[h.Name]) {
			continue
		}
		if isControlPlane(h) {
			controlPlanes = append(controlPlanes, h)
			c.checkControlPlane(h)
			c.checkEtcd(h)
			c.checkEncryption(h, controlPlanes[0])
		}
		c.checkSettings(h)
	}

	if len(controlPlanes) > 0 {
		c.checkPodRanges(o.hosts[controlPlanes[0].Name])
	}
	return c.list
}

// checkHost checks a host and its Node, which is empty if there is none. It reports whether the host's settings can be
// compared.
func (c *checker) checkHost(h v1alpha1.Host, n survey.Node) bool {
	current, surveyed := c.hosts[h.Name]
	if n.Name != "" {
		if !n.Ready {
			c.refuse(h.Name, "the Node is not ready", repairAdvice)
		}
		kubeletVersion := imageVersion(":" + n.Kubelet) // parsed like an image tag, which drops any suffix
		c.checkVersion(h.Name, "the kubelet", kubeletVersion, c.target.kubernetes)
	}

	switch {
	case !surveyed:
		c.refuse(h.Name, "cannot read the host: "+c.failures[h.Name], "Every node must be reachable over SSH. "+
			"If its address differs, import again with --control-plane or --worker NODE=ADDRESS")
	case current.Installer != "":
		c.refuse(h.Name, otherInstaller(current.Installer), migrateAdvice)
	case current.facts.Identity.Cluster != "" && current.facts.Kubernetes.Adoption == "": // no adoption is under way
		c.refuse(h.Name, "the host belongs to the Kubewright cluster "+current.facts.Identity.ClusterName,
			"Correct its address in the cluster file")
	case n.Name == "" || !c.file.IsNode(h):
		c.refuse(h.Name, "the host is not a Node of the cluster, or the cluster file does not make it one",
			"Give each host the name and role of its Node. Add other hosts after the adoption")
	case len(n.Addresses) == 0 || n.Addresses[0].String() != cluster.NodeAddress(h) ||
		!slices.Contains(current.facts.Addresses, n.Addresses[0]):
		c.refuse(h.Name, fmt.Sprintf("the Node has the internal addresses %v, but the cluster file has %v, and the "+
			"machine %s", n.Addresses, h.InternalAddresses, current.facts.AddressList()),
			"Correct the host's address or internalAddresses in the cluster file")
	case !c.checkRuntime(h, n): // checkRuntime has recorded the obstacle
	case isControlPlane(h) != current.runs(apiServer), current.runs(etcd) && !c.file.HasMember(h):
		c.refuse(h.Name, "the host's roles do not match its static Pods",
			"Give the control-plane role to exactly the hosts that run an API server. An etcd Pod on another "+
				"host needs a standalone kubelet, without a Node")
	default:
		return true
	}
	return false
}

// imageVersion returns the version in an image's tag, such as v3.6.5 for etcd:3.6.5-0, or "" if there is none.
func imageVersion(image string) string {
	if match := regexp.MustCompile(`:v?(\d+\.\d+\.\d+)[^/]*$`).FindStringSubmatch(image); match != nil {
		return "v" + match[1]
	}
	return ""
}

func (c *checker) checkVersion(host, program, running, target string) {
	message := fmt.Sprintf("%s is %s, but the adoption would install %s", program,
		cmp.Or(running, "of an unknown version"), target)
	switch {
	case target == "": // the bundle is not known yet
	case semver.MajorMinor(running) != semver.MajorMinor(target):
		c.refuse(host, message,
			"The minor versions must match: change kubernetesVersion, or upgrade with kubeadm first")
	case semver.Compare(running, target) > 0:
		c.refuse(host, message, "Use a bundle with the same or a newer patch version")
	}
}

// checkControlPlane refuses a control plane node whose API server is not ready, whose versions do not fit, that lacks a
// CA key, or whose endpoint would stop working.
func (c *checker) checkControlPlane(h v1alpha1.Host) {
	current := c.hosts[h.Name]
	kubernetes := current.facts.Kubernetes
	if !kubernetes.API {
		c.refuse(h.Name, "the API server is not ready", repairAdvice)
	}
	for _, program := range []string{apiServer, controllerManager, scheduler} {
		c.checkVersion(h.Name, program, imageVersion(kubernetes.Manifests[program+".yaml"]), c.target.kubernetes)
	}

	for _, ca := range []string{pki.Kubernetes, pki.FrontProxy, pki.Etcd} {
		if !kubernetes.CAs[ca].Key && (ca != pki.Etcd || current.runs(etcd)) { // an external etcd has its own CA
			c.refuse(h.Name, fmt.Sprintf("the CA key %s/%s.key is missing", credential.PKIDir, ca),
				"Copy the key to the host; Kubewright signs all certificates itself")
		}
	}

	server := kubernetes.Settings[facts.Endpoint]
	if server != c.file.EndpointURL() && !controlplane.KeepsOldEndpoint(c.file.Cluster, server) {
		c.refuse(h.Name, fmt.Sprintf("the endpoint would change from %q to %s", server, c.file.EndpointURL()),
			"To keep the current endpoint working, add its name or address to apiServer.extraSANs, and use a "+
				"different endpoint.name")
	}
}

// checkEtcd refuses a control plane node whose etcd is unhealthy, has a version that does not fit, or has members that
// are not in the cluster file.
func (c *checker) checkEtcd(h v1alpha1.Host) {
	if !c.hosts[h.Name].runs(etcd) {
		c.checkExternalEtcd(h)
		return
	}

	kubernetes := c.hosts[h.Name].facts.Kubernetes
	c.checkVersion(h.Name, etcd, imageVersion(kubernetes.Manifests[etcd+".yaml"]), c.target.etcd)
	if !kubernetes.Etcd.Quorum || len(kubernetes.Etcd.Alarms) > 0 {
		c.refuse(h.Name, "etcd is unhealthy: "+cmp.Or(kubernetes.Etcd.Unhealthy, strings.Join(kubernetes.Etcd.Alarms,
			", "), "no quorum"),
			repairAdvice)
	}

	for _, member := range kubernetes.Etcd.Members {
		if owner := c.file.Host(member.Name); owner == nil || !c.file.HasMember(*owner) {
			c.refuse(h.Name, fmt.Sprintf("the etcd member %q is not a control plane node in the cluster file",
				member.Name),
				"Each member must have the name of its Node. "+
					`If its machine is gone, run "etcdctl member remove `+member.ID+`"`)
		}
	}
}

// checkEncryption refuses a control plane node whose encryption at rest is unsupported, differs from that of the first
// control plane node, or would be changed by the adoption.
func (c *checker) checkEncryption(h, first v1alpha1.Host) {
	current := c.hosts[h.Name]
	want := c.file.Encryption
	digest := func(of host) string { return of.facts.Kubernetes.Shared[credential.EncryptionConfig] }
	switch provider, resources := current.encryption(); {
	case current.KMS:
		c.refuse(h.Name, "the API server encrypts with a KMS plugin, which Kubewright does not support",
			"Rewrite the encrypted objects with the secretbox provider, and remove the kms provider")
	case digest(current) != digest(c.hosts[first.Name]):
		c.refuse(h.Name, "the encryption configuration differs from that on "+first.Name,
			"Give all control plane nodes an identical file that contains the keys of each")
	case provider == noEncryption && digest(current) != "":
		c.refuse(h.Name, "the API server does not use "+credential.EncryptionConfig+", but would after the adoption",
			"Move the file to another directory")
	case provider != noEncryption && controlplane.EncryptionByHand(provider):
		// The user maintains this encryption configuration, and the adoption leaves it unchanged.
	case provider != want.Provider, provider != noEncryption && resources != strings.Join(want.Resources, ","):
		section := fmt.Sprintf("encryption: {provider: %s, resources: [%s]}", provider, resources)
		section = strings.Replace(section, ", resources: []", "", 1) // omit an empty list
		c.refuse(h.Name, "the cluster file changes the encryption at rest", "Until after the adoption, set "+section)
	}
}

// checkAddons refuses the add-ons that would replace or duplicate the user's own.
func (c *checker) checkAddons() {
	// A cluster without kubeadm's kube-proxy or CoreDNS has a replacement of the user's. kubeadm installs no
	// metrics-server, so an existing one is the user's.
	for _, addon := range []struct {
		conflicts     bool
		name, setting string
	}{
		{!c.file.KubeProxy.Disabled && !c.exists(proxyDaemonSet), "kube-proxy", "kubeProxy.disabled: true"},
		{!c.file.Addons.CoreDNS.Disabled && !c.exists(dnsDeployment), "CoreDNS", "addons.coreDNS.disabled: true"},
		{!c.file.Addons.MetricsServer.Disabled && c.exists(metricsAPI), "metrics-server",
			"addons.metricsServer.disabled: true"},
	} {
		if addon.conflicts {
			c.refuse(wholeCluster,
				"the cluster file installs "+addon.name+", which would conflict with the cluster's own",
				"Set "+addon.setting)
		}
	}

	c.list = append(c.list, c.file.failedPatches...)
	for _, s := range c.lostInObjects(c.file) {
		c.refuseLoss(wholeCluster, s)
	}
}

// checkPodRanges checks the Pod CIDR of a cluster in which only the network plugin knows it.
func (c *checker) checkPodRanges(plane host) {
	if plane.settings.has(controllerManager, "--cluster-cidr") {
		return
	}
	const remedy = "Make sure that network.podRanges is the address pool of your network plugin; it cannot be " +
		"changed later"
	cidr, _ := netip.ParsePrefix(c.file.Network.PodRanges[0]) // it was validated
	if c.FirstPod.IsValid() && !(cidr.Contains(c.FirstPod) && cidr.Contains(c.LastPod)) {
		c.refuse(wholeCluster,
			fmt.Sprintf("Pods have addresses from %s to %s, outside %s", c.FirstPod, c.LastPod, cidr), remedy)
	} else {
		c.warn(wholeCluster, fmt.Sprintf("kubeadm was given no Pod CIDR; the cluster will use %s", cidr), remedy)
	}
}

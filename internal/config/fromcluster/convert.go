package fromcluster

import (
	"cmp"
	"crypto/rsa"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/mod/semver"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// Options holds the user's choices for an import.
type Options struct {
	// First is a control plane node. Its SSH settings apply to all hosts.
	First v1alpha1.Host
	// Logins lists the Nodes that have another SSH address than their internal one, or another user or port.
	Logins []v1alpha1.Host
	// Name overrides kubeadm's name for the cluster.
	Name string
	// File is the path of the cluster file.
	File string
	// Versions lists the supported Kubernetes versions, newest first.
	Versions []string
}

// AttachmentDir returns the directory for the files that a cluster file refers to, relative to that file.
func AttachmentDir(file string) string {
	return strings.TrimSuffix(filepath.Base(file), filepath.Ext(file)) + "-files"
}

// Result is an imported cluster.
type Result struct {
	File    string `json:"file"`
	Content string `json:"content"`
	// Attachments holds the files that the cluster file refers to, by their paths relative to it.
	Attachments map[string]string `json:"-"`
	// Findings lists the obstacles, which block, and warnings.
	Findings plan.Findings `json:"findings"`
}

// conversion holds the state of one call to convert.
type conversion struct {
	*observed
	Options
	draft draft
	// listed holds the hosts of the cluster file, and reference is the first control plane node that was read.
	listed    []v1alpha1.Host
	reference host
	notes     []plan.Finding
}

// convert returns the cluster file for a survey, and the findings about it. It drafts a minimal file from the first
// control plane node that it could read, adds the settings that this file would lose, and checks the result.
func convert(o *observed, hosts []v1alpha1.Host, options Options) (*Result, error) {
	first, found := lists.Find(hosts,
		func(h v1alpha1.Host) bool { return isControlPlane(h) && o.hosts[h.Name].runs(apiServer) })
	if !found {
		return nil, fmt.Errorf("cannot read any Node with the label %s; check that the control plane nodes have it, "+
			"and that SSH reaches them", cluster.ControlPlaneRole)
	}

	c := &conversion{observed: o, Options: options, listed: slices.Clone(hosts), reference: o.hosts[first.Name]}
	version := c.version()
	c.begin(version)
	c.externalEtcd()
	// These methods add further sections to the draft. If the draft is already invalid, they are skipped, and its
	// problems become findings below.
	if _, spec, err := c.draft.parse(c.File); err == nil {
		c.endpoint(spec)
		c.operatingSystem(spec)
		c.keys()
		c.authentication()
	}

	text, loaded, err := c.load()
	if err == nil {
		// Add the settings that this minimal file would lose.
		c.carry(o.render(loaded, version))
		text, loaded, err = c.load()
	}
	result := &Result{File: c.File, Content: text, Attachments: c.draft.attachments, Findings: c.notes}
	result.Findings = append(result.Findings, validationFindings(c.File, text)...)
	if _, invalid := errors.AsType[v1alpha1.InvalidError](err); invalid {
		result.Findings = append(result.Findings,
			plan.Finding{Message: "the written file is incomplete, and other obstacles were not checked"})
		return result, nil
	} else if err != nil {
		return nil, err
	}

	result.Findings = append(result.Findings, o.findings(loaded, versions{kubernetes: version})...)
	for _, registry := range loaded.Registries {
		if login := registry.Credentials; login != nil {
			result.Findings = append(result.Findings, plan.Finding{
				Message: "the password for " + registry.Host + " was not copied",
				Remedy:  "Set the environment variable " + login.PasswordEnv + " when you run Kubewright"})
		}
	}
	return result, nil
}

// validationFindings returns the errors in a cluster file as obstacles, followed by its refusals and
// warnings. The cluster already runs with the refused values, so the user can decide about them in the file.
func validationFindings(file, text string) (list []plan.Finding) {
	review, err := v1alpha1.ReviewFile(nil, file, []byte(text))
	invalid, _ := errors.AsType[v1alpha1.InvalidError](err)
	for _, p := range invalid.Problems {
		remedy := "Change the cluster accordingly"
		switch {
		case p.Field == "hosts":
			remedy = "Use kubeadm to add or remove control plane nodes"
		case strings.HasSuffix(p.Field, ".internalAddresses"):
			remedy = "Set the Node's addresses with the kubelet's --node-ip"
		}
		list = append(list, obstacle(wholeCluster, p.String(), remedy+", and import the cluster again"))
	}

	for _, p := range review.Refusals {
		list = append(list, warning(wholeCluster, p.String(), "Edit "+file+" before the adoption"))
	}
	for _, p := range review.Warnings {
		list = append(list, warning(wholeCluster, p.String(), ""))
	}
	return list
}

// version returns the newest supported patch of the running minor version, or the running version if that is newer.
func (c *conversion) version() string {
	image := c.reference.facts.Kubernetes.Manifests[apiServer+".yaml"]
	if !strings.HasPrefix(image, "registry.k8s.io/") {
		c.notes = append(c.notes, warning(wholeCluster, "images such as "+image+" are replaced by those in the bundle",
			`If you cannot reach registry.k8s.io or GitHub, use "kubewright bundle pull --mirror"`))
	}

	running := imageVersion(image)
	supported, found := lists.Find(c.Versions,
		func(v string) bool { return semver.MajorMinor(v) == semver.MajorMinor(running) })
	if !found {
		c.notes = append(c.notes, obstacle(wholeCluster,
			"Kubernetes "+cmp.Or(running, "of an unknown version")+" is not supported",
			"Use kubeadm to upgrade to the minor version of one of "+strings.Join(c.Versions, ", ")))
	} else if semver.Compare(running, supported) > 0 {
		c.notes = append(c.notes, warning(wholeCluster, "Kubernetes "+running+" is newer than the tested "+supported,
			`Get its bundle with "kubewright bundle pull --kubernetes `+running+`"`))
	}
	return slices.MaxFunc([]string{running, supported}, semver.Compare)
}

// begin creates the draft with the hosts and networks, and turns off the features that the cluster lacks.
func (c *conversion) begin(version string) {
	current := c.reference.settings
	// Reduce kubeadm's cluster name to lower-case letters, digits and dashes.
	kubeadmName := current.text(controllerManager, "--cluster-name")
	name := strings.ReplaceAll(identifier(strings.ToLower(kubeadmName)), "_", "-")

	edits := []edit{hostsEdit(c.listed, c.First.SSH), setField("deletionProtection", true), setField("adopted", true),
		setField("kubernetesVersion", version), setField("network.plugin", v1alpha1.NoPlugin)}
	if c.First.SSH != (v1alpha1.SSH{}) {
		edits = append(edits, setField("ssh", c.First.SSH))
	}
	// Only the network plugin knows the Pod CIDR, so estimate it from the addresses of the running Pods.
	if !current.has(controllerManager, "--cluster-cidr") && c.FirstPod.IsValid() {
		edits = append(edits, setField("network.podRanges", []string{covering(c.FirstPod, c.LastPod).String()}))
	}

	for key, f := range networkFields {
		if s, set := current[key]; set {
			edits = append(edits, f.edit(s))
		}
	}

	for feature, wanted := range map[string]bool{"addons.metricsServer": false,
		"addons.coreDNS": c.exists(dnsDeployment), "kubeProxy": c.exists(proxyDaemonSet),
		"audit": current.has(auditPolicy, "policy")} {
		if !wanted {
			edits = append(edits, setField(feature+".disabled", true))
		}
	}
	c.draft = newDraft(cmp.Or(c.Name, name, "kubernetes"), AttachmentDir(c.File)).with(noPool, edits...)
}

// covering returns the smallest CIDR that contains two addresses and has room for 256 nodes.
func covering(first, last netip.Addr) netip.Prefix {
	bits := 16 // 256 node CIDRs of the default size, /24 or /64
	if first.Is6() {
		bits = 56
	}
	for bits > 0 && !netip.PrefixFrom(first, bits).Contains(last) {
		bits--
	}
	return netip.PrefixFrom(first, bits).Masked()
}

// try makes edits unless the cluster file would become invalid, and reports whether it made them.
func (c *conversion) try(pool string, edits ...edit) bool {
	next := c.draft.with(pool, edits...)
	if !next.valid() {
		return false
	}
	c.draft = next
	return true
}

// endpoint makes the cluster's current API endpoint, the user's load balancer, the endpoint of the draft. If the name
// of the load balancer comes from /etc/hosts, new hosts could not resolve it, so the endpoint gets the address instead.
//
// Validation rejects an endpoint that is a single host, or a name without a dot. The nodes then get the default
// endpoint. In all these cases, the old name stays in the certificates like any other SAN.
func (c *conversion) endpoint(spec *v1alpha1.Cluster) {
	server := endpointOf(c.reference.facts)
	address := server.Hostname()
	switch hostsFileAddresses := c.addressesOf(address); {
	case len(hostsFileAddresses) > 1: // the hosts' /etc/hosts files disagree about the name
		return
	case hostsFileAddresses[0].IsValid(): // all hosts have the name in /etc/hosts
		address = hostsFileAddresses[0].String()
		if hostsFileAddresses[0].IsGlobalUnicast() {
			c.try(noPool, setField("hostPreparation.hostAliases",
				[]v1alpha1.HostAlias{{IP: address, Hostnames: []string{server.Hostname()}}}))
		}
	}

	edits := []edit{setField("endpoint.kind", v1alpha1.ExternalEndpoint), setField("endpoint.address", address)}
	if port := asNumber(cmp.Or(server.Port(), "443")); port != spec.APIServer.Port {
		// The load balancer does not serve the API server's port, so nodes bypass it.
		edits = append(edits, setField("endpoint.port", port), setField("endpoint.local", true))
	}
	c.try(noPool, edits...)
}

// keys copies the cluster's key algorithm and its encryption at rest into the draft. A provider that the cluster file
// cannot select is left out.
func (c *conversion) keys() {
	if certificate := parseCertificate(c.reference.files[credential.PKIDir+"/apiserver.crt"]); certificate != nil {
		if key, isRSA := certificate.PublicKey.(*rsa.PublicKey); isRSA {
			c.try(noPool, setField("certificates.algorithm", fmt.Sprint("RSA-", key.N.BitLen())))
		}
	}
	switch provider, resources := c.reference.encryption(); {
	case provider == noEncryption:
		c.try(noPool, setField("encryption.provider", provider))
	case !controlplane.EncryptionByHand(provider):
		c.try(noPool, setField("encryption.provider", provider), setField("encryption.resources", asList(resources)))
	}
}

const noEncryption = "none"

// encryption returns the provider that the host's API server encrypts with, and the comma-separated resources.
func (h host) encryption() (provider, resources string) {
	s := h.facts.Kubernetes.Settings
	if s[facts.Encryption] == "" {
		return noEncryption, ""
	}
	return s[facts.EncryptionProvider], s[facts.EncryptedResources]
}

// authentication keeps anonymous access and OIDC, which need a configuration file of the user's.
func (c *conversion) authentication() {
	const target = "/etc/kubernetes/imported-authentication.yaml"
	current := c.reference.settings
	// The user's own file or flag already decides about anonymous access.
	if current.has(apiServer, "--authentication-config") || current.has(apiServer, "--anonymous-auth") {
		return
	}

	config := map[string]any{"apiVersion": "apiserver.config.k8s.io/v1", "kind": "AuthenticationConfiguration",
		"anonymous": map[string]any{"enabled": true}}
	if jwt, set := current[keyOf(authentication, "jwt")]; set {
		config["jwt"] = jwt.value
	}
	text, _ := yaml.Marshal(config) // it holds only strings and booleans
	c.try(noPool, hostFile(target, attachment{"authentication.yaml", string(text)}),
		setField("files", []v1alpha1.Role{v1alpha1.ControlPlane}, entryWith("path", target), "roles"),
		setField("apiServer.extraArgs.authentication-config", target))
}

// load parses the draft, and adds the files and passwords that it refers to.
func (c *conversion) load() (text string, _ desired, _ error) {
	text, spec, err := c.draft.parse(c.File)
	if err != nil {
		return text, desired{}, err
	}
	content := map[string][]byte{}
	for name, attached := range c.draft.attachments {
		content[name] = []byte(attached)
	}

	loaded := &cluster.Cluster{Cluster: spec, AuditPolicy: content[spec.Audit.Policy],
		Corefile: content[spec.Addons.CoreDNS.Corefile]}
	for _, f := range spec.Files {
		// The components need only the files that flags refer to, and the import gives roles only to those.
		if len(f.Roles) > 0 {
			loaded.Files = append(loaded.Files, cluster.File{File: f, Content: content[f.Source]})
		}
	}

	for _, r := range spec.Registries {
		_, password, _ := basicLogin(c.reference.settings.text(registry, r.Host, "credentials"))
		loaded.Registries = append(loaded.Registries,
			cluster.Registry{Registry: r, CAs: content[r.CA], Password: password})
	}
	return text, desired{Cluster: loaded, sources: c.draft.attachments}, nil
}

// carry adds the settings that the rendered draft lacks. An edit goes to the top level if all hosts that it affects
// need it, so no host gets another host's setting. Hosts with the same remaining edits form a pool.
func (c *conversion) carry(r rendered) {
	const noPackageManager = "" // API objects belong to no host
	for _, e := range editsFor(c.lostInObjects(r), noPackageManager) {
		c.try(noPool, e)
	}

	editsByHost := make([][]edit, len(r.Hosts))
	controlPlanes := 0
	for i, h := range r.Hosts {
		current, surveyed := c.hosts[h.Name]
		if !surveyed {
			continue
		}

		replacement := r.onto(nil, h, current) // a new host, which has none of the existing files
		lost := current.settings.lostIn(replacement.settings)
		if isControlPlane(h) {
			controlPlanes++
		} else { // a worker's files must not configure the control plane
			lost = lists.Filter(lost, func(s setting) bool {
				ofControlPlane := sections[s.area] != "" || s.area == apiCertificate || s.area == auditPolicy
				return !ofControlPlane
			})
		}
		editsByHost[i] = editsFor(lost, current.facts.Packages)
	}

	remaining := c.tryCommonEdits(editsByHost, controlPlanes)
	c.assignPools(remaining)
	c.draft = c.draft.with(noPool, hostsEdit(c.listed, c.First.SSH))
}

// tryCommonEdits makes, at the top level of the draft, each valid edit that all affected hosts need. needs holds the
// edits of each host, and controlPlanes is the number of hosts that a control plane setting affects. It returns, for
// each host, the edits that are not common and that a pool can hold.
func (c *conversion) tryCommonEdits(needs [][]edit, controlPlanes int) (remaining [][]edit) {
	neededBy := map[string]int{} // number of hosts, by edit
	for _, edits := range needs {
		distinctIDs := lists.AppendNew(nil, lists.Map(edits, edit.id)...)
		for _, id := range distinctIDs {
			neededBy[id]++
		}
	}

	remaining = make([][]edit, len(needs))
	tried := map[string]bool{}
	for i, edits := range needs {
		for _, e := range edits {
			switch common := neededBy[e.id()] >= e.requiredHosts(controlPlanes, len(c.hosts)); {
			case common && !tried[e.id()]:
				tried[e.id()] = true
				c.try(noPool, e)
			case !common && e.perPool():
				remaining[i] = append(remaining[i], e)
			}
		}
	}
	return remaining
}

// assignPools puts hosts that need the same edits into the same new pool. needs holds the edits of each host.
func (c *conversion) assignPools(needs [][]edit) {
	pools := map[string]string{} // pool names, by list of edits
	for i, edits := range needs {
		id := encode(lists.Map(edits, edit.id))
		if _, exists := pools[id]; !exists {
			pools[id] = c.addPool(edits)
		}
		c.listed[i].Pool = pools[id]
	}
}

// requiredHosts returns the number of hosts that must need an edit for it to go to the top level.
func (e edit) requiredHosts(planes, all int) int {
	switch {
	case strings.HasPrefix(dotted(e.path), "apiServer.extraSANs"): // each node already has its own names
		return 1
	case oneOf(e.path[0], "etcd apiServer controllerManager scheduler audit"):
		return planes
	}
	return all
}

// addPool returns the name of a new pool with those of the edits that are valid, or "" if there are none.
func (c *conversion) addPool(edits []edit) (name string) {
	existing, _ := objectAt(c.draft.fields)["pools"].([]any)
	candidate := fmt.Sprint("pool", len(existing)+1)
	for _, e := range edits {
		if c.try(candidate, e) {
			name = candidate
		}
	}
	return name
}

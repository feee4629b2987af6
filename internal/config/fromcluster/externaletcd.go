package fromcluster

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/extraargs"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

const etcdServers, etcdOverrides, etcdPrefix = "--etcd-servers", "--etcd-servers-overrides", "--etcd-prefix"

// externalEtcd reads the credentials of an API server without a local etcd Pod. They are not settings, because each
// host may have its own; the plan of the adoption connects with those in the cluster file. The function move removes a
// flag, and returns the host path of its file.
func (r *reader) externalEtcd(move func(flag string) string) {
	if r.file(manifestPath(etcd)) != "" {
		return
	}
	r.setDefault(apiServer, "/registry", etcdPrefix)
	servers := extraargs.Entries(r.text(apiServer, etcdServers))
	slices.Sort(servers)
	r.set(apiServer, strings.Join(servers, ","), etcdServers)
	r.etcdAccess = map[string]attachment{
		"ca":          {"etcd-ca.crt", r.file(move("--etcd-cafile"))},
		"certificate": {"etcd-client.crt", r.file(move("--etcd-certfile"))},
		"key":         {"etcd-client.key", r.file(move("--etcd-keyfile"))},
	}
}

// externalEtcd describes an external etcd in the draft. An override for other resources than events remains an
// obstacle.
func (c *conversion) externalEtcd() {
	const section = "etcd.external"
	current := readSettings(c.reference.files, c.reference.Details)
	if current.etcdAccess == nil {
		return
	}
	edits := []edit{setField(section, asList(current.text(apiServer, etcdServers)), "endpoints"),
		setField(section, current.text(apiServer, etcdPrefix), "prefix")}
	// The flag has the form "RESOURCE#URL;URL", with commas between resources.
	if urls, forEvents := strings.CutPrefix(current.text(apiServer, etcdOverrides), "/events#"); forEvents &&
		!strings.Contains(urls, ",") {
		edits = append(edits, setField(section, strings.Split(urls, ";"), "eventsEndpoints"))
	}

	for field, file := range current.etcdAccess {
		if file.Content != "" { // validation reports the others
			edits = append(edits, setField(section, file, field))
		}
	}
	c.draft = c.draft.with(noPool, edits...)
}

// checkExternalEtcd refuses a control plane node without an etcd Pod if the cluster file has no external etcd, or if
// the node holds the key of etcd's CA.
func (c *checker) checkExternalEtcd(h v1alpha1.Host) {
	external := c.file.Etcd.External
	if !external.Wanted() {
		c.refuse(h.Name, "etcd does not run in a static Pod on this host, but the cluster file has no external etcd",
			"Set etcd.external, or give all control plane nodes an etcd Pod")
		return
	}

	if c.hosts[h.Name].facts.Kubernetes.CAs[pki.Etcd].Key {
		c.refuse(h.Name, "etcd is external, but Kubewright would copy "+credential.CAKeyPath(pki.Etcd)+
			" to all control plane nodes, and delete it with them", "Move the key out of /etc/kubernetes")
	}
	if h.Name == c.file.With(v1alpha1.ControlPlane)[0].Name { // warn only once
		c.warn(wholeCluster, external.Key+" gives full access to etcd", "Encrypt it, or keep it out of version control")
	}
}

// Package namedfiles lists the local files that a cluster file refers to.
package namedfiles

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/runtime"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/kube/bgp"
)

// File is a file that the cluster file refers to but that is not stored with it.
type File struct {
	// Field is the field of the cluster file, such as "files[0].source".
	Field string
	// Path is the file's path as written in the cluster file.
	Path string
	// Lost describes the file's content, or says where a copy still exists.
	Lost string
}

// All returns the files that a cluster file refers to, in field order.
func All(spec *v1alpha1.Cluster) []File {
	listed := pathSet{} // hosts and pools can share a file, which is listed only once
	return slices.Concat(
		sshKeys(spec, listed),
		monitoringPasswords(spec),
		authorityFiles(spec.Certificates.Authorities),
		proxyPasswords(spec, listed),
		registryFiles(spec),
		backupStoreFiles(spec),
		heartbeatFiles(spec.Backup.HeartbeatURL),
		userFiles(spec),
		externalEtcdFiles(spec),
		packageKeys(spec, listed),
		configurationFiles(spec),
		bgpPasswords(spec, listed),
		OfApplications(spec),
	)
}

// pathSet holds the paths that are already listed, of the fields that several hosts or pools can share.
type pathSet map[string]bool

// add adds a path, and reports whether it is new. It ignores the empty path of a field that is not set.
func (s pathSet) add(path string) bool {
	if path == "" || s[path] {
		return false
	}
	s[path] = true
	return true
}

func sshKeys(spec *v1alpha1.Cluster, listed pathSet) (list []File) {
	for _, h := range spec.Hosts {
		if listed.add(h.SSH.Key) {
			list = append(list, File{Field: "ssh.key", Path: h.SSH.Key,
				Lost: "the private key for logging in to " + h.Name + ": put your key there. If you change the path, plan shows the change and apply stores it"})
		}
	}
	return list
}

func monitoringPasswords(spec *v1alpha1.Cluster) (list []File) {
	if c := spec.Monitoring.Credentials; c.PasswordFile != "" {
		list = append(list, File{Field: "monitoring.credentials.passwordFile", Path: c.PasswordFile,
			Lost: "the password that " + c.Username + " uses to read metrics"})
	}
	if c := spec.Endpoint.Keepalived.Statistics.Credentials; c.PasswordFile != "" {
		list = append(list, File{Field: "endpoint.keepalived.statistics.credentials.passwordFile", Path: c.PasswordFile,
			Lost: "the password of " + c.Username + " for the statistics page"})
	}
	return list
}

func proxyPasswords(spec *v1alpha1.Cluster, listed pathSet) (list []File) {
	for prefix, pool := range spec.Scopes {
		p := pool.Runtime.Proxy
		if listed.add(p.Credentials.PasswordFile) {
			list = append(list, File{Field: prefix + "runtime.proxy.credentials.passwordFile", Path: p.Credentials.PasswordFile,
				Lost: "the password of " + p.Credentials.Username + " at " + p.URL})
		}
	}
	return list
}

// registryFiles returns the password and CA files in the fields "registry" and "registries". Each file's Lost field is
// a hint for a user who has lost the file.
func registryFiles(spec *v1alpha1.Cluster) (list []File) {
	for field, u := range spec.Registry.Logins {
		if u.PasswordFile != "" {
			list = append(list, File{Field: field + ".passwordFile", Path: u.PasswordFile,
				Lost: "the password of " + u.Username + " at " + spec.Registry.Host()})
		}
	}

	for i, r := range spec.Registries {
		field := fmt.Sprintf("registries[%d]", i)
		if r.CA != "" {
			list = append(list, File{Field: field + ".ca", Path: r.CA,
				Lost: "all hosts have a copy at " + runtime.CAsOnHosts(spec.Runtime.Name, r)})
		}
		if r.Credentials != nil && r.Credentials.PasswordFile != "" {
			list = append(list, File{Field: field + ".credentials.passwordFile", Path: r.Credentials.PasswordFile,
				Lost: "the password of " + r.Credentials.Username + " at " + r.Host})
		}
	}
	return list
}

// backupStoreFiles returns the CA, password and session token files of the S3 stores for backups, and of their proxies.
// Each file's Lost field is a hint for a user who has lost the file.
func backupStoreFiles(spec *v1alpha1.Cluster) (list []File) {
	for i, s := range spec.Backup.S3 {
		field := fmt.Sprintf("backup.s3[%d]", i)
		if s.CA != "" {
			list = append(list, File{Field: field + ".ca", Path: s.CA,
				Lost: "control planes have a copy in " + backup.SettingsPath})
		}
		if s.Credentials.PasswordFile != "" {
			list = append(list, File{Field: field + ".credentials.passwordFile", Path: s.Credentials.PasswordFile,
				Lost: "the secret key of " + s.Credentials.Username + " at " + s.Name})
		}
		if t := s.SessionToken; t != nil && t.File != "" {
			list = append(list, File{Field: field + ".sessionToken.file", Path: t.File,
				Lost: "the session token of " + s.Credentials.Username + " at " + s.Name})
		}
		if p := s.Proxy; p != nil && p.Credentials != nil && p.Credentials.PasswordFile != "" {
			list = append(list, File{Field: field + ".proxy.credentials.passwordFile", Path: p.Credentials.PasswordFile,
				Lost: "the password of " + p.Credentials.Username + " at " + p.URL})
		}
	}
	return list
}

func heartbeatFiles(source v1alpha1.HeartbeatURL) []File {
	if source.File == "" {
		return nil
	}
	return []File{{Field: "backup.heartbeatURL.file", Path: source.File,
		Lost: "the URL that is requested after each backup; control planes have a copy in " + backup.SettingsPath}}
}

// userFiles returns the sources of the files that the user copies to hosts.
func userFiles(spec *v1alpha1.Cluster) (list []File) {
	for prefix, pool := range spec.Scopes {
		for i, f := range pool.Files {
			hosts := fileTargets(f)
			if pool.Name != "" {
				hosts += " in the pool " + pool.Name
			}
			list = append(list,
				File{Field: fmt.Sprintf("%sfiles[%d].source", prefix, i), Path: f.Source,
					Lost: hosts + " have a copy at " + f.Path})
		}
	}
	return list
}

func externalEtcdFiles(spec *v1alpha1.Cluster) []File {
	e := spec.Etcd.External
	if !e.Wanted() {
		return nil
	}
	const copyAt = "control planes have a copy at " + etcdmember.ExternalDir
	return []File{
		{Field: "etcd.external.ca", Path: e.CA, Lost: copyAt + "/ca.crt"},
		{Field: "etcd.external.certificate", Path: e.Certificate, Lost: copyAt + "/client.crt"},
		{Field: "etcd.external.key", Path: e.Key, Lost: copyAt + "/client.key"},
	}
}

// packageKeys returns the public keys of package repositories.
func packageKeys(spec *v1alpha1.Cluster, listed pathSet) (list []File) {
	for prefix, pool := range spec.Scopes {
		for _, name := range []string{"apt", "dnf", "zypper"} {
			m := pool.HostPreparation.PackageManagers.ByName()[name]
			if listed.add(m.Key) {
				list = append(list, File{Field: prefix + "hostPreparation.packageManagers." + name + ".key",
					Path: m.Key, Lost: "the public key of " + m.Source})
			}
		}
	}
	return list
}

// configurationFiles returns the files that configure the API server and the add-ons. Each file's Lost field is a hint
// for a user who has lost the file.
func configurationFiles(spec *v1alpha1.Cluster) (list []File) {
	if policy := spec.Audit.Policy; policy != "" {
		list = append(list, File{Field: "audit.policy", Path: policy,
			Lost: "control planes have a copy at " + controlplane.AuditPolicyFile})
	}
	if corefile := spec.Addons.CoreDNS.Corefile; corefile != "" {
		list = append(list,
			File{Field: "addons.coreDNS.corefile", Path: corefile,
				Lost: "the ConfigMap kube-system/coredns has a copy"})
	}
	if manifest := spec.Network.Calico.Manifest; manifest != "" {
		list = append(list,
			File{Field: "network.calico.manifest", Path: manifest,
				Lost: "the manifest of the Calico release that the cluster runs"})
	}
	return list
}

func bgpPasswords(spec *v1alpha1.Cluster, listed pathSet) (list []File) {
	for i, p := range spec.Addons.LoadBalancer.BGPPeers {
		if listed.add(p.PasswordFile) {
			list = append(list, File{Field: fmt.Sprintf("addons.loadBalancer.bgpPeers[%d].passwordFile", i),
				Path: p.PasswordFile, Lost: "the Secret metallb-system/" + bgp.PeerName(p.Router()) + " has a copy"})
		}
	}
	return list
}

// authorityFiles returns the certificates and keys of the CAs that the user supplies. Each file's Lost field is a hint
// for a user who has lost the file.
func authorityFiles(all v1alpha1.Authorities) (list []File) {
	add := func(name string, a v1alpha1.Authority) {
		field := "certificates.authorities." + name
		list = append(list,
			File{Field: field + ".certificate", Path: a.Certificate,
				Lost: "control planes have a copy in " + credential.PKIDir},
			File{Field: field + ".key", Path: a.Key,
				Lost: "the private key of your CA; remove the field if the cluster has that CA"})
	}
	add("kubernetes", all.Kubernetes)
	add("etcd", all.Etcd)
	add("frontProxy", all.FrontProxy)
	add("kubelet", all.Kubelet)
	return lists.Filter(list, func(f File) bool { return f.Path != "" })
}

// OfApplications returns the local files and directories of manifests and charts. Each file's Lost field is a hint for
// a user who has lost the file.
func OfApplications(spec *v1alpha1.Cluster) []File {
	var list []File
	for i, m := range spec.Manifests {
		list = append(list, File{Field: fmt.Sprintf("manifests[%d].path", i), Path: m.Path,
			Lost: "the manifest " + m.Name + " stays unchanged until you put its files back"})
	}

	for i, c := range spec.Charts {
		if !c.IsRemote() {
			list = append(list, File{Field: fmt.Sprintf("charts[%d].chart", i), Path: c.Chart,
				Lost: "the release " + c.Name + " stays unchanged until you put its chart back"})
		}
		for n, name := range c.ValuesFiles {
			list = append(list, File{Field: fmt.Sprintf("charts[%d].valuesFiles[%d]", i, n), Path: name,
				Lost: fmt.Sprintf(`"helm get values %s --namespace %s" prints the merged values`, c.Name, c.Namespace)})
		}
	}
	return list
}

// fileTargets describes the hosts that receive a user-supplied file.
func fileTargets(f v1alpha1.File) string {
	if len(f.Roles) == 0 {
		return "all hosts"
	}
	roles := lists.Map(f.Roles, func(r v1alpha1.Role) string { return string(r) })
	return "hosts with the role " + strings.Join(roles, " or ")
}

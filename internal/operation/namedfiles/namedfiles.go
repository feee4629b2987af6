// Package namedfiles lists the local files that a cluster file refers to.
package namedfiles

import (
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/runtime"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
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
	var list []File
	seen := map[string]bool{}
	for _, h := range spec.Hosts {
		if key := h.SSH.Key; key != "" && !seen[key] {
			seen[key] = true
			list = append(list, File{"ssh.key", key, "the private key for logging in to " + h.Name +
				": put your key there. If you change the path, plan shows the change and apply stores it"})
		}
	}

	if c := spec.Monitoring.Credentials; c.PasswordFile != "" {
		list = append(list, File{"monitoring.credentials.passwordFile", c.PasswordFile,
			"the password that " + c.Username + " uses to read metrics"})
	}
	if c := spec.Endpoint.Keepalived.Statistics.Credentials; c.PasswordFile != "" {
		list = append(list, File{"endpoint.keepalived.statistics.credentials.passwordFile", c.PasswordFile,
			"the password of " + c.Username + " for the statistics page"})
	}

	list = append(list, authorityFiles(spec.Certificates.Authorities)...)
	for prefix, pool := range spec.Scopes {
		p := pool.Runtime.Proxy
		if file := p.Credentials.PasswordFile; file != "" && !seen[file] {
			seen[file] = true
			list = append(list, File{prefix + "runtime.proxy.credentials.passwordFile", file,
				"the password of " + p.Credentials.Username + " at " + p.URL})
		}
	}

	for field, u := range spec.Registry.Logins {
		if u.PasswordFile != "" {
			list = append(list, File{field + ".passwordFile", u.PasswordFile,
				"the password of " + u.Username + " at " + spec.Registry.Host()})
		}
	}

	for i, r := range spec.Registries {
		if r.CA != "" {
			copied := runtime.CAsOnHosts(spec.Runtime.Name, r)
			list = append(list, File{fmt.Sprintf("registries[%d].ca", i), r.CA,
				"all hosts have a copy at " + copied})
		}
		if r.Credentials != nil && r.Credentials.PasswordFile != "" {
			list = append(list, File{fmt.Sprintf("registries[%d].credentials.passwordFile", i),
				r.Credentials.PasswordFile, "the password of " + r.Credentials.Username + " at " + r.Host})
		}
	}

	for i, s := range spec.Backup.S3 {
		if s.CA != "" {
			list = append(list, File{fmt.Sprintf("backup.s3[%d].ca", i), s.CA, "control planes have a copy in " +
				backup.SettingsPath})
		}
		if s.Credentials.PasswordFile != "" {
			list = append(list, File{fmt.Sprintf("backup.s3[%d].credentials.passwordFile", i),
				s.Credentials.PasswordFile, "the secret key of " + s.Credentials.Username + " at " + s.Name})
		}

		if t := s.SessionToken; t != nil && t.File != "" {
			list = append(list, File{fmt.Sprintf("backup.s3[%d].sessionToken.file", i), t.File,
				"the session token of " + s.Credentials.Username + " at " + s.Name})
		}
		if p := s.Proxy; p != nil && p.Credentials != nil && p.Credentials.PasswordFile != "" {
			list = append(list, File{fmt.Sprintf("backup.s3[%d].proxy.credentials.passwordFile", i),
				p.Credentials.PasswordFile, "the password of " + p.Credentials.Username + " at " + p.URL})
		}
	}

	for prefix, pool := range spec.Scopes {
		for i, f := range pool.Files {
			hosts := fileTargets(f)
			if pool.Name != "" {
				hosts += " in the pool " + pool.Name
			}
			list = append(list,
				File{fmt.Sprintf("%sfiles[%d].source", prefix, i), f.Source, hosts + " have a copy at " + f.Path})
		}
	}

	if e := spec.Etcd.External; e.Wanted() {
		const dir = etcdmember.ExternalDir
		for _, f := range []struct{ field, path, copied string }{{"ca", e.CA, "ca.crt"}, {"certificate", e.Certificate,
			"client.crt"}, {"key", e.Key, "client.key"}} {
			list = append(list, File{"etcd.external." + f.field, f.path,
				"control planes have a copy at " + dir + "/" + f.copied})
		}
	}

	for prefix, pool := range spec.Scopes {
		for _, name := range []string{"apt", "dnf", "zypper"} {
			if m := pool.HostPreparation.PackageManagers.ByName()[name]; m.Key != "" && !seen[m.Key] {
				seen[m.Key] = true
				list = append(list, File{prefix + "hostPreparation.packageManagers." + name + ".key", m.Key,
					"the public key of " + m.Source})
			}
		}
	}

	if spec.Audit.Policy != "" {
		list = append(list, File{"audit.policy", spec.Audit.Policy, "control planes have a copy at " +
			controlplane.AuditPolicyFile})
	}
	if corefile := spec.Addons.CoreDNS.Corefile; corefile != "" {
		list = append(list,
			File{"addons.coreDNS.corefile", corefile, "the ConfigMap kube-system/coredns has a copy"})
	}
	if manifest := spec.Network.Calico.Manifest; manifest != "" {
		list = append(list,
			File{"network.calico.manifest", manifest, "the manifest of the Calico release that the cluster runs"})
	}
	return append(list, OfApplications(spec)...)
}

// authorityFiles returns the certificates and keys of the CAs that the user supplies.
func authorityFiles(all v1alpha1.Authorities) (list []File) {
	add := func(name string, a v1alpha1.Authority) {
		field := "certificates.authorities." + name
		list = append(list,
			File{field + ".certificate", a.Certificate, "control planes have a copy in " + credential.PKIDir},
			File{field + ".key", a.Key, "the private key of your CA; remove the field if the cluster has that CA"})
	}
	add("kubernetes", all.Kubernetes)
	add("etcd", all.Etcd)
	add("frontProxy", all.FrontProxy)
	add("kubelet", all.Kubelet)
	return lists.Filter(list, func(f File) bool { return f.Path != "" })
}

// OfApplications returns the local files and directories of manifests and charts.
func OfApplications(spec *v1alpha1.Cluster) []File {
	var list []File
	for i, m := range spec.Manifests {
		list = append(list, File{fmt.Sprintf("manifests[%d].path", i), m.Path,
			"the manifest " + m.Name + " stays unchanged until you put its files back"})
	}

	for i, c := range spec.Charts {
		if !c.IsRemote() {
			list = append(list, File{fmt.Sprintf("charts[%d].chart", i), c.Chart,
				"the release " + c.Name + " stays unchanged until you put its chart back"})
		}
		for n, name := range c.ValuesFiles {
			list = append(list, File{fmt.Sprintf("charts[%d].valuesFiles[%d]", i, n), name,
				fmt.Sprintf(`"helm get values %s --namespace %s" prints the merged values`, c.Name, c.Namespace)})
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

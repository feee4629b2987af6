package operation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/runtime"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// StoredConfig is the cluster configuration that a control plane stores.
type StoredConfig struct {
	// File is an exact copy of the last applied cluster file, or of the last one with which the cluster was healthy.
	File []byte
	// Written is the time at which the file was stored, according to the host's clock.
	Written time.Time
	// Revision is the number of the file if it was read from the history, or 0.
	Revision int
	// Inventory lists the hosts of the cluster. It is empty for a revision.
	Inventory facts.Inventory
}

// LastHealthy returns the cluster file of the last run that left the cluster healthy. It takes the newest copy on the
// control planes, because one that was unreachable during that run has an older one.
func LastHealthy(ctx context.Context, s *engine.Session) (StoredConfig, error) {
	var newest StoredConfig
	var why []error
	for _, h := range s.Cluster().With(v1alpha1.ControlPlane) {
		r, err := ReadStoredConfig(ctx, s, h.Name, true)
		if err != nil {
			why = append(why, err)
		} else if r.Written.After(newest.Written) {
			newest = r
		}
	}
	if len(newest.File) == 0 {
		return newest, errors.Join(why...)
	}
	return newest, nil
}

// ReadStoredConfig reads the last applied cluster file from a host or, if the healthy argument is true, the last file
// with which the cluster was healthy. It takes no locks and changes nothing.
func ReadStoredConfig(ctx context.Context, s *engine.Session, host string, healthy bool) (StoredConfig, error) {
	hosts, missing := s.Facts()
	f, answered := hosts[host]
	if !answered {
		return StoredConfig{}, errors.New(missing[host])
	}
	client, err := s.Fleet().Connected(ctx, host)
	if err != nil {
		return StoredConfig{}, err
	}
	report := files.ClusterFileReport{Healthy: healthy}
	found, err := client.Look(ctx, []resource.Report{report})
	if err != nil {
		return StoredConfig{}, err
	}
	var is files.ClusterFileFound
	if why := found.Get(report.ID(), &is); why != "" {
		return StoredConfig{}, fmt.Errorf("%s: reading the stored cluster file: %s", host, why)
	}
	if err := checkStoredFile(host, f, is.Content, healthy); err != nil {
		return StoredConfig{}, err
	}
	r := StoredConfig{File: is.Content, Written: is.Written}
	if f.Inventory != nil {
		r.Inventory = *f.Inventory
	}
	return r, nil
}

// checkStoredFile returns an error that explains why a host has no stored cluster file, or nil if it has one.
func checkStoredFile(host string, f facts.Host, content []byte, healthy bool) error {
	switch {
	case len(content) > 0:
		return nil
	case f.Identity.Cluster == "":
		return fmt.Errorf("%s does not belong to a Kubewright cluster; name one of the cluster's control planes", host)
	case f.Inventory == nil:
		return fmt.Errorf(
			"%s belongs to cluster %s but is not a control plane; name a control plane, since only they store the "+
				"cluster file", host, f.Identity.ClusterName)
	case healthy:
		return fmt.Errorf("%s has no record of a run that left the cluster healthy", host)
	}
	var known []string
	for _, h := range f.Inventory.Hosts {
		known = append(known, fmt.Sprintf("%s at %s (%s)", h.Name, h.Address, strings.Join(h.Roles, ", ")))
	}
	return fmt.Errorf(
		"%s has no stored cluster file: none has been applied by a Kubewright version that stores it. Name another "+
			"control plane, or write the file again with these hosts: %s",
		host, strings.Join(known, "; "))
}

// Differences describes how the hosts in a stored cluster file differ from the inventory, which can happen if a run did
// not finish. It returns nil if they match.
func Differences(spec *v1alpha1.Cluster, i facts.Inventory) []string {
	known := map[string]facts.InventoryHost{}
	for _, h := range i.Hosts {
		known[h.Name] = h
	}
	var list []string
	for _, h := range spec.Hosts {
		is, ok := known[h.Name]
		delete(known, h.Name)
		roles := lists.Map(h.Roles, func(r v1alpha1.Role) string { return string(r) })
		switch {
		case !ok:
			list = append(list, fmt.Sprintf("%s is in the file but has never been reached", h.Name))
		case is.Address != h.Address || is.Port != h.SSH.Port:
			list = append(list, fmt.Sprintf("%s is at %s in the file but was last reached at %s", h.Name,
				addressAndPort(h.Address, h.SSH.Port), addressAndPort(is.Address, is.Port)))
		case !slices.Equal(is.Roles, roles):
			list = append(list, fmt.Sprintf("%s has the roles %s in the file but previously had %s", h.Name,
				strings.Join(roles, ", "), strings.Join(is.Roles, ", ")))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(known)) {
		if h := known[name]; h.Left {
			list = append(list, fmt.Sprintf("%s, last at %s, was removed from the cluster but not reset", name,
				h.Address))
		} else {
			list = append(list,
				fmt.Sprintf("%s is not in the file but has not been removed from the cluster yet; it was last "+
					"reached at %s",
					name, addressAndPort(h.Address, h.Port)))
		}
	}
	return list
}

func addressAndPort(address string, port int) string {
	if port == 0 {
		return address
	}
	return fmt.Sprintf("%s, port %d", address, port)
}

// NamedFile is a file that the cluster file refers to but that is not stored with it.
type NamedFile struct {
	// Field is the field of the cluster file, such as "files[0].source".
	Field string
	// Path is the file's path as written in the cluster file.
	Path string
	// Lost describes the file's content, or says where a copy still exists.
	Lost string
}

// NamedFiles returns the files that a cluster file refers to, in field order.
func NamedFiles(spec *v1alpha1.Cluster) []NamedFile {
	var list []NamedFile
	seen := map[string]bool{}
	for _, h := range spec.Hosts {
		if key := h.SSH.Key; key != "" && !seen[key] {
			seen[key] = true
			list = append(list, NamedFile{"ssh.key", key, "the private key for logging in to " + h.Name +
				": put your key there. If you change the path, plan shows the change and apply stores it"})
		}
	}
	if c := spec.Monitoring.Credentials; c.PasswordFile != "" {
		list = append(list, NamedFile{"monitoring.credentials.passwordFile", c.PasswordFile,
			"the password that " + c.Username + " uses to read metrics"})
	}
	if c := spec.Endpoint.Keepalived.Statistics.Credentials; c.PasswordFile != "" {
		list = append(list, NamedFile{"endpoint.keepalived.statistics.credentials.passwordFile", c.PasswordFile,
			"the password of " + c.Username + " for the statistics page"})
	}
	list = append(list, authorityFiles(spec.Certificates.Authorities)...)
	for prefix, pool := range spec.Scopes {
		p := pool.Runtime.Proxy
		if file := p.Credentials.PasswordFile; file != "" && !seen[file] {
			seen[file] = true
			list = append(list, NamedFile{prefix + "runtime.proxy.credentials.passwordFile", file,
				"the password of " + p.Credentials.Username + " at " + p.URL})
		}
	}
	for field, u := range spec.Registry.Logins {
		if u.PasswordFile != "" {
			list = append(list, NamedFile{field + ".passwordFile", u.PasswordFile,
				"the password of " + u.Username + " at " + spec.Registry.Host()})
		}
	}
	for i, r := range spec.Registries {
		if r.CA != "" {
			copied := runtime.CAsOnHosts(spec.Runtime.Name, r)
			list = append(list, NamedFile{fmt.Sprintf("registries[%d].ca", i), r.CA,
				"all hosts have a copy at " + copied})
		}
		if r.Credentials != nil && r.Credentials.PasswordFile != "" {
			list = append(list, NamedFile{fmt.Sprintf("registries[%d].credentials.passwordFile", i),
				r.Credentials.PasswordFile, "the password of " + r.Credentials.Username + " at " + r.Host})
		}
	}
	for i, s := range spec.Backup.S3 {
		if s.CA != "" {
			list = append(list, NamedFile{fmt.Sprintf("backup.s3[%d].ca", i), s.CA, "control planes have a copy in " +
				backup.SettingsPath})
		}
		if s.Credentials.PasswordFile != "" {
			list = append(list, NamedFile{fmt.Sprintf("backup.s3[%d].credentials.passwordFile", i),
				s.Credentials.PasswordFile, "the secret key of " + s.Credentials.Username + " at " + s.Name})
		}
		if t := s.SessionToken; t != nil && t.File != "" {
			list = append(list, NamedFile{fmt.Sprintf("backup.s3[%d].sessionToken.file", i), t.File,
				"the session token of " + s.Credentials.Username + " at " + s.Name})
		}
		if p := s.Proxy; p != nil && p.Credentials != nil && p.Credentials.PasswordFile != "" {
			list = append(list, NamedFile{fmt.Sprintf("backup.s3[%d].proxy.credentials.passwordFile", i),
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
				NamedFile{fmt.Sprintf("%sfiles[%d].source", prefix, i), f.Source, hosts + " have a copy at " + f.Path})
		}
	}
	if e := spec.Etcd.External; e.Wanted() {
		const dir = etcdmember.ExternalDir
		for _, f := range []struct{ field, path, copied string }{{"ca", e.CA, "ca.crt"}, {"certificate", e.Certificate,
			"client.crt"}, {"key", e.Key, "client.key"}} {
			list = append(list, NamedFile{"etcd.external." + f.field, f.path,
				"control planes have a copy at " + dir + "/" + f.copied})
		}
	}
	for prefix, pool := range spec.Scopes {
		for _, name := range []string{"apt", "dnf", "zypper"} {
			if m := pool.HostPreparation.PackageManagers.ByName()[name]; m.Key != "" && !seen[m.Key] {
				seen[m.Key] = true
				list = append(list, NamedFile{prefix + "hostPreparation.packageManagers." + name + ".key", m.Key,
					"the public key of " + m.Source})
			}
		}
	}
	if spec.Audit.Policy != "" {
		list = append(list, NamedFile{"audit.policy", spec.Audit.Policy, "control planes have a copy at " +
			controlplane.AuditPolicyFile})
	}
	if corefile := spec.Addons.CoreDNS.Corefile; corefile != "" {
		list = append(list,
			NamedFile{"addons.coreDNS.corefile", corefile, "the ConfigMap kube-system/coredns has a copy"})
	}
	if manifest := spec.Network.Calico.Manifest; manifest != "" {
		list = append(list,
			NamedFile{"network.calico.manifest", manifest, "the manifest of the Calico release that the cluster runs"})
	}
	return append(list, applicationFiles(spec)...)
}

// authorityFiles returns the certificates and keys of the CAs that the user supplies.
func authorityFiles(all v1alpha1.Authorities) (list []NamedFile) {
	add := func(name string, a v1alpha1.Authority) {
		field := "certificates.authorities." + name
		list = append(list,
			NamedFile{field + ".certificate", a.Certificate, "control planes have a copy in " + credential.PKIDir},
			NamedFile{field + ".key", a.Key, "the private key of your CA; remove the field if the cluster has that CA"})
	}
	add("kubernetes", all.Kubernetes)
	add("etcd", all.Etcd)
	add("frontProxy", all.FrontProxy)
	add("kubelet", all.Kubelet)
	return lists.Filter(list, func(f NamedFile) bool { return f.Path != "" })
}

// applicationFiles returns the local files and directories of manifests and charts.
func applicationFiles(spec *v1alpha1.Cluster) []NamedFile {
	var list []NamedFile
	for i, m := range spec.Manifests {
		list = append(list, NamedFile{fmt.Sprintf("manifests[%d].path", i), m.Path,
			"the manifest " + m.Name + " stays unchanged until you put its files back"})
	}
	for i, c := range spec.Charts {
		if !c.IsRemote() {
			list = append(list, NamedFile{fmt.Sprintf("charts[%d].chart", i), c.Chart,
				"the release " + c.Name + " stays unchanged until you put its chart back"})
		}
		for n, name := range c.ValuesFiles {
			list = append(list, NamedFile{fmt.Sprintf("charts[%d].valuesFiles[%d]", i, n), name,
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

package converge

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/backup"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/runtime"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// Remembered is what a control plane remembers of what users said of its cluster.
type Remembered struct {
	// File is the cluster file that was applied last, or by which all was healthy last, byte by byte.
	File []byte
	// Written is when it was remembered, by the host's clock.
	Written time.Time
	// Inventory are the hosts of the cluster.
	Inventory facts.Inventory
}

// LastHealthy is the cluster file of the last run after which all was healthy, as the hosts of the session remember
// it: the newest, since a control plane that did not answer then has an older one.
func (s *Session) LastHealthy(ctx context.Context) (Remembered, error) {
	var newest Remembered
	var why []error
	for _, h := range s.o.Cluster.Hosts {
		r, err := s.Remembered(ctx, h.Name, true)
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

// Remembered asks a host what it remembers: the cluster file that was applied last, or the one by which all was healthy
// last. It takes no locks and changes nothing.
func (s *Session) Remembered(ctx context.Context, host string, healthy bool) (Remembered, error) {
	hosts, missing := s.Facts()
	f, answered := hosts[host]
	if !answered {
		return Remembered{}, errors.New(missing[host])
	}
	client, err := s.fleet.connected(ctx, host)
	if err != nil {
		return Remembered{}, err
	}
	report := files.ClusterFileReport{Healthy: healthy}
	found, err := client.Look(ctx, []resource.Report{report})
	if err != nil {
		return Remembered{}, err
	}
	var is files.ClusterFileFound
	if why := found.Get(report.ID(), &is); why != "" {
		return Remembered{}, fmt.Errorf("%s: reading the cluster file that it remembers: %s", host, why)
	}
	if err := remembersFile(host, f, is.Content, healthy); err != nil {
		return Remembered{}, err
	}
	r := Remembered{File: is.Content, Written: is.Written}
	if f.Inventory != nil {
		r.Inventory = *f.Inventory
	}
	return r, nil
}

// remembersFile says why a host has no cluster file to give.
func remembersFile(host string, f facts.Host, content []byte, healthy bool) error {
	switch {
	case len(content) > 0:
		return nil
	case f.Identity.Cluster == "":
		return fmt.Errorf("%s belongs to no cluster of Kubewright; name a control plane of one", host)
	case f.Inventory == nil:
		return fmt.Errorf(
			"%s is of the cluster %s and no control plane of it: only these remember the cluster file; name one of them", host, f.Identity.ClusterName)
	case healthy:
		return fmt.Errorf("%s remembers no run after which all was healthy", host)
	}
	var known []string
	for _, h := range f.Inventory.Hosts {
		known = append(known, fmt.Sprintf("%s at %s (%s)", h.Name, h.Address, strings.Join(h.Roles, ", ")))
	}
	return fmt.Errorf(
		"%s remembers no cluster file: nobody applied one since Kubewright leaves it there. Name another control "+
			"plane, or write the file again; its hosts are %s",
		host, strings.Join(known, "; "))
}

// Differences say how the hosts of a cluster file that is remembered differ from those that were reached: a run may not
// have come to its end. None if all is as the file says.
func Differences(spec *v1alpha1.Cluster, i facts.Inventory) []string {
	known := map[string]facts.InventoryHost{}
	for _, h := range i.Hosts {
		known[h.Name] = h
	}
	var list []string
	for _, h := range spec.Hosts {
		is, ok := known[h.Name]
		delete(known, h.Name)
		var roles []string
		for _, r := range h.Roles {
			roles = append(roles, string(r))
		}
		switch {
		case !ok:
			list = append(list, fmt.Sprintf("%s is in the file, and was not reached before", h.Name))
		case is.Address != h.Address || is.Port != h.SSH.Port:
			list = append(list, fmt.Sprintf("%s is at %s in the file, and was reached at %s before", h.Name,
				at(h.Address, h.SSH.Port), at(is.Address, is.Port)))
		case !slices.Equal(is.Roles, roles):
			list = append(list, fmt.Sprintf("%s has the roles %s in the file, and had %s before", h.Name,
				strings.Join(roles, ", "), strings.Join(is.Roles, ", ")))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(known)) {
		if h := known[name]; h.Left {
			list = append(list, fmt.Sprintf("%s, which was at %s, left the cluster without having been reset", name,
				h.Address))
		} else {
			list = append(list,
				fmt.Sprintf("%s is not in the file, and was reached at %s before: it has not left the cluster yet",
					name, at(h.Address, h.Port)))
		}
	}
	return list
}

func at(address string, port int) string {
	if port == 0 {
		return address
	}
	return fmt.Sprintf("%s, port %d", address, port)
}

// NamedFile is a file that a cluster file names, and that is not remembered with it.
type NamedFile struct {
	// Field of the cluster file: "files[0].source".
	Field string
	// Path as it stands there.
	Path string
	// Lost is what it was, or where its content still lies.
	Lost string
}

// NamedFiles are those that a cluster file names, in the order of their fields.
func NamedFiles(spec *v1alpha1.Cluster) []NamedFile {
	var list []NamedFile
	seen := map[string]bool{}
	for _, h := range spec.Hosts {
		if key := h.SSH.Key; key != "" && !seen[key] {
			seen[key] = true
			list = append(list, NamedFile{"ssh.key", key, "the private key that " + h.Name +
				" is logged in to with: put yours there. A changed path is shown by plan, and remembered by apply"})
		}
	}
	if c := spec.Monitoring.Credentials; c.PasswordFile != "" {
		list = append(list, NamedFile{"monitoring.credentials.passwordFile", c.PasswordFile,
			"the password with which " + c.Username + " reads metrics"})
	}
	if p := spec.Runtime.Proxy; p.Credentials.PasswordFile != "" {
		list = append(list, NamedFile{"runtime.proxy.credentials.passwordFile", p.Credentials.PasswordFile,
			"the password of " + p.Credentials.Username + " at " + p.URL})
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
			list = append(list, NamedFile{fmt.Sprintf("registries[%d].ca", i), r.CA, "all hosts have it as " + copied})
		}
		if r.Credentials != nil && r.Credentials.PasswordFile != "" {
			list = append(list, NamedFile{fmt.Sprintf("registries[%d].credentials.passwordFile", i),
				r.Credentials.PasswordFile, "the password of " + r.Credentials.Username + " at " + r.Host})
		}
	}
	for i, s := range spec.Backup.S3 {
		if s.CA != "" {
			list = append(list, NamedFile{fmt.Sprintf("backup.s3[%d].ca", i), s.CA, "control planes have it in " +
				backup.SettingsPath})
		}
		if s.Credentials.PasswordFile != "" {
			list = append(list, NamedFile{fmt.Sprintf("backup.s3[%d].credentials.passwordFile", i),
				s.Credentials.PasswordFile, "the secret key of " + s.Credentials.Username + " at " + s.Name})
		}
	}
	for i, f := range spec.Files {
		list = append(list, NamedFile{fmt.Sprintf("files[%d].source", i), f.Source, havers(f) + " have it as " +
			f.Path})
	}
	if e := spec.Etcd.External; e.Wanted() {
		const dir = etcdmember.ExternalDir
		for _, f := range []struct{ field, path, copied string }{{"ca", e.CA, "ca.crt"}, {"certificate", e.Certificate,
			"client.crt"}, {"key", e.Key, "client.key"}} {
			list = append(list, NamedFile{"etcd.external." + f.field, f.path, "control planes have it as " + dir + "/" +
				f.copied})
		}
	}
	for _, name := range []string{"apt", "dnf", "zypper"} {
		if m := spec.HostPreparation.PackageManagers.ByName()[name]; m.Key != "" {
			list = append(list, NamedFile{"hostPreparation.packageManagers." + name + ".key", m.Key,
				"the public key of " + m.Source})
		}
	}
	if spec.Audit.Policy != "" {
		list = append(list, NamedFile{"audit.policy", spec.Audit.Policy, "control planes have it as " +
			controlplane.AuditPolicyFile})
	}
	if corefile := spec.Addons.CoreDNS.Corefile; corefile != "" {
		list = append(list, NamedFile{"addons.coreDNS.corefile", corefile, "the ConfigMap kube-system/coredns has it"})
	}
	if manifest := spec.Network.Calico.Manifest; manifest != "" {
		list = append(list, NamedFile{"network.calico.manifest", manifest, "it is of the release of Calico that runs"})
	}
	return list
}

// havers are who has a file of the user's.
func havers(f v1alpha1.File) string {
	if len(f.Roles) == 0 {
		return "all hosts"
	}
	var roles []string
	for _, r := range f.Roles {
		roles = append(roles, string(r))
	}
	return "hosts with the role " + strings.Join(roles, " or ")
}

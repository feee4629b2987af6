package status

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// CertificateList lists the keys of a cluster and the certificates on its hosts. Its JSON fields are stable.
type CertificateList struct {
	Cluster string    `json:"cluster"`
	Time    time.Time `json:"time"`
	// Healthy is true if all hosts are reachable and no certificate is expired or unreadable.
	Healthy bool        `json:"healthy"`
	Keys    []KeyStatus `json:"keys"`
	// NoKeys explains why Keys is empty.
	NoKeys string `json:"noKeys,omitempty"`
	// Certificates is sorted in the order of the hosts.
	Certificates []ListedCertificate `json:"certificates"`
	// Unknown maps a host name to the reason why its certificates could not be read.
	Unknown map[string]string `json:"unknown,omitempty"`
}

// ListedCertificate describes a certificate on a host and its purpose.
type ListedCertificate struct {
	CertificateStatus
	// UsedBy names the component that uses the certificate. It is empty for an unrecognized file.
	UsedBy string `json:"usedBy,omitempty"`
	// RenewedBy is "kubelet", "timer", "rotation" or "you". It is empty if the certificate cannot be read.
	RenewedBy string `json:"renewedBy,omitempty"`
}

// Certificates lists the certificates on a host, or on all hosts if host is empty. It takes no locks and does not need
// the API server.
func Certificates(ctx context.Context, s *engine.Session, host string) (CertificateList, error) {
	v := statusData{cluster: s.Cluster(), now: time.Now()}
	v.hosts, v.missing = s.Facts()
	reports := map[string][]resource.Report{}
	for name := range v.hosts {
		if host == "" || name == host {
			reports[name] = []resource.Report{credential.CertificatesReport{}}
		}
	}

	v.found, v.lost = s.Fleet().CollectReports(ctx, reports, queryTime)
	if err := ctx.Err(); err != nil {
		return CertificateList{}, err
	}

	list := v.certificateList(host)
	keys, err := KnownKeys(s)
	list.Keys = append([]KeyStatus{}, keys...) // never nil, so that the JSON has [] and not null
	if err != nil {
		list.NoKeys = err.Error()
	}
	return list, nil
}

// KnownKeys returns the rotation state of the cluster's keys, and fails unless a reachable control plane has keys. A
// key that the cluster does not use has generation 0.
func KnownKeys(s *engine.Session) ([]KeyStatus, error) {
	hosts, missing := s.Facts()
	if err := whyNoKeys(s.Cluster(), hosts, missing); err != nil {
		return nil, err
	}
	keys := keyStatuses(s)
	for i, k := range keys {
		if WithoutKey(s.Cluster().Cluster, k.Name) != "" {
			keys[i].Generation = 0
		}
	}
	return keys, nil
}

// WithoutKey returns the reason why the cluster does not use the named key, or "" if it does.
func WithoutKey(c *v1alpha1.Cluster, name rotation.Name) string {
	switch {
	case name == rotation.Etcd && c.Etcd.External.Wanted():
		return "etcd is external: rotate its CA where it runs, then update the files in etcd.external"
	case name == rotation.Encryption && c.Encryption.Provider == "none":
		return "encryption.provider is none, so there is no key"
	}
	return ""
}

// whyNoKeys returns nil if a reachable control plane has the cluster's CAs, and otherwise an error that explains why
// none does.
func whyNoKeys(c *cluster.Cluster, hosts map[string]facts.Host, missing facts.UnreachableHosts) error {
	var unreachable []string
	for _, h := range c.With(v1alpha1.ControlPlane) {
		f, answered := hosts[h.Name]
		if len(f.Kubernetes.CAs) > 0 {
			return nil
		}
		if !answered {
			unreachable = append(unreachable, h.Name+": "+missing[h.Name].Cause())
		}
	}

	if len(unreachable) > 0 {
		return fmt.Errorf("no control plane that has the keys is reachable: %s", strings.Join(unreachable, "; "))
	}
	if inventory.FindSurvivors(c, hosts).Found() {
		return errors.New(`no control plane host has the cluster's keys; "kubewright status" shows how to recover`)
	}
	return errors.New(`the cluster does not exist yet; "kubewright apply" creates it with new keys`)
}

// certificateList builds the list, without the keys, from the reports of one host, or of all hosts if host is empty. It
// has no side effects.
func (v *statusData) certificateList(host string) CertificateList {
	list := CertificateList{Cluster: v.cluster.Name, Time: v.now.UTC().Truncate(time.Second), Healthy: true,
		Certificates: []ListedCertificate{}, Unknown: map[string]string{}}
	for _, h := range v.cluster.Hosts {
		if host != "" && h.Name != host {
			continue
		}

		why := v.unreachable(h.Name)
		if remedy := v.missing[h.Name].Remedy; remedy != "" {
			why += ". " + remedy
		}
		if why == "" {
			var unused []credential.CertificateFound // only the report's error is needed
			why = v.found[h.Name].Get(credential.CertificatesReport{}, &unused)
		}
		if why != "" {
			list.Unknown[h.Name] = why
			list.Healthy = false
		}

		for _, c := range v.certificates(h.Name) {
			list.Certificates = append(list.Certificates, ListedCertificate{CertificateStatus: c,
				UsedBy: certificateUser(c.Path), RenewedBy: renewerOf(c)})
			list.Healthy = list.Healthy && c.State == Healthy
		}
	}
	return list
}

func renewerOf(c CertificateStatus) string {
	switch {
	case c.Problem != "":
		return ""
	case c.CA:
		return "rotation"
	case strings.HasPrefix(c.Path, kubeletDir):
		return "kubelet"
	case c.Path == credential.ExternalEtcdClient || certificateUser(c.Path) == "":
		return "you"
	}
	return "timer"
}

// certificateUser returns the component that presents the certificate in the given file or, for a CA certificate, uses
// it to verify peers.
func certificateUser(file string) string {
	switch name := path.Base(file); {
	case strings.HasSuffix(name, "healthcheck-client.crt"):
		return "Kubewright"
	case path.Dir(file) == credential.PKIDir+"/etcd":
		return "etcd"
	case name == "ca.crt":
		return "all"
	case strings.HasPrefix(name, "apiserver"), strings.HasPrefix(name, "front-proxy-"),
		file == credential.ExternalEtcdClient:
		return "API server"
	case strings.HasPrefix(name, "kubelet"):
		return "kubelet"
	case name == "backup-etcd-client.crt":
		return "backups"
	case name == "admin.conf", name == "super-admin.conf":
		return "Kubewright"
	case name == "controller-manager.conf":
		return "controllers"
	case name == "scheduler.conf":
		return "scheduler"
	}
	return ""
}

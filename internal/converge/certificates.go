package converge

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/rotation"
)

// CertificateList has the keys of a cluster and the certificates on its hosts. As JSON its fields stay as they are.
type CertificateList struct {
	Cluster string    `json:"cluster"`
	Time    time.Time `json:"time"`
	// Healthy says that all hosts answered, and that nothing is expired or unreadable.
	Healthy bool        `json:"healthy"`
	Keys    []KeyStatus `json:"keys"`
	// NoKeys is why none are known.
	NoKeys string `json:"noKeys,omitempty"`
	// Certificates are in the order of their hosts.
	Certificates []ListedCertificate `json:"certificates"`
	// Unknown is, by host, why its certificates are.
	Unknown map[string]string `json:"unknown,omitempty"`
}

// ListedCertificate is one on a host, with what it is for.
type ListedCertificate struct {
	CertificateStatus
	// UsedBy is empty for a file that is not known.
	UsedBy string `json:"usedBy,omitempty"`
	// RenewedBy is "kubelet", "timer" or "rotation"; empty if it cannot be read.
	RenewedBy string `json:"renewedBy,omitempty"`
}

// Certificates lists those of a host, or of all if none is named. It takes no locks, and needs no API.
func (s *Session) Certificates(ctx context.Context, host string) (CertificateList, error) {
	v := seen{cluster: s.o.Cluster, now: time.Now(), found: map[string]resource.Found{}, lost: map[string]string{}}
	v.hosts, v.missing = s.Facts()
	var mu sync.Mutex
	if err := s.fleet.each(ctx, func(m *member) {
		name := m.host.Name
		if _, answered := v.hosts[name]; !answered || host != "" && name != host {
			return
		}
		limited, cancel := context.WithTimeout(ctx, lookTime)
		defer cancel()
		var found resource.Found
		client, err := s.fleet.connected(limited, name)
		if err == nil {
			found, err = client.Look(limited, []resource.Report{credential.CertificatesReport{}})
		}
		mu.Lock()
		defer mu.Unlock()
		if v.found[name] = found; err != nil {
			v.lost[name] = err.Error()
		}
	}); err != nil {
		return CertificateList{}, err
	}
	list := v.certificateList(host)
	keys, err := s.KnownKeys()
	if list.Keys = append([]KeyStatus{}, keys...); err != nil {
		list.NoKeys = err.Error()
	}
	return list, nil
}

// KnownKeys are Keys, if a control plane answered that has some. One that the cluster does without has generation 0.
func (s *Session) KnownKeys() ([]KeyStatus, error) {
	hosts, missing := s.Facts()
	if err := whyNoKeys(s.o.Cluster, hosts, missing); err != nil {
		return nil, err
	}
	keys := s.Keys()
	for i, k := range keys {
		if WithoutKey(s.o.Cluster.Cluster, k.Name) != "" {
			keys[i].Generation = 0
		}
	}
	return keys, nil
}

// WithoutKey says why a cluster cannot have a key; nothing if it can.
func WithoutKey(c *v1alpha1.Cluster, name rotation.Name) string {
	switch {
	case name == rotation.Etcd && c.Etcd.External.Wanted():
		return "etcd is external: rotate its CA there, and change the files of etcd.external"
	case name == rotation.Encryption && c.Encryption.Provider == "none":
		return "encryption.provider is none, so there is no key"
	}
	return ""
}

func whyNoKeys(c *cluster.Cluster, hosts map[string]facts.Host, missing map[string]string) error {
	var unreachable []string
	for _, h := range c.With(v1alpha1.ControlPlane) {
		f, answered := hosts[h.Name]
		if len(f.Kubernetes.CAs) > 0 {
			return nil
		}
		if !answered {
			unreachable = append(unreachable, h.Name+": "+strings.TrimPrefix(missing[h.Name], h.Name+": "))
		}
	}
	if len(unreachable) > 0 {
		return fmt.Errorf("no control plane that has the keys is reachable: %s", strings.Join(unreachable, "; "))
	}
	return errors.New(`there is no cluster yet; "kubewright apply" makes it, with new keys`)
}

// certificateList is what hosts said, without the keys. It is pure.
func (v *seen) certificateList(host string) CertificateList {
	list := CertificateList{Cluster: v.cluster.Name, Time: v.now.UTC().Truncate(time.Second), Healthy: true,
		Certificates: []ListedCertificate{}, Unknown: map[string]string{}}
	for _, h := range v.cluster.Hosts {
		if host != "" && h.Name != host {
			continue
		}
		why := v.unreachable(h.Name)
		if why == "" {
			why = v.found[h.Name].Get(credential.CertificatesReport{}.ID(), &[]credential.CertificateFound{})
		}
		if why != "" {
			list.Unknown[h.Name], list.Healthy = why, false
		}
		for _, c := range v.certificates(h.Name) {
			list.Certificates = append(list.Certificates, ListedCertificate{c, certificateUser(c.Path), renewerOf(c)})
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
	case strings.HasPrefix(c.Path, ofKubelet):
		return "kubelet"
	case c.Path == credential.ExternalEtcdClient || certificateUser(c.Path) == "":
		return "you"
	}
	return "timer"
}

// certificateUser is who shows the certificate of a file, or checks others by its CA.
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

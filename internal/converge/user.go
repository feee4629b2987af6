package converge

import (
	"context"
	"strings"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/agent"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/pki"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/rotation"
)

// Issued is a certificate of a user.
type Issued struct {
	// Certificate, and CA of the API's own certificates; PEM.
	Certificate, CA []byte
	// Host is the control plane that had it signed.
	Host v1alpha1.Host
	// Former are the digests (resource.DigestOf of the DER form) of the CAs that the cluster had before.
	Former []string
}

// Issue has the API sign a user's certificate: the first control plane asks whose API server is ready; if it dies, the
// next. It takes no locks.
func (s *Session) Issue(ctx context.Context, request []byte, ttl time.Duration) (Issued, error) {
	var issued Issued
	err := s.asking(ctx, func(client *agent.Client, from v1alpha1.Host, api kubeapi.API) error {
		certificate, err := client.Certify(ctx, kubeapi.UserCertificate{API: api, Request: request, TTL: ttl})
		if err == nil {
			hosts, _ := s.Facts()
			issued = Issued{Certificate: certificate, CA: s.authority(from.Name), Host: from,
				Former: hosts[from.Name].Kubernetes.Keys.Key(rotation.Kubernetes).Retired}
		}
		return err
	})
	return issued, err
}

// authority is the certificate of the CA of the API's own certificates, as a control plane has it.
func (s *Session) authority(host string) []byte {
	hosts, _ := s.Facts()
	return []byte(hosts[host].Kubernetes.CAs[pki.Kubernetes].Certificate)
}

// answering are the control planes whose API servers are ready.
func answering(c *cluster.Cluster, hosts map[string]facts.Host) []v1alpha1.Host {
	var list []v1alpha1.Host
	for _, h := range c.With(v1alpha1.ControlPlane) {
		if hosts[h.Name].Kubernetes.API {
			list = append(list, h)
		}
	}
	return list
}

// unready is why the API servers of control planes are not, as far as is known.
func unready(c *cluster.Cluster, hosts map[string]facts.Host, missing map[string]string) []string {
	var reasons []string
	for _, h := range c.With(v1alpha1.ControlPlane) {
		why := "its API server is not ready (/readyz)"
		if _, answered := hosts[h.Name]; !answered {
			why = "the host is unreachable: " + strings.TrimPrefix(missing[h.Name], h.Name+": ")
		} else if hosts[h.Name].Kubernetes.Manifests["kube-apiserver.yaml"] == "" {
			why = "it has no API server"
		}
		reasons = append(reasons, h.Name+": "+why)
	}
	return reasons
}

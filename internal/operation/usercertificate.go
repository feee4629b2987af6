package operation

import (
	"context"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Issued holds a newly issued user certificate.
type Issued struct {
	// Certificate is the user's certificate, and CA the CA of the API server's certificates, both in PEM format.
	Certificate, CA []byte
	// Host is the control plane that requested the signature.
	Host v1alpha1.Host
	// Former lists the digests (resource.DigestOf of the DER form) of the cluster's earlier CAs.
	Former []string
}

// Issue requests a user certificate from the API, through the first control plane whose API server is ready. If the
// connection to that host is lost, it tries the next one. It takes no locks.
func Issue(ctx context.Context, s *engine.Session, request []byte, ttl time.Duration) (Issued, error) {
	var issued Issued
	err := s.WithAPI(ctx, func(client *agent.Client, from v1alpha1.Host, api kubeapi.API) error {
		certificate, err := client.Certify(ctx, kubeapi.UserCertificate{API: api, Request: request, TTL: ttl})
		if err == nil {
			hosts, _ := s.Facts()
			issued = Issued{Certificate: certificate, CA: clusterCA(s, from.Name), Host: from,
				Former: hosts[from.Name].Kubernetes.Keys.Key(rotation.Kubernetes).Retired}
		}
		return err
	})
	return issued, err
}

// clusterCA returns a control plane's copy of the CA certificate that signs the API server's certificates.
func clusterCA(s *engine.Session, host string) []byte {
	hosts, _ := s.Facts()
	return []byte(hosts[host].Kubernetes.CAs[pki.Kubernetes].Certificate)
}

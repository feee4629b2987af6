package kubelet

import (
	"net/netip"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/keyuse"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// credentials returns the resource for a kubelet's initial credentials and, if it uses TLS bootstrapping, a resource
// that waits until it has joined. Both are nil for a standalone kubelet.
func credentials(in component.Context, h v1alpha1.Host) (credentials, joined resource.Resource) {
	c := in.Cluster
	client := clientRequest(in, h)
	server := c.EndpointURL()
	if slices.Contains(h.Roles, v1alpha1.ControlPlane) {
		// As with kubeadm, the kubelet uses the local API server, which is never older than the kubelet.
		server = "https://" + c.APIServer(h)
	}

	switch {
	case c.Standalone(h):
		return nil, nil
	case c.RunsStaticPods(h):
		// TLS bootstrapping needs the API, which depends on this kubelet's static Pods.
		return credential.KubeletIdentity{Cluster: c.Name, Server: server, Request: client}, nil
	}
	return credential.KubeletBootstrap{Cluster: c.Name, Server: server, Node: h.Name, Trust: client.Trust},
		credential.KubeletJoined{Node: h.Name}
}

func clientRequest(in component.Context, h v1alpha1.Host) pki.Request {
	return keyuse.Request(in, pki.Request{CA: pki.Kubernetes, CommonName: "system:node:" + h.Name,
		Organizations: []string{"system:nodes"}, Client: true})
}

// reissued returns the kubelet's client and serving certificates, so that they are reissued during a CA rotation. It
// returns nil if the CA has never been rotated.
//
// In a new or adopted cluster, a kubelet gets its first serving certificate in the same way, because the approver does
// not run yet. metrics-server then need not wait for the approver.
func reissued(in component.Context, h v1alpha1.Host) []resource.Resource {
	beingAdopted := in.Hosts[h.Name].Kubernetes.Adoption.Before(facts.AdoptionFinishing)
	neverRotated := in.Keys.Key(rotation.Kubernetes).From == 0 // From is the generation of the previous CA
	needsFirst := beingAdopted || (in.IsCreating() && !in.Hosts[h.Name].Kubernetes.Joined)
	if (neverRotated && !needsFirst) || in.Cluster.Standalone(h) {
		return nil
	}

	client := clientRequest(in, h)
	if needsFirst {
		client.Trust = in.Certificates[pki.Kubernetes]
	}

	// The serving certificate covers the node's name and addresses. A kubelet that needs more SANs requests them
	// through a CSR.
	server := client
	server.Client = false
	server.Server = true
	server.DNSNames = []string{h.Name}

	for _, address := range h.InternalAddresses {
		if a, err := netip.ParseAddr(address); err == nil {
			server.Addresses = append(server.Addresses, a)
		}
	}

	return []resource.Resource{
		credential.KubeletCertificate{Request: client},
		credential.KubeletCertificate{Request: server, Required: needsFirst}, // issued even if the kubelet has none
	}
}

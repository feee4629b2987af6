package kubelet

import (
	"net/netip"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/pki"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/rotation"
)

// credentials are what the kubelet of a host begins with, and that it has been let in; neither where it is standalone.
func credentials(in component.Context, h v1alpha1.Host) (credentials, joined resource.Resource) {
	c, client := in.Cluster, clientRequest(in, h)
	server := c.EndpointURL()
	if slices.Contains(h.Roles, v1alpha1.ControlPlane) {
		// as kubeadm has it, it asks the API server beside it, which is never older than it is
		server = "https://" + c.APIServer(h)
	}
	switch {
	case c.Standalone(h):
		return nil, nil
	case c.Carries(h):
		// The API lets nobody in before static Pods run.
		return credential.KubeletIdentity{Cluster: c.Name, Server: server, Request: client}, nil
	}
	return credential.KubeletBootstrap{Cluster: c.Name, Server: server, Node: h.Name, Trust: client.Trust},
		credential.KubeletJoined{Node: h.Name}
}

func clientRequest(in component.Context, h v1alpha1.Host) pki.Request {
	return in.Request(pki.Request{CA: pki.Kubernetes, CommonName: "system:node:" + h.Name,
		Organizations: []string{"system:nodes"}, Client: true})
}

// reissued are the certificates of a kubelet as they follow rotations of the CA; none before the first.
func reissued(in component.Context, h v1alpha1.Host) []resource.Resource {
	if in.Keys.Key(rotation.Kubernetes).From == 0 || in.Cluster.Standalone(h) {
		return nil
	}
	client := clientRequest(in, h)
	server := client // a kubelet that needs more names asks the API for them
	server.Client, server.Server, server.DNSNames = false, true, []string{h.Name}
	for _, address := range h.InternalAddresses {
		if a, err := netip.ParseAddr(address); err == nil {
			server.Addresses = append(server.Addresses, a)
		}
	}
	return []resource.Resource{
		credential.KubeletCertificate{Request: client}, credential.KubeletCertificate{Request: server},
	}
}

package controlplane

import (
	"net/netip"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/keyuse"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// certificates returns the API server's certificates, which match kubeadm's (cmd/kubeadm/app/phases/certs/certlist.go).
func certificates(in component.Context, h v1alpha1.Host) []resource.Resource {
	c := in.Cluster
	kubeletClientCA := pki.Kubernetes // until a separate kubelet CA issues certificates
	if in.Keys.HasKubeletCA(rotation.Issuing) {
		kubeletClientCA = pki.Kubelet
	}

	server := pki.Request{CA: pki.Kubernetes, CommonName: "kube-apiserver", Server: true}
	server.DNSNames, server.Addresses = apiServerSANs(c, h)
	list := []resource.Resource{certificate(in, "apiserver", server)}
	for _, client := range []struct{ file, authority, name string }{
		{"apiserver-kubelet-client", kubeletClientCA, "kube-apiserver-kubelet-client"},
		{"front-proxy-client", pki.FrontProxy, "front-proxy-client"},
		{"apiserver-etcd-client", pki.Etcd, "kube-apiserver-etcd-client"},
	} {
		if client.authority == pki.Etcd && c.Etcd.External.Wanted() {
			continue // the user supplies the client certificate for an external etcd
		}
		list = append(list, certificate(in, client.file, pki.Request{CA: client.authority, CommonName: client.name,
			Client: true}))
	}
	return list
}

func certificate(in component.Context, file string, r pki.Request) resource.Resource {
	return credential.Certificate{Path: credential.PKIDir + "/" + file, Request: keyuse.Request(in, r)}
}

// apiServerSANs returns the SANs of the API server's serving certificate. They extend kubeadm's (GetAPIServerAltNames
// in cmd/kubeadm/app/util/pkiutil), which include only the first Service address and the first node address. The host's
// SSH address is also included, so that users' kubeconfigs work without further setup.
func apiServerSANs(c *cluster.Cluster, h v1alpha1.Host) (dns []string, addresses []netip.Addr) {
	dns = []string{h.Name, "kubernetes", "kubernetes.default", "kubernetes.default.svc", "kubernetes.default.svc." +
		c.Network.DNSDomain}
	addresses = c.ServiceAddress(1)
	for _, name := range slices.Concat(h.InternalAddresses, c.EndpointNames(), []string{h.Address},
		c.Cluster.APIServer.ExtraSANs) {
		if a, err := netip.ParseAddr(name); err != nil {
			dns = lists.AppendNew(dns, name)
		} else {
			addresses = lists.AppendNew(addresses, a)
		}
	}
	return dns, addresses
}

// kubeconfigs returns the same kubeconfigs as kubeadm (getKubeConfigSpecsBase in cmd/kubeadm/app/phases/kubeconfig).
// The controller manager and the scheduler use the local API server, which is never older than they are, as the version
// skew policy requires. Administrators use the cluster endpoint. super-admin.conf, which works before any RBAC rules
// exist, is written to every control plane node, because no node is the designated first one.
func kubeconfigs(in component.Context, h v1alpha1.Host) []resource.Resource {
	c := in.Cluster
	var list []resource.Resource
	for _, k := range []struct {
		file, server, user string
		groups             []string
	}{
		{"admin.conf", c.EndpointURL(), "kubernetes-admin", []string{"kubeadm:cluster-admins"}},
		{"super-admin.conf", c.EndpointURL(), "kubernetes-super-admin", []string{"system:masters"}},
		{controllerManagerConf, localURL(c, h), "system:kube-controller-manager", nil},
		{schedulerConf, localURL(c, h), "system:kube-scheduler", nil},
	} {
		list = append(list, credential.Kubeconfig{Path: kubernetesDir + "/" + k.file, Cluster: c.Name, Server: k.server,
			Request: keyuse.Request(in, pki.Request{CA: pki.Kubernetes, CommonName: k.user, Organizations: k.groups,
				Client: true})})
	}
	return list
}

const (
	controllerManagerConf = "controller-manager.conf"
	schedulerConf         = "scheduler.conf"
)

package controlplane

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/staticpod"
)

// encryptionFile says what etcd holds encrypted, and by which keys; all control planes share it.
const encryptionFile = kubernetesDir + "/encryption.yaml"

// apiServerPod is an API server as kubeadm 1.37 runs it (GetStaticPodSpecs in
// cmd/kubeadm/app/phases/controlplane/manifests.go).
func apiServerPod(c *cluster.Cluster, h v1alpha1.Host, hosts map[string]facts.Host, image string) corev1.Pod {
	asked := staticpod.Endpoint{Scheme: corev1.URISchemeHTTPS, Host: cluster.NodeAddress(h)}
	return staticpod.Pod(corev1.Container{
		Name: apiServer, Image: image,
		Command:        staticpod.Command(apiServer, apiServerFlags(c, h), apiServerArgs(c, hosts, h.Name)),
		Resources:      staticpod.Requests(map[corev1.ResourceName]string{corev1.ResourceCPU: "250m"}),
		LivenessProbe:  asked.Liveness(c.Health("/livez")),
		ReadinessProbe: asked.Readiness(c.Health("/readyz")),
		StartupProbe:   asked.Startup(c.Health("/livez")),
		Ports:          staticpod.Port(int32(c.Cluster.APIServer.Port)),
	}, apiServerMounts(c, h, hosts[h.Name]),
		map[string]string{"kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint": c.APIServer(h)})
}

// apiServerFlags are kubeadm's (getAPIServerCommand), and those for audit, encryption and anonymous requests, which it
// leaves to users.
func apiServerFlags(c *cluster.Cluster, h v1alpha1.Host) map[string]string {
	const pki = credential.PKIDir
	flags := map[string]string{
		"advertise-address":                  cluster.NodeAddress(h),
		"service-cluster-ip-range":           strings.Join(c.Network.ServiceRanges, ","),
		"service-account-key-file":           pki + "/sa.pub",
		"service-account-signing-key-file":   pki + "/sa.key",
		"client-ca-file":                     pki + "/ca.crt",
		"tls-cert-file":                      pki + "/apiserver.crt",
		"tls-private-key-file":               pki + "/apiserver.key",
		"kubelet-client-certificate":         pki + "/apiserver-kubelet-client.crt",
		"kubelet-client-key":                 pki + "/apiserver-kubelet-client.key",
		"enable-bootstrap-token-auth":        "true",
		"secure-port":                        strconv.Itoa(c.Cluster.APIServer.Port),
		"allow-privileged":                   "true",
		"kubelet-preferred-address-types":    "InternalIP,ExternalIP,Hostname",
		"requestheader-username-headers":     "X-Remote-User",
		"requestheader-group-headers":        "X-Remote-Group",
		"requestheader-extra-headers-prefix": "X-Remote-Extra-",
		"requestheader-client-ca-file":       pki + "/front-proxy-ca.crt",
		"requestheader-allowed-names":        "front-proxy-client",
		"proxy-client-cert-file":             pki + "/front-proxy-client.crt",
		"proxy-client-key-file":              pki + "/front-proxy-client.key",
	}
	maps.Copy(flags, etcdFlags(c, h))
	maps.Copy(flags, apiServerLists(c))
	maps.Copy(flags, ownAPIServerFlags(c))
	return flags
}

// apiServerLists are those of kubeadm's flags that the user's are added to.
func apiServerLists(c *cluster.Cluster) map[string]string {
	extra := c.Cluster.APIServer.ExtraArgs
	flags := map[string]string{issuerFlag: issuer(c)}
	if plugins := admissionPlugins(c); plugins != "" {
		flags[pluginsFlag] = plugins
	}
	if _, structured := extra["authorization-config"]; !structured {
		flags["authorization-mode"] = "Node,RBAC"
	}
	if _, given := extra[audiencesFlag]; given { // otherwise they are the issuers
		flags[audiencesFlag] = strings.Join(issuers(c), ",")
	}
	return flags
}

// ownAPIServerFlags are those that kubeadm does not give them itself.
func ownAPIServerFlags(c *cluster.Cluster) map[string]string {
	flags := map[string]string{
		// The kubelets' serving certificates are of the cluster's CA here, so they are verified; kubeadm's are of their
		// own making.
		"kubelet-certificate-authority": credential.PKIDir + "/ca.crt",
		"authentication-config":         authenticationPath(c),
		// One that ends takes itself out of the Service "kubernetes" at once, but kube-proxies need a moment to follow.
		"shutdown-delay-duration": "3s",
		// Without it an API server that ends waits for its watches, which last for half an hour: it is killed after 30
		// s, with what it was asked meanwhile.
		"shutdown-watch-termination-grace-period": "10s",
		// What comes while it ends is told to come again, which clients do by themselves, instead of being
		// disconnected.
		"shutdown-send-retry-after": "true",
		// Clients keep their connections for ever otherwise: after a rolling restart, the last API server has none.
		"goaway-chance": "0.001",
	}
	maps.Copy(flags, hardened())
	if !c.Cluster.APIServer.OwnAdmission() {
		flags[v1alpha1.AdmissionFlag] = admissionFile
	}
	if c.ControlPlane.Standalone {
		// There is no kube-proxy on its host: it asks aggregated API servers at the addresses of their Pods, which are
		// those of their hosts.
		flags["enable-aggregator-routing"] = "true"
	}
	if e := c.EventsEtcd(); len(e.Hosts) > 0 {
		// All of its members, in the order of the file: an API server that is started is to come up when the one beside
		// it is gone, and kubeadm gives all hosts the same.
		flags["etcd-servers-overrides"] = "/events#" + strings.Join(serversOf(e, v1alpha1.Host{}), ";")
	}
	if !c.Audit.Disabled {
		maps.Copy(flags, auditFlags(c))
	}
	if c.Encrypts() {
		flags["encryption-provider-config"] = encryptionFile
	}
	return flags
}

// etcdFlags say where its data is, and how it comes to it.
func etcdFlags(c *cluster.Cluster, h v1alpha1.Host) map[string]string {
	if e := c.Etcd.External; e.Wanted() {
		const dir = etcdmember.ExternalDir
		return map[string]string{
			"etcd-servers": strings.Join(e.Endpoints, ","), "etcd-prefix": e.Prefix, "etcd-cafile": dir + "/ca.crt",
			"etcd-certfile": dir + "/client.crt", "etcd-keyfile": dir + "/client.key",
		}
	}
	return map[string]string{
		"etcd-servers": strings.Join(etcdServers(c, h), ","), "etcd-cafile": credential.PKIDir + "/etcd/ca.crt",
		"etcd-certfile": credential.PKIDir + "/apiserver-etcd-client.crt", "etcd-keyfile": credential.PKIDir +
			"/apiserver-etcd-client.key",
	}
}

// etcdServers is the member on the host itself, as kubeadm has it, or all of them where there is none.
func etcdServers(c *cluster.Cluster, h v1alpha1.Host) []string {
	e := c.MainEtcd()
	if e.Carries(h.Name) {
		return []string{e.LocalURL(h)}
	}
	return serversOf(e, h)
}

// serversOf are all members of an etcd, that of the host itself first.
func serversOf(e cluster.EtcdCluster, h v1alpha1.Host) []string {
	var list []string
	for _, m := range e.Hosts {
		if m.Name == h.Name {
			list = slices.Insert(list, 0, e.ClientURL(m))
		} else {
			list = append(list, e.ClientURL(m))
		}
	}
	return list
}

func apiServerMounts(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) []staticpod.Mount {
	has := append(append(trustedCAs(f), keys), ownAPIServerMounts(c)...)
	return component.OptionsOf(c, apiServer).Mounts(c, h, has...)
}

// ownAPIServerMounts are those that kubeadm does not give them itself.
func ownAPIServerMounts(c *cluster.Cluster) []staticpod.Mount {
	mounts := []staticpod.Mount{file("authentication", authenticationPath(c))}
	if !c.Cluster.APIServer.OwnAdmission() {
		mounts = append(mounts, file("admission", admissionFile))
	}
	if !c.Audit.Disabled {
		mounts = append(mounts, file("audit-policy", AuditPolicyFile),
			staticpod.Mount{Name: "audit-logs", Path: auditDir, Type: corev1.HostPathDirectoryOrCreate, Writable: true})
	}
	if c.Encrypts() {
		mounts = append(mounts, file("encryption", encryptionFile))
	}
	return mounts
}

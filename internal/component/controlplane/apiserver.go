package controlplane

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// encryptionFile is the EncryptionConfiguration, which lists the resources encrypted at rest and their keys. It is
// identical on all control plane nodes.
const encryptionFile = kubernetesDir + "/encryption.yaml"

// apiServerPod returns the API server's static Pod, modeled on kubeadm 1.37 (GetStaticPodSpecs in
// cmd/kubeadm/app/phases/controlplane/manifests.go).
func apiServerPod(c *cluster.Cluster, h v1alpha1.Host, hosts map[string]facts.Host, image string) corev1.Pod {
	endpoint := staticpod.Endpoint{Scheme: corev1.URISchemeHTTPS, Host: cluster.NodeAddress(h)}
	flags := apiServerFlags(c, h)
	if hosts[h.Name].Kubernetes.Adoption.Before(facts.AdoptionFinishing) {
		delete(flags, "kubelet-certificate-authority") // some kubelets still have self-signed certificates
	}
	if postponesGoaway(c, h, hosts) {
		delete(flags, goawayFlag)
	}

	return staticpod.Pod(corev1.Container{
		Name: apiServer, Image: image,
		Command:        staticpod.Command(apiServer, flags, apiServerArgs(c, hosts, h.Name)),
		Resources:      staticpod.Requests(map[corev1.ResourceName]string{corev1.ResourceCPU: "250m"}),
		LivenessProbe:  endpoint.Liveness(c.Health("/livez")),
		ReadinessProbe: endpoint.Readiness(c.Health("/readyz")),
		StartupProbe:   endpoint.Startup(c.Health("/livez")),
		Ports:          staticpod.Port(int32(c.Cluster.APIServer.Port)),
	}, apiServerMounts(c, h, hosts[h.Name]),
		map[string]string{"kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint": c.APIServer(h)})
}

// apiServerFlags returns kubeadm's flags (getAPIServerCommand) plus the flags for auditing, encryption and anonymous
// requests, which kubeadm leaves to users.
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

// apiServerLists returns kubeadm's list-valued flags. The user's values are merged into these instead of replacing
// them.
func apiServerLists(c *cluster.Cluster) map[string]string {
	extra := c.Cluster.APIServer.ExtraArgs
	flags := map[string]string{issuerFlag: issuer(c)}
	if plugins := admissionPlugins(c); plugins != "" {
		flags[pluginsFlag] = plugins
	}
	if _, structured := extra["authorization-config"]; !structured {
		flags["authorization-mode"] = "Node,RBAC"
	}
	if _, given := extra[audiencesFlag]; given { // by default the audiences are the issuers
		flags[audiencesFlag] = strings.Join(issuers(c), ",")
	}
	return flags
}

// ownAPIServerFlags returns the API server flags that Kubewright sets and kubeadm does not.
func ownAPIServerFlags(c *cluster.Cluster) map[string]string {
	flags := map[string]string{
		// The cluster CA signs the kubelet serving certificates, so they can be verified. With kubeadm they are
		// self-signed.
		"kubelet-certificate-authority": credential.PKIDir + "/ca.crt",
		"authentication-config":         authenticationPath(c),
		// A terminating API server removes itself from the "kubernetes" Service immediately, but kube-proxy needs a
		// moment to catch up.
		"shutdown-delay-duration": "3s",
		// Without this flag a terminating API server waits for its watches, which last half an hour. It is then killed
		// after 30 s, and requests in flight are lost.
		"shutdown-watch-termination-grace-period": "10s",
		// During shutdown, respond with Retry-After instead of dropping the connection. Clients retry automatically.
		"shutdown-send-retry-after": "true",
	}

	if rebalances(c) { // there are several API servers, among which GOAWAY spreads long-lived connections
		flags[goawayFlag] = goawayChance
	}
	maps.Copy(flags, hardened())
	if !c.Cluster.APIServer.OwnAdmission() { // unless the user supplies an admission configuration
		flags[v1alpha1.AdmissionFlag] = admissionFile
	}
	if c.ControlPlane.Standalone {
		// A standalone host has no kube-proxy, so the API server connects to the Pod addresses of aggregated API
		// servers. Those Pods use the host network.
		flags["enable-aggregator-routing"] = "true"
	}

	noPreferredHost := v1alpha1.Host{}
	eventsURLs := append(serversOf(c.EventsEtcd(), noPreferredHost), c.Etcd.External.EventsEndpoints...)
	if len(eventsURLs) > 0 {
		// List all members, in the order of the cluster file. An API server must be able to start while its local
		// member is down, and kubeadm uses the same flags on all hosts.
		flags["etcd-servers-overrides"] = "/events#" + strings.Join(eventsURLs, ";")
	}
	if !c.Audit.Disabled {
		maps.Copy(flags, auditFlags(c))
	}
	if c.Encrypts() {
		flags["encryption-provider-config"] = encryptionFile
	}
	return flags
}

// etcdFlags returns the flags for the etcd endpoints and client credentials.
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

// etcdServers returns the URL of the local etcd member, as kubeadm does, or the URLs of all members if h has none.
func etcdServers(c *cluster.Cluster, h v1alpha1.Host) []string {
	e := c.MainEtcd()
	if e.HasHost(h.Name) {
		return []string{e.LocalURL(h)}
	}
	return serversOf(e, h)
}

// serversOf returns the client URLs of all members of e, with the member on h first.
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
	has := append(append(trustedCAs(f), pkiMount), ownAPIServerMounts(c)...)
	return component.OptionsOf(c, apiServer).Mounts(c, h, has...)
}

// ownAPIServerMounts returns the API server mounts that Kubewright adds to kubeadm's.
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

package network

import (
	_ "embed"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

var (
	//go:embed calico-node.yaml
	nodeManifest string
	//go:embed calico-typha.yaml
	typhaManifest string
	//go:embed calico-controllers.yaml
	controllersManifest string
)

// Owner labels of Calico's objects. CRDs and IP pools are never pruned, because that would delete users' policies and
// the address allocations.
const (
	calicoOwner     = "calico"
	calicoDataOwner = "calico-data"
)

// asObjects converts decoded manifests into objects with an owner label.
func asObjects(in component.Context, owner string, list []map[string]any) (objects []kubeapi.Object, err error) {
	for _, object := range list {
		one, err := kubeapi.ObjectsOf(in.API, owner, "${object}", map[string]any{"object": object})
		if err != nil {
			return nil, err
		}
		objects = append(objects, one...)
	}
	return objects, nil
}

// calicoWorkloads returns Calico's workloads and their RBAC objects.
func calicoWorkloads(in component.Context, release calicoRelease) ([]kubeapi.Object, error) {
	network := in.Cluster.Network
	manifests := []string{nodeManifest}
	if in.Cluster.TyphaReplicas() > 0 {
		manifests = append(manifests, typhaManifest)
	}
	if network.Plugin == v1alpha1.Calico {
		manifests = append(manifests, controllersManifest)
	}

	var startupProbe any
	if speaksBGP(network) { // not -bird-ready: the first node to start BGP has no peer and would stall the rollout
		startupProbe = map[string]any{"periodSeconds": 5, "timeoutSeconds": 20, "failureThreshold": 60,
			"exec": map[string]any{"command": []string{"/bin/calico-node", "-bird-live"}}}
	}

	values := map[string]any{
		"endpoint": in.Cluster.Endpoint.Name, "port": strconv.Itoa(in.Cluster.Cluster.APIServer.Port),
		"env": calicoEnv(in.Cluster), "started": startupProbe, "replicas": in.Cluster.TyphaReplicas(),
		"usesPodCIDR": strconv.FormatBool(network.Plugin != v1alpha1.Calico),
		// This annotation restarts calico-node when a key rotation has issued new service account tokens.
		"tokens": in.Keys.At(rotation.ServiceAccounts, rotation.Issued),
	}
	for container := range calicoImages() {
		values[container] = release.images[container]
	}

	roles, rolesErr := asObjects(in, calicoOwner, release.roles)
	objects, err := kubeapi.ObjectsOf(in.API, calicoOwner, strings.Join(manifests, "---\n"), values)
	return append(roles, objects...), errors.Join(rolesErr, err)
}

// calicoEnv returns the environment of calico-node (docs.tigera.io/calico/3.28/reference/configure-calico-node).
func calicoEnv(c *cluster.Cluster) []any {
	network := c.Network
	v4, v6 := families(network)
	env := map[string]string{
		"KUBERNETES_SERVICE_HOST": c.Endpoint.Name, "KUBERNETES_SERVICE_PORT": strconv.Itoa(c.Cluster.APIServer.Port),
		"DATASTORE_TYPE": "kubernetes", "WAIT_FOR_DATASTORE": "true", "CLUSTER_TYPE": "k8s",
		"NO_DEFAULT_POOLS": "true", "CALICO_DISABLE_FILE_LOGGING": "true",

		"FELIX_DEFAULTENDPOINTTOHOSTACTION": "ACCEPT", "FELIX_IPV6SUPPORT": strconv.FormatBool(v6),
		"FELIX_HEALTHENABLED": "true", "FELIX_HEALTHHOST": "127.0.0.1", "FELIX_USAGEREPORTINGENABLED": "false",
		// Match kube-proxy. Otherwise Felix guesses from the existing rules.
		"FELIX_IPTABLESBACKEND": "NFT",
		// Both need eBPF programs, which bundles do not contain.
		"FELIX_XDPENABLED": "false", "FELIX_BPFENABLED": "false",
	}

	if c.TyphaReplicas() > 0 {
		env["FELIX_TYPHAK8SSERVICENAME"] = "calico-typha"
	}
	if network.Plugin == v1alpha1.Calico {
		maps.Copy(env, routingEnv(network, v4, v6))
	} else {
		env["CALICO_NETWORKING_BACKEND"] = "none"
		env["USE_POD_CIDR"] = "true"
	}

	list := []any{map[string]any{"name": "NODENAME",
		"valueFrom": map[string]any{"fieldRef": map[string]any{"apiVersion": "v1", "fieldPath": "spec.nodeName"}}}}
	for _, name := range slices.Sorted(maps.Keys(env)) {
		list = append(list, map[string]any{"name": name, "value": env[name]})
	}
	return list
}

// routingEnv returns the environment that makes Calico route Pod traffic between the nodes' InternalIP addresses.
func routingEnv(n v1alpha1.Network, v4, v6 bool) map[string]string {
	env := map[string]string{"CALICO_NETWORKING_BACKEND": "vxlan",
		"FELIX_FEATUREGATES": "DeleteConflictingRoutes=enabled"} // routes left by BIRD
	if speaksBGP(n) {
		env["CALICO_NETWORKING_BACKEND"] = "bird"
	}

	for name, familyEnabled := range map[string]bool{"IP": v4, "IP6": v6} {
		env[name] = "none"
		if familyEnabled {
			env[name] = "autodetect"
			env[name+"_AUTODETECTION_METHOD"] = "kubernetes-internal-ip"
		}
	}

	if !v4 {
		// The router ID defaults to the IPv4 address. Without one, derive it from the node name.
		env["CALICO_ROUTER_ID"] = "hash"
	}
	if mtu := strconv.Itoa(n.MTU); n.MTU > 0 {
		env["FELIX_IPINIPMTU"] = mtu
		env["FELIX_VXLANMTU"] = mtu
		env["FELIX_VXLANMTUV6"] = mtu
	}
	return env
}

// calicoPools returns an IPPool for each Pod CIDR. Users may set the fields that are not set here.
func calicoPools(n v1alpha1.Network) (pools []map[string]any) {
	sizes := blockSizes(n)
	for _, cidr := range slices.Sorted(maps.Keys(sizes)) {
		spec := map[string]any{"cidr": cidr, "blockSize": sizes[cidr], "natOutgoing": *n.Masquerade,
			"vxlanMode": "Never", "ipipMode": "Never"}
		// The kind of tunnel names the field that enables it: vxlanMode or ipipMode.
		if kind, crossSubnetOnly := n.Calico.Tunnel(); crossSubnetOnly {
			spec[kind+"Mode"] = "CrossSubnet"
		} else if kind != "none" {
			spec[kind+"Mode"] = "Always"
		}

		name := "default-ipv4-ippool"
		if strings.Contains(cidr, ":") {
			name = "default-ipv6-ippool"
		}
		pools = append(pools, map[string]any{"apiVersion": "crd.projectcalico.org/v1", "kind": "IPPool",
			"metadata": map[string]any{"name": name}, "spec": spec})
	}
	return pools
}

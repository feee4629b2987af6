package fromcluster

import (
	"net/netip"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/kube"
)

var (
	dnsDeployment  = systemObject("apps/v1", "Deployment", "coredns")
	dnsConfigMap   = systemObject("v1", "ConfigMap", "coredns")
	dnsService     = systemObject("v1", "Service", "kube-dns")
	proxyDaemonSet = systemObject("apps/v1", "DaemonSet", "kube-proxy")
	proxyConfigMap = systemObject("v1", "ConfigMap", "kube-proxy")

	metricsAPI = kube.Ref{APIVersion: "apiregistration.k8s.io/v1", Kind: "APIService", Name: "v1beta1.metrics.k8s.io"}
)

func systemObject(apiVersion, kind, name string) kube.Ref {
	return kube.Ref{APIVersion: apiVersion, Kind: kind, Namespace: "kube-system", Name: name}
}

// comparedObjects returns the objects that users edit and Kubewright overwrites.
func comparedObjects() []kube.Ref {
	return []kube.Ref{dnsDeployment, dnsConfigMap, proxyDaemonSet, proxyConfigMap,
		dnsService, systemObject("policy/v1", "PodDisruptionBudget", "coredns"),
		{APIVersion: "rbac.authorization.k8s.io/v1", Kind: "ClusterRole", Name: "system:coredns"}}
}

// serverDefaults lists the values that the API server fills in, as the name of a field and JSON.
const serverDefaults = `revisionHistoryLimit=10 progressDeadlineSeconds=600 maxSurge="25%" maxSurge=0 maxUnavailable=1
	terminationMessagePath="/dev/termination-log" terminationMessagePolicy="File" restartPolicy="Always"
	schedulerName="default-scheduler" terminationGracePeriodSeconds=30 dnsPolicy="ClusterFirst" defaultMode=420
	periodSeconds=10 timeoutSeconds=1 successThreshold=1 failureThreshold=3 apiVersion="v1" type="" readOnly=false
	type="ClusterIP" sessionAffinity="None" internalTrafficPolicy="Cluster" ipFamilyPolicy="SingleStack"`

// derivedFields lists the fields that follow from other settings, or that are not settings.
const derivedFields = "serviceAccount clusterIPs ipFamilies kubeconfig.conf kubectl.kubernetes.io/restartedAt"

// objectSettings returns the settings of an API object, which may be nil. It omits server defaults, derived fields and
// the main container's image, which the bundle replaces.
func objectSettings(ref kube.Ref, object map[string]any) settings {
	all := settings{}
	area := ref.String()
	all.flatten(area, map[string]any{"spec": object["spec"], "data": object["data"], "rules": object["rules"]})
	all.remove(area, func(s setting) bool {
		return oneOf(s.leaf()+"="+encode(s.value), serverDefaults) ||
			oneOf(s.leaf(), derivedFields) ||
			(s.leaf() == "image" && slices.Contains(s.path, entryWith("name", ref.Name)))
	})

	// kube-proxy's configuration is YAML inside its ConfigMap. Compare it field by field.
	var config map[string]any
	if text := all.text(area, "data", "config.conf"); ref == proxyConfigMap && text != "" &&
		unmarshalYAML([]byte(text), &config) == nil {
		all.take(area, "data", "config.conf")
		all.addProxyConfig(config)
	}
	return all
}

// addProxyConfig adds the settings of a KubeProxyConfiguration, and spells out the defaults of its mode and addresses.
func (all settings) addProxyConfig(config map[string]any) {
	// kubeadm writes zeros for the fields that are not set, except for these pointers.
	const pointers = "maxPerCore min tcpEstablishedTimeout tcpCloseWaitTimeout localhostNodePorts masqueradeBit " +
		"oomScoreAdj"
	all.flatten(proxyConfig, config)
	all.remove(proxyConfig, func(s setting) bool {
		return isZero(s.value) && !oneOf(s.leaf(), pointers) && s.path[0] != "featureGates"
	})
	all.setDefault(proxyConfig, v1alpha1.IPTables, "mode")
	all.setDefault(proxyConfig, "0.0.0.0:10256", "healthzBindAddress")
	all.setDefault(proxyConfig, "127.0.0.1:10249", "metricsBindAddress")
	if a, err := netip.ParseAddr(all.text(proxyConfig, "metricsBindAddress")); err == nil { // the port is optional
		all.set(proxyConfig, netip.AddrPortFrom(a, 10249).String(), "metricsBindAddress")
	}
}

func (o *observed) exists(ref kube.Ref) bool { return o.Objects[ref.String()] != nil }

// lostInObjects returns the settings that applying the rendered objects would lose.
func (o *observed) lostInObjects(r rendered) (lost []setting) {
	for _, ref := range comparedObjects() {
		if after, applied := r.objects[ref]; applied {
			lost = append(lost, objectSettings(ref, o.Objects[ref.String()]).lostIn(objectSettings(ref, after))...)
		}
	}
	return lost
}

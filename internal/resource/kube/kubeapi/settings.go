package kubeapi

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Component returns the value of the object's ComponentLabel.
func (k Object) Component() string {
	var o metav1.PartialObjectMetadata
	_ = json.Unmarshal(k.Object, &o) // an invalid object belongs to no component
	return o.Labels[ComponentLabel]
}

// Patchable reports whether the cluster file's patches may change the object. That excludes generated Secrets, CRDs,
// Calico's IP pools, and the objects with which nodes join and get certificates.
func (k Object) Patchable() bool {
	return slices.Contains([]string{"dns", "kube-proxy", "pod-network", "calico", "metrics-server", "local-storage",
		"metallb", "traefik", "runtime-classes", "network-policy"}, k.Component()) && k.meta().Kind != secretKind
}

// HowToKeep returns advice on how to keep a manual edit of a field that an apply would revert: usually the setting or
// the patch to put in the cluster file. field is a path as the plan shows it, such as "spec.replicas".
func (k Object) HowToKeep(field string) string {
	r := k.Ref()
	setting := map[string]string{
		"coredns data.Corefile":        "addons.coreDNS.extraLines, zones, upstream or corefile",
		"coredns spec.replicas":        "addons.coreDNS.replicas",
		"metrics-server spec.replicas": "addons.metricsServer.replicas",
		"traefik spec.replicas":        "addons.ingress.replicas",
		"calico-typha spec.replicas":   "network.calico.typha",
		"kube-proxy data.config.conf":  "kubeProxy.config",
		"kubelet-config data.kubelet":  "kubelet.config",
	}[r.Name+" "+field]

	entry := fmt.Sprintf("an entry of patches with target: {kind: %s, name: %s}", r.Kind, r.Name)
	switch {
	case r.Kind == "IPAddressPool" && field == "spec.addresses":
		return "set addons.loadBalancer.addresses"
	case strings.HasSuffix(field, "/is-default-class]"):
		return "remove that annotation from the other default class"
	case setting != "" && field == "spec.replicas":
		return "set " + setting + ", or put ignore: [/spec/replicas] in " + entry
	case setting != "":
		return "set " + setting
	case k.Patchable():
		return "set or ignore the field in " + entry
	}
	return "use the matching setting of the cluster file, if there is one; patches cannot change this object"
}

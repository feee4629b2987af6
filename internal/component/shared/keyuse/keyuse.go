// Package keyuse lets components that use certificates and keys follow the stages of a key rotation.
package keyuse

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// Request completes a certificate request with the key algorithm and validity from the cluster file, and with the CA
// that signs at the current stage of a CA rotation.
func Request(c component.Context, r pki.Request) pki.Request {
	k := c.Keys.OfCA(r.CA)
	r.Algorithm, r.Validity = pki.Algorithm(c.Cluster.Certificates.Algorithm), c.Cluster.CertificateValidity()
	r.Trust = k.Trust()
	r.Chain = k.LeafChain()
	return r
}

// Goal returns the goal to which a host's steps contribute when they switch the host's components to the keys of
// the current key rotation stage.
func Goal(c component.Context, h v1alpha1.Host) plan.Goal {
	if c.Urgent && cluster.RoleGroupOf(h) == cluster.Workers && !c.Cluster.RunsStaticPods(h) {
		return component.KeysOnWorkers
	}
	return component.KeysInUse
}

// Mark annotates a Pod with markers for the keys that it reads only at startup (see rotation.State). A key rotation
// changes the markers, which restarts the Pod.
func Mark(pod *corev1.Pod, marks ...string) {
	marks = slices.DeleteFunc(marks, func(m string) bool { return m == "" })
	if len(marks) > 0 {
		metav1.SetMetaDataAnnotation(&pod.ObjectMeta, facts.KeysAnnotation, strings.Join(marks, ", "))
	}
}

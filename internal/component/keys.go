package component

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/pki"
	"github.com/kubewright/kubewright/internal/plan"
)

// Request is one for a key and a time as the cluster file says them, by the CA that signs at this stage.
func (c Context) Request(r pki.Request) pki.Request {
	k := c.Keys.OfCA(r.CA)
	r.Algorithm, r.Validity = pki.Algorithm(c.Cluster.Certificates.Algorithm), c.Cluster.CertificateValidity()
	r.Trust, r.Chain = k.Trust(), k.LeafChain()
	return r
}

// KeysInUse is what steps of a host provide that have its programs use the keys of this stage.
func (c Context) KeysInUse(h v1alpha1.Host) plan.Goal {
	if c.Urgent && cluster.GroupOf(h) == cluster.Workers && !c.Cluster.Carries(h) {
		return KeysOnWorkers
	}
	return KeysInUse
}

// MarkKeys has a Pod be replaced when the marks change of keys that it reads only when it starts (rotation.State).
func MarkKeys(pod *corev1.Pod, marks ...string) {
	if marks = slices.DeleteFunc(marks, func(m string) bool { return m == "" }); len(marks) > 0 {
		metav1.SetMetaDataAnnotation(&pod.ObjectMeta, facts.KeysAnnotation, strings.Join(marks, ", "))
	}
}

package objectrecovery

import (
	"cmp"
	"io"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/access"
	"github.com/kubewright/kubewright/internal/resource/kube/ownership"
)

// step is the decision on an object, and later its outcome.
type step struct {
	*candidate
	// skip is empty if the object is to be recovered.
	skip    Reason
	message string
	// emptyVolume makes a claim request a new volume.
	emptyVolume bool
	// takenAddresses lists the cluster IPs and node ports that a Service must give up.
	takenAddresses []string
	// claims lists the claims that must be recovered first, because this object would create empty ones instead.
	claims []*step

	// content is the whole object in the spool, once it has been fetched.
	content *io.SectionReader
	// uid is set once the object exists in the live cluster. failure is the reason why it is not fully recovered.
	uid     types.UID
	failure string
}

// decide returns a step for each object, in the order of their creation.
func decide(request Request, found observation) []*step {
	var steps []*step
	for _, c := range found.candidates {
		s := &step{candidate: c}
		s.skip, s.message = c.skipReason(request)
		switch {
		case c.is(claimKind):
			s.decideVolume(request.EmptyVolumes)
		case s.skip != "":
		case c.is(serviceKind):
			s.giveUpAddresses(found.addresses)
		case c.isToken():
			s.message = "gets a token from Kubernetes"
		case c.isDefaultAccount() && c.live != nil:
			s.message = "exists without settings, and gets those of the backup"
		}
		steps = append(steps, s)
	}
	protectClaims(steps)

	for kind, err := range found.unreadable {
		steps = append(steps, &step{candidate: &candidate{ref: kind}, skip: Unreadable, message: err.Error()})
	}
	slices.SortFunc(steps, func(a, b *step) int {
		return cmp.Or(compareStages(a, b), cmp.Compare(kindOf(a.ref), kindOf(b.ref)),
			cmp.Compare(a.ref.Name, b.ref.Name))
	})
	return steps
}

// compareStages orders steps. Those of the same stage may run concurrently. A Service that gets new addresses follows
// the others, so that it cannot take theirs.
func compareStages(a, b *step) int {
	return cmp.Or(cmp.Compare(rank(a.ref), rank(b.ref)),
		cmp.Compare(min(1, len(a.takenAddresses)), min(1, len(b.takenAddresses))))
}

// skipReason returns the reason why an object is not recovered, or "", and a message with details.
func (c *candidate) skipReason(request Request) (_ Reason, message string) {
	switch inherent := c.inherentReason(); {
	case inherent != "":
		return inherent, ""
	case c.kindMissing:
		return KindMissing, ""
	case c.live != nil && c.live.GetDeletionTimestamp() != nil:
		return Terminating, ""
	case c.live != nil && !c.lostAccountSettings():
		return Exists, ""
	case c.is(roleBindingKind, "Cluster"+roleBindingKind) && strings.HasPrefix(c.ref.Name, access.Prefix):
		return Credential, ""
	case c.named: // the remaining rules only guess what the user wants
		return "", ""
	case c.is(roleBindingKind) && !request.RoleBindings:
		return RoleBinding, describeBinding(c.saved)
	case c.is(roleBindingKind):
		return "", describeBinding(c.saved)
	case c.tokenWouldRevive:
		return RevokedToken, ""
	case c.releaseInstalled:
		return Superseded, ""
	case c.hasFinished():
		return Finished, ""
	case c.saved.GetDeletionTimestamp() != nil && !c.is(claimKind): // a claim stays in use while it is being deleted
		return Deleted, ""
	}
	return "", ""
}

// inherentReason returns the reason to skip an object whatever the state of the live cluster, or "".
func (c *candidate) inherentReason() Reason {
	switch {
	case c.named:
		return ""
	case c.isGenerated():
		return Generated
	case c.isControlled():
		return Controlled
	}
	return ""
}

func (c *candidate) is(kinds ...string) bool { return slices.Contains(kinds, kindOf(c.ref)) }

func (c *candidate) isGenerated() bool {
	return c.is("Event", "Lease.coordination.k8s.io") || ownership.IsReserved(c.ref) ||
		(c.is(configMapKind) && c.ref.Name == "kube-root-ca.crt") ||
		(c.is("Endpoints") && c.saved.GetLabels()["endpoints.kubernetes.io/managed-by"] == "endpoint-controller")
}

// isControlled reports whether a controller creates an equivalent object. It cannot do that for an object with data:
// it would create an empty claim, or generate a password that the recovered volumes do not know.
func (c *candidate) isControlled() bool {
	owners := c.saved.GetOwnerReferences()
	pod, belongsToPod := lists.Find(owners, isPod)
	switch {
	case c.is(claimKind): // only the claim of an ephemeral volume lives as long as its Pod
		return belongsToPod && strings.HasPrefix(c.ref.Name, pod.Name+"-")
	case c.is(secretKind, configMapKind):
		return belongsToPod
	}
	return belongsToPod || metav1.GetControllerOfNoCopy(c.saved) != nil
}

func (c *candidate) isToken() bool {
	return c.is(secretKind) && c.saved.GetAnnotations()[corev1.ServiceAccountNameKey] != ""
}

func (c *candidate) isDefaultAccount() bool { return c.is(accountKind) && c.ref.Name == "default" }

// lostAccountSettings reports whether Kubernetes has replaced a default ServiceAccount that had settings with a blank
// one. That is the only existing object that a recovery changes.
func (c *candidate) lostAccountSettings() bool {
	hasSettings := func(u *unstructured.Unstructured) bool {
		account := typed[corev1.ServiceAccount](u)
		return account.AutomountServiceAccountToken != nil ||
			len(account.ImagePullSecrets)+len(account.Secrets)+len(account.Annotations)+len(account.Labels) > 0
	}
	return c.isDefaultAccount() && c.live.GetUID() != c.saved.GetUID() && hasSettings(c.saved) && !hasSettings(c.live)
}

// hasFinished reports whether the object is a Job or Pod that had ended when the backup was taken.
func (c *candidate) hasFinished() bool {
	status := typed[struct {
		Status struct {
			Phase      corev1.PodPhase    `json:"phase"`
			Conditions []metav1.Condition `json:"conditions"`
		} `json:"status"`
	}](c.saved).Status

	switch {
	case c.is(podKind):
		return status.Phase == corev1.PodSucceeded || status.Phase == corev1.PodFailed
	case c.is(jobKind):
		return slices.ContainsFunc(status.Conditions, func(c metav1.Condition) bool {
			return c.Status == metav1.ConditionTrue && (c.Type == "Complete" || c.Type == "Failed")
		})
	}
	return false
}

// describeBinding returns the access that a role binding grants.
func describeBinding(u *unstructured.Unstructured) string {
	const maxSubjects = 10
	binding := typed[rbacv1.RoleBinding](u)
	subjects := lists.Map(binding.Subjects, func(s rbacv1.Subject) string { return s.Kind + " " + s.Name })
	return "grants " + binding.RoleRef.Kind + " " + binding.RoleRef.Name + " to " +
		cmp.Or(words.Join(subjects, maxSubjects), "no subject")
}

// typed converts an object that an API server has validated as the kind that T describes.
func typed[T any](u *unstructured.Unstructured) *T {
	var object T
	_ = runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, &object)
	return &object
}

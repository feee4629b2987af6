package replicas

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

func noon() time.Time { return time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC) }

// web returns a Deployment with Pods like "a:here,ready": a name, and words that describe the Pod.
func web(desired int, pods string) Workload {
	w := Workload{Desired: desired, Total: desired}
	for text := range strings.FieldsSeq(pods) {
		name, traits, _ := strings.Cut(text, ":")
		p := &corev1.Pod{}
		hash := "1"
		p.Namespace = "shop"
		p.Name = name
		p.UID = types.UID(name)
		p.Spec.RestartPolicy = corev1.RestartPolicyAlways

		for trait := range strings.SplitSeq(traits, ",") {
			switch trait {
			case "here", "draining":
				p.Spec.NodeName = trait
			case "tolerant":
				p.Spec.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists}}
			case "claim":
				p.Spec.Volumes = []corev1.Volume{{VolumeSource: corev1.VolumeSource{
					PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}}}
			case "job":
				p.Spec.RestartPolicy = corev1.RestartPolicyNever
			case "ready":
				p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
			case "just":
				p.Status.Conditions[0].LastTransitionTime.Time = noon()
			case "pending":
				p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Reason: "Unschedulable"}}
			case "crashing":
				p.Status.ContainerStatuses = []corev1.ContainerStatus{{RestartCount: 3}}
			case "stopping":
				p.DeletionTimestamp = &metav1.Time{Time: noon().Add(time.Hour)}
			case "late":
				p.Status.Conditions = append(p.Status.Conditions,
					corev1.PodCondition{Type: corev1.PodScheduled, LastTransitionTime: metav1.NewTime(noon())})
			case "young":
				p.CreationTimestamp.Time = noon()
			case "redeployed":
				hash = "2"
			}
		}

		p.Labels = map[string]string{"pod-template-hash": hash, "traits": traits}
		p.OwnerReferences = []metav1.OwnerReference{
			{APIVersion: "apps/v1", Name: "web-" + hash, UID: types.UID(hash), Controller: new(true)}}
		w.Pods = append(w.Pods, p)
	}
	return w
}

func has(p *corev1.Pod, trait string) bool { return strings.Contains(p.Labels["traits"], trait) }

// testCluster has one workload.
type testCluster struct{ web Workload }

func (c testCluster) Workload(facts.Evicted) (Workload, error) { return c.web, nil }

func (testCluster) IsDraining(node string) (bool, error) { return node == "draining", nil }

func (testCluster) WouldTake(p *corev1.Pod) (bool, error) { return !has(p, "homeless"), nil }

// leaving returns the Pods on the node, without those that came after its drain began.
func (w Workload) leaving() []Pod {
	here := lists.Filter(w.Pods, func(p *corev1.Pod) bool { return p.Spec.NodeName == "here" && !has(p, "returned") })
	return lists.Map(here, func(p *corev1.Pod) Pod {
		leaving := Pod{Pod: p, Tied: has(p, "tied"), BudgetHasOwner: has(p, "owned")}
		if has(p, "budget") {
			leaving.Budget = "web"
		}
		if has(p, "claim") {
			leaving.ExclusiveClaims = []string{"data"}
		}
		if has(p, "closed") {
			leaving.Blocked = "its budget allows nothing"
		}
		return leaving
	})
}

const timeout = 10 * time.Minute

func surveyed(t *testing.T, w Workload) []facts.Evicted {
	t.Helper()
	residents, err := Survey(w.leaving(), testCluster{w}.Workload, timeout, noon())
	if err != nil {
		t.Fatal(err)
	}
	return Merge(nil, residents)
}

// decisions returns what becomes of the Pod "a" at once, after three minutes, and at the deadline, up to the first
// final decision.
func decisions(k *Keeper, now Workload) (got string) {
	last := "evict"
	k.Node = "here"
	k.Timeout = timeout
	k.Warn = func(string) { last = "warn" }

	for _, minutes := range []time.Duration{0, 3, 10} {
		d, err := k.Decide(now.leaving(), testCluster{now}, noon().Add(minutes*time.Minute))
		if _, stuck := errors.AsType[*StuckError](err); stuck {
			return got + "stop"
		}
		if d.Held["a"] == "" {
			return got + last
		}
		got += "keep "
	}
	return strings.TrimSpace(got)
}

const pair = "a:here,ready b:here,ready"

func TestKeeperDoesNotRelyOnThePodsOfEarlierDrains(t *testing.T) {
	for _, c := range []struct{ name, pods, want string }{
		{"the other node is cordoned", "a:here,ready b:draining,ready", "keep keep stop"},
		{"it is not cordoned yet", "a:here,ready b:ready", "keep keep stop"},
		{"a Pod came just before its cordon", "a:here,ready b:draining,ready,late", "keep keep stop"},
		{"it is back in service", "a:here,ready b:ready,late", "evict"},
	} {
		w := web(2, c.pods)
		k := Keeper{Evicted: surveyed(t, w), Accepts: func(string) bool { return false },
			Earlier: []string{w.Pods[1].Spec.NodeName}}
		if got := decisions(&k, w); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestKeeperKeepsTheLastReplica(t *testing.T) {
	for _, c := range []struct {
		name, before, now string
		desired           int
		// want holds the decisions, and accepted those if the user accepts the interruption.
		want, accepted string
	}{
		{"a replica elsewhere", "a:here,ready b:ready", "a:here,ready b:ready", 2, "evict", "evict"},
		{"a replica that is stopping", pair, "a:here,ready b:ready,stopping", 2, "keep keep stop", "keep keep warn"},
		{"a replacement never starts", pair, "a:here,ready c:starting", 2, "keep keep stop", "keep keep warn"},
		{"a replacement without a probe", pair, "a:here,ready c:ready,just", 2, "keep evict", "keep evict"},
		{"a crashing replacement", pair, "a:here,ready c:crashing", 2, "keep stop", "keep warn"},
		{"a full cluster", pair, "a:here,ready c:pending", 2, "keep warn", "keep warn"},
		{"no node would take it", pair, "a:here,ready c:pending,homeless", 2, "keep stop", "keep warn"},
		{"a replacement on a draining node", pair, "a:here,ready c:draining,ready,tolerant", 2,
			"keep keep stop", "keep keep warn"},
		{"a replica that a later drain keeps", pair, "a:here,ready c:draining,ready", 2, "evict", "evict"},
		{"a replacement returns", pair, "a:here,ready c:here,ready,returned", 2, "warn", "warn"},
		{"a replacement returns and hangs", pair, "a:here,ready c:here,returned", 2,
			"keep keep stop", "keep keep warn"},
		{"all Pods are tied", pair, "a:here,ready,tied b:here,ready,tied", 2, "warn", "warn"},
		{"a tied Pod whose sibling starts", pair, "a:here,ready,tied b:draining", 2,
			"keep keep stop", "keep keep warn"},
		{"tied Pods are redeployed", pair, "a:here,ready,tied b:here,ready,tied c:pending,redeployed", 2,
			"warn", "warn"},
		{"a new revision in a full cluster", pair, "a:here,ready c:pending,redeployed", 2, "keep warn", "keep warn"},
		{"a shared claim", pair, "a:here,ready,claim b:here,ready,claim", 2, "warn", "warn"},
		{"a sibling crashed before", "a:here,ready b:crashing", "a:here,ready b:crashing", 2, "stop", "warn"},
		{"a sibling had no place before", "a:here,ready b:pending", "a:here,ready b:pending", 2, "stop", "warn"},
		{"a standby", "a:here,ready b:old", "a:here,ready b:old", 2, "stop", "warn"},
		{"a sibling was starting", "a:here,ready b:young", "a:here,ready b:young", 2,
			"keep keep stop", "keep keep warn"},
		{"an old fault hides no new one", pair + " c:old", "a:here,ready c:old d:crashing", 3,
			"keep stop", "keep warn"},
		{"scaled down", pair, "a:here,ready", 1, "evict", "evict"},
		{"the user's broken rollout", pair, "a:here,ready c:pending d:crashing,redeployed", 2,
			"keep warn", "keep warn"},
		{"a new revision releases nothing", pair, "a:here,ready d:crashing,redeployed", 2,
			"keep keep stop", "keep keep warn"},
	} {
		for accepted, want := range map[bool]string{false: c.want, true: c.accepted} {
			k := Keeper{Evicted: surveyed(t, web(2, c.before)), Accepts: func(string) bool { return accepted }}
			if got := decisions(&k, web(c.desired, c.now)); got != want {
				t.Errorf("%s, accepted=%t: got %q, want %q", c.name, accepted, got, want)
			}
		}
	}
}

func TestUsersCordonEndsNoInterruption(t *testing.T) {
	for pods, want := range map[string]string{
		"a:here,ready c:pending":              "keep stop",
		"a:here,ready,tied b:here,ready,tied": "stop",
	} {
		k := Keeper{Evicted: surveyed(t, web(2, pair)), Accepts: func(string) bool { return false }, UserCordon: true}
		if got := decisions(&k, web(2, pods)); got != want {
			t.Errorf("%s: got %q, want %q", pods, got, want)
		}
	}
}

func TestPodsThatReturnStopADrainBeforeATaint(t *testing.T) {
	k := Keeper{Evicted: surveyed(t, web(2, pair)), Accepts: func(string) bool { return false }, Taints: true}
	if got := decisions(&k, web(2, "a:here,ready c:here,ready,returned")); got != "stop" {
		t.Errorf("got %q, want stop", got)
	}
}

func TestKeeperTakesNoPodFromAWorkloadThatIsShort(t *testing.T) {
	for pods, want := range map[string]string{
		"a:here,ready b:ready c:starting": "keep keep stop",
		"a:here,ready b:ready c:crashing": "keep stop",
		"a:here,ready b:ready c:ready":    "evict",
	} {
		k := Keeper{Evicted: surveyed(t, web(3, "a:here,ready b:ready c:ready")),
			Accepts: func(string) bool { return false }}
		k.Evicted[0].Short = true
		if got := decisions(&k, web(3, pods)); got != want {
			t.Errorf("%s: got %q, want %q", pods, got, want)
		}
	}
}

func TestHarmComesLast(t *testing.T) {
	for _, harmful := range []string{"a:here,ready,tied", "a:here,ready,job"} {
		for other, want := range map[string]string{
			"":                           "evict",
			"b:here,job":                 "evict",
			"b:here,ready,closed-budget": "keep keep keep",
			"b:here,job,budget":          "keep keep keep",
			"b:here,movable":             "keep keep keep",
			"b:here,stopping":            "keep keep keep",
			"b:here,closed-budget,crd":   "keep evict",
			"b:here,closed-budget,owned": "keep evict",
		} {
			now := web(1, harmful+" "+other)
			if last := now.Pods[len(now.Pods)-1]; has(last, "crd") {
				last.OwnerReferences[0].APIVersion = "longhorn.io/v1beta2"
			}
			if got := decisions(&Keeper{}, now); got != want {
				t.Errorf("%s beside %q: got %q, want %q", harmful, other, got, want)
			}
		}
	}
}

func TestRecovery(t *testing.T) {
	const back, fewer, lost = "back", "fewer", "lost"
	for _, c := range []struct {
		name string
		now  Workload
		want string
	}{
		{"back", web(2, "c:ready d:ready"), back},
		{"scaled up beyond the cluster", web(9, "c:ready d:ready e:pending"), back},
		{"scaled down", web(1, "c:ready"), back},
		{"redeployed", web(2, "c:ready d:ready,redeployed"), back},
		{"deleted", Workload{}, back},
		{"a StatefulSet's new revision", Workload{Desired: 2, Revision: "new"}, back},
		{"too large to list", Workload{Desired: 900, Unlisted: 800}, back},
		{"one is starting", web(2, "c:ready d:starting"), fewer},
		{"both are starting", web(2, "c:starting d:starting"), lost},
		{"the user's broken rollout", web(2, "c:ready d:crashing,redeployed e:starting"), fewer},
		{"crashing", web(2, "c:ready d:crashing"), lost},
		{"crashing beside a starting one", web(3, "c:ready d:starting e:crashing"), lost},
		{"rejected", Workload{Desired: 2, Unlisted: 1, Rejected: "forbidden"}, lost},
		{"partly unschedulable", web(2, "c:ready d:pending"), fewer},
		{"wholly unschedulable", web(2, "c:pending d:pending"), lost},
		{"a custom controller creates none", Workload{Desired: 2, Custom: true}, lost},
	} {
		r := c.now.recovery(surveyed(t, web(2, pair))[0], noon())
		got := fewer
		if r.Back() {
			got = back
		} else if r.Lost() {
			got = lost
		}
		if got != c.want {
			t.Errorf("%s: got %s (%+v), want %s", c.name, got, r, c.want)
		}
	}
}

func TestOnlyStablePodsAreAwaited(t *testing.T) {
	sick := pair
	for i := range maxUnstable + 1 {
		sick += fmt.Sprintf(" p%d:crashing", i)
	}
	for _, pods := range []string{"a:here,crashing b:ready", sick} {
		if got := surveyed(t, web(2, pods)); got[0].Ready != 0 {
			t.Errorf("%s: the baseline is %+v, want no ready Pod", pods, got)
		}
	}
	if got := surveyed(t, web(1, "a:here,ready,job")); got != nil {
		t.Errorf("a Job has the baseline %+v, want none", got)
	}
}

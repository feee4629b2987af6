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
		p, hash := &corev1.Pod{}, "1"
		p.Namespace, p.Name, p.UID, p.Spec.RestartPolicy = "shop", name, types.UID(name), corev1.RestartPolicyAlways
		for trait := range strings.SplitSeq(traits, ",") {
			switch trait {
			case "here":
				p.Spec.NodeName = "here"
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
			case "young":
				p.CreationTimestamp.Time = noon()
			case "redeployed":
				hash = "2"
			}
		}
		p.Labels = map[string]string{"pod-template-hash": hash}
		p.OwnerReferences = []metav1.OwnerReference{{Name: "web-" + hash, UID: types.UID(hash), Controller: new(true)}}
		w.Pods = append(w.Pods, p)
	}
	return w
}

func (w Workload) read(facts.Evicted) (Workload, error) { return w, nil }

func (w Workload) here() []*corev1.Pod {
	return lists.Filter(w.Pods, func(p *corev1.Pod) bool { return p.Spec.NodeName == "here" })
}

func surveyed(t *testing.T, w Workload) []facts.Evicted {
	t.Helper()
	residents, err := Survey(w.here(), w.read, noon())
	if err != nil {
		t.Fatal(err)
	}
	return Merge(nil, residents)
}

const pair = "a:here,ready b:here,ready"

func TestKeeper(t *testing.T) {
	for _, c := range []struct {
		name, before, now string
		desired           int
		// want lists the decisions at once, after three minutes, and at the deadline, up to the first final one.
		want string
	}{
		{"a replica elsewhere", "a:here,ready b:ready", "a:here,ready b:ready", 2, "evict"},
		{"a replica that is stopping", pair, "a:here,ready b:ready,stopping", 2, "keep keep warn"},
		{"a slow starter", pair, "a:here,ready c:starting", 2, "keep keep warn"},
		{"a replacement without a probe", pair, "a:here,ready c:ready,just", 2, "keep evict"},
		{"a full cluster", pair, "a:here,ready c:pending", 2, "keep warn"},
		{"a crashing replacement", pair, "a:here,ready c:crashing", 2, "keep stop"},
		{"a sibling that crashed before", "a:here,ready b:crashing", "a:here,ready b:crashing", 2, "evict"},
		{"an old fault hides no new one", pair + " c:starting", "a:here,ready c:starting d:crashing", 3, "keep stop"},
		{"a standby", "a:here,ready b:young", "a:here,ready b:young", 2, "keep evict"},
		{"scaled down", pair, "a:here,ready", 1, "evict"},
		{"two revisions on the node", pair + ",redeployed", pair + ",redeployed", 2, "keep keep warn"},
		{"the user's broken rollout", pair, "a:here,ready c:pending d:crashing,redeployed", 2, "keep warn"},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, last, now := "", "evict", web(c.desired, c.now)
			k := Keeper{Evicted: surveyed(t, web(2, c.before)), StopsAt: []State{Failing},
				Deadline: noon().Add(10 * time.Minute), Warn: func(string) { last = "warn" }}
			for _, minutes := range []time.Duration{0, 3, 10} {
				kept, err := k.Keep(now.here(), now.read, noon().Add(minutes*time.Minute))
				if _, stuck := errors.AsType[*StuckError](err); stuck {
					last = "stop"
				}
				if len(kept) != 1 {
					break
				}
				got += "keep "
			}
			if got+last != c.want {
				t.Errorf("got %q, want %q", got+last, c.want)
			}
		})
	}
}

func TestRecovery(t *testing.T) {
	for _, c := range []struct {
		name   string
		now    Workload
		want   State
		harmed bool
	}{
		{"back", web(2, "c:ready d:ready"), Back, false},
		{"scaled up beyond the cluster", web(9, "c:ready d:ready e:pending"), Back, false},
		{"scaled down", web(1, "c:ready"), Back, false},
		{"redeployed", web(2, "c:ready d:ready,redeployed"), Back, false},
		{"deleted", Workload{}, Back, false},
		{"a StatefulSet's new revision", Workload{Desired: 2, Revision: "new"}, Back, false},
		{"too large to list", Workload{Desired: 900, Unlisted: 800}, Back, false},
		{"starting", web(2, "c:ready d:starting"), Starting, false},
		{"the user's broken rollout", web(2, "c:ready d:crashing,redeployed e:starting"), Starting, false},
		{"not re-created", web(2, "c:ready"), Failing, true},
		{"crashing", web(2, "c:ready d:crashing"), Failing, true},
		{"rejected", Workload{Desired: 2, Rejected: "forbidden"}, Failing, true},
		{"partly unschedulable", web(2, "c:ready d:pending"), Unschedulable, false},
		{"wholly unschedulable", web(2, "c:pending d:pending"), Unschedulable, true},
		{"a custom controller", Workload{Desired: 2, Custom: true}, Unreplaced, false},
	} {
		if r := c.now.recovery(surveyed(t, web(2, pair))[0], noon()); r.State != c.want || r.Harmed() != c.harmed {
			t.Errorf("%s: got %+v", c.name, r)
		}
	}
}

func TestOnlyStablePodsAreAwaited(t *testing.T) {
	sick := pair
	for i := range maxUnstable + 1 {
		sick += fmt.Sprintf(" p%d:crashing", i)
	}
	for _, pods := range []string{"a:here,crashing b:ready", "a:here,ready,just", sick} {
		if got := surveyed(t, web(2, pods)); got[0].Ready != 0 {
			t.Errorf("%s: %+v", pods, got)
		}
	}
	job := web(1, "a:here,ready")
	if job.Pods[0].Spec.RestartPolicy = corev1.RestartPolicyNever; surveyed(t, job) != nil {
		t.Error("a Job is followed")
	}
}

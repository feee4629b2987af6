package drain_test

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

// taintedNode already has the taint that a drain waits for after its cordon.
const taintedNode = `{apiVersion: v1, kind: Node, metadata: {name: m1}, ` +
	`spec: {taints: [{key: node.kubernetes.io/unschedulable, effect: NoSchedule}]}, ` +
	`status: {conditions: [{type: Ready, status: "True"}]}}`

func pinnedPod(name, app string) string {
	return testPod(name, "", ", labels: {app: "+app+"}", ", nodeSelector: {kubernetes.io/hostname: m1}")
}

func budgetForOne() string {
	return strings.Replace(webBudget, "disruptionsAllowed: 0", "disruptionsAllowed: 1", 1)
}

func TestDrainFinishesIfTheBudgetOpensAfterTheFirstEviction(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	for _, object := range []string{taintedNode, budgetForOne(), pinnedPod("a", "web"), pinnedPod("b", "web")} {
		a.Put(object)
	}
	env.Progress = func(string) {
		if a.Object(podRef("a")) == nil || a.Object(podRef("b")) == nil {
			a.Put(budgetForOne())
		}
	}

	d := drain.Drain{API: api, Node: "m1", Returns: true, Timeout: 10 * time.Second}
	if err := resource.Ensure(t.Context(), env, d); err != nil {
		t.Errorf("the drain failed: %v", err)
	}
}

func TestFailedDrainLetsTiedPodsReturn(t *testing.T) {
	for _, c := range []struct {
		name         string
		drain        drain.Drain
		want         string
		wantCordoned bool
	}{
		{"upgrade", drain.Drain{Returns: true}, "The node was uncordoned", false},
		{"reboot", drain.Drain{Returns: true, Reboot: true}, "The node was uncordoned", false},
		{"removal", drain.Drain{}, `stay down until "kubewright node uncordon m1"`, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, env, api := kubeapitest.Start(t)
			for _, object := range []string{taintedNode, budgetForOne(), pinnedPod("a", "web"), pinnedPod("b", "web"),
				pinnedPod("database", "database")} {
				a.Put(object)
			}
			c.drain.API = api
			c.drain.Node = "m1"
			c.drain.Timeout = 2 * time.Second

			err := resource.Ensure(t.Context(), env, c.drain)
			if err == nil || !strings.Contains(err.Error(), c.want) ||
				!strings.Contains(err.Error(), "PodDisruptionBudget default/web") ||
				strings.Contains(err.Error(), "stays cordoned") != c.wantCordoned {
				t.Errorf("the drain ended with %v; want the budget and %q", err, c.want)
			}
			_, node, err := kubenode.Read(t.Context(), env, api, "m1")
			if err != nil || node.Spec.Unschedulable != c.wantCordoned {
				t.Errorf("the node is %v, %v; want cordoned = %t", node, err, c.wantCordoned)
			}
			if a.Object(podRef("database")) == nil {
				t.Error("the blocked drain evicted a Pod outside the budget")
			}
		})
	}
}

func TestDrainRequestsEvictionsThatABudgetForbids(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	for _, object := range []string{readyNode, webBudget, pinnedPod("a", "web")} {
		a.Put(object)
	}
	var requested atomic.Bool
	a.SetFailure(func(r *http.Request) *kubetest.Failure {
		if strings.HasSuffix(r.URL.Path, "/a/eviction") {
			requested.Store(true)
		}
		return nil
	})
	env.Progress = func(string) {
		if requested.Load() {
			a.Put(budgetForOne())
		}
	}

	d := drain.Drain{API: api, Node: "m1", Timeout: 10 * time.Second}
	if err := resource.Ensure(t.Context(), env, d); err != nil {
		t.Errorf("the drain failed: %v", err)
	}
}

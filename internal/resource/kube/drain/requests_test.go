package drain_test

import (
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func countRequests(requests []string, path string) int {
	return lists.Count(requests, func(r string) bool { return strings.Contains(r, path) })
}

func TestRemovalsOfOnePlanListVolumesOnce(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	env.ShareReads()
	for _, name := range []string{"m1", "m2"} {
		a.Put(strings.Replace(readyNode, "m1", name, 1))
		if _, err := (drain.NodeAbsent{API: api, Name: name}).Observe(t.Context(), env); err != nil {
			t.Fatal(err)
		}
	}
	requests := a.Requests()
	if countRequests(requests, "/persistentvolumes") != 1 || countRequests(requests, "/volumeattachments") != 1 {
		t.Errorf("want one list of volumes and one of attachments, got %q", requests)
	}
}

func TestBlockedDrainPollsOnlyItsOwnNamespaces(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.Put(readyNode)
	a.Put(webBudget)
	a.Put(testPod("web", "", ", labels: {app: web}", ""))
	err := drain.Drain{API: api, Node: "m1", Timeout: time.Second}.Apply(t.Context(), env, resource.Observed{})
	requests := a.Requests()
	own := countRequests(requests, "/namespaces/default/poddisruptionbudgets")
	if err == nil || own == 0 || own != countRequests(requests, "/poddisruptionbudgets") {
		t.Errorf("want a timeout and only the budgets of one namespace, got %v and %q", err, requests)
	}
}

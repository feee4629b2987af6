package kubehealth

import (
	"fmt"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestNodeIsAtFaultIfItRefusesSeveralWorkloads(t *testing.T) {
	put := func(a *kubetest.API, workload, node, revision, status string) {
		namespace := "ns"
		if workload == "b" {
			namespace = "kube-system"
		}
		a.Put(fmt.Sprintf(`{apiVersion: v1, kind: Pod, metadata: {namespace: %[5]s, name: %[1]s-%[2]s, uid: %[1]s-%[2]s,
			labels: {controller-revision-hash: %[3]s},
			ownerReferences: [{apiVersion: apps/v1, kind: DaemonSet, name: %[1]s, uid: %[1]s, controller: true}]},
			spec: {nodeName: %[2]s}, status: {%[4]s}}`, workload, node, revision, started("Running", status), namespace))
	}
	backOff := func(reason string, age time.Duration) string {
		return podCondition("Ready", "False", age) + `, containerStatuses: [{state: {waiting: {reason:
			CrashLoopBackOff}}, lastState: {terminated: {exitCode: 128, message: any error, reason: ` + reason + "}}}]"
	}
	refused := backOff("StartError", time.Hour)
	ready := podCondition("Ready", "True", time.Minute) +
		fmt.Sprintf(", containerStatuses: [{state: {running: {startedAt: %q}}}]", ago(time.Minute))

	// In each case, the workload a and the system workload b run on w2, and w1 refuses a.
	for name, c := range map[string]struct {
		put  func(a *kubetest.API)
		want Pods
	}{
		"two workloads": {func(a *kubetest.API) {
			put(a, "b", "w1", "old", refused)
			put(a, "crashing", "w1", "old", backOff("Error", time.Hour))
		}, Pods{
			StartFailures: []StartFailure{
				{"w1", Container, true, StuckPods{2, "kube-system", "b-w1", "StartError: any error"}}},
			HeldUp: map[string][]string{"w1": {"DaemonSet kube-system/b", "DaemonSet ns/a"}}}},
		"only workloads of the user": {func(a *kubetest.API) {
			put(a, "c", "w2", "old", ready)
			put(a, "c", "w1", "old", refused)
		}, Pods{}},
		"one workload": {func(*kubetest.API) {}, Pods{}},
		"the other crashes": {func(a *kubetest.API) {
			put(a, "b", "w1", "old", backOff("Error", time.Hour))
		}, Pods{}},
		"the other has changed":  {func(a *kubetest.API) { put(a, "b", "w1", "new", refused) }, Pods{}},
		"the other runs nowhere": {func(a *kubetest.API) { put(a, "c", "w1", "old", refused) }, Pods{}},
		"the other failed a moment ago": {func(a *kubetest.API) {
			put(a, "b", "w1", "old", backOff("StartError", time.Second))
		}, Pods{}},
		"a third has started since": {func(a *kubetest.API) {
			put(a, "b", "w1", "old", refused)
			put(a, "c", "w1", "old", ready)
		}, Pods{}},
	} {
		t.Run(name, func(t *testing.T) {
			a, env, api := kubeapitest.Start(t)
			put(a, "a", "w2", "old", ready)
			put(a, "b", "w2", "old", ready)
			put(a, "a", "w1", "old", refused)
			c.put(a)
			equal(t, look[Pods](t, a, env, PodsReport{API: api}), c.want)
		})
	}
}

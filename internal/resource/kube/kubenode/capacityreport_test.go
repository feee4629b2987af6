package kubenode_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/kube/capacity"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestCapacityReport(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	report := kubenode.CapacityReport{API: api, Staying: []string{"w3"}}
	for i := range 200 {
		name := fmt.Sprint("w", i)
		report.Workers = append(report.Workers, name)
		a.Put(fmt.Sprintf(`{apiVersion: v1, kind: Node, metadata: {name: %s}, status: {
			allocatable: {cpu: "4", memory: 8Gi, pods: "110"}, conditions: [{type: Ready, status: "%s"}]}}`,
			name, map[bool]string{true: "Unknown", false: "True"}[i == 0]))
		a.Put(fmt.Sprintf(`{apiVersion: metrics.k8s.io/v1beta1, kind: NodeMetrics, metadata: {name: %s},
			usage: {cpu: %dm}}`, name, i))
		a.Put(fmt.Sprintf(`{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: %s}, spec: {nodeName: %[1]s,
			containers: [{resources: {requests: {cpu: "3"}}}]}, status: {phase: %s}}`,
			name, map[bool]string{true: "Succeeded", false: "Running"}[i <= 3]))
	}

	look := func() kubenode.Capacity {
		found, err := report.Look(t.Context(), env)
		if err != nil {
			t.Fatal(err)
		}
		return found
	}
	if c := look(); fmt.Sprint(c.Idle) != "[{w2 0 0} {w1 0 0}]" || c.Workers != 199 ||
		c.Examined != capacity.MaxSample {
		t.Errorf("Look() = %+v; want w2 and w1 idle, 199 workers, and %d examined", c, capacity.MaxSample)
	}

	requests := a.Requests()
	if !slices.ContainsFunc(requests, func(r string) bool { return strings.Contains(r, "/pods") }) {
		t.Errorf("Look() sent %q; want a request for Pods", requests)
	}
	for _, r := range requests {
		if strings.Contains(r, "/pods") && (!strings.Contains(r, "spec.nodeName") || !strings.Contains(r, "limit=")) {
			t.Errorf("unfiltered or unpaged request: %s", r)
		}
	}

	if len(requests) > capacity.MaxSample+5 {
		t.Errorf("too many requests: %d", len(requests))
	}
	a.Put(`{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: web}, spec: {
		containers: [{resources: {requests: {cpu: "2"}}}]}, status: {phase: Pending,
		conditions: [{type: PodScheduled, reason: Unschedulable, message: 200 Insufficient cpu}]}}`)
	if c := look(); fmt.Sprint(c.Pending.OneWorker) != "{1 [a/web]}" || c.Idle != nil {
		t.Errorf("with a pending Pod: got %+v", c)
	}
}

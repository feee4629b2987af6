package ownpods

import (
	"context"
	"slices"

	"github.com/kubewright/kubewright/internal/resource"
)

// TestResult tells a node whether its Pod of a workload has passed a test that needs new API objects. A plan creates
// none, so this is how it learns that the Pod needs a restart. A failure holds until the test passes or the Pod's
// containers restart. The result of the request is true.
type TestResult struct {
	Workload Workload `json:"workload"`
	// Failure is empty if the test has passed.
	Failure string `json:"failure,omitempty"`
}

// testFailure names the containers that ran when a test failed.
type testFailure struct {
	Containers []string `json:"containers"`
	Why        string   `json:"why"`
}

// failedTestOf returns a workload's record. It is in /run, because no container outlasts a reboot.
func failedTestOf(w Workload) resource.Record[testFailure] {
	return resource.Record[testFailure]{Path: "/run/kubewright-failed-test-" + w.Name + ".json"}
}

// ID is named after the workload.
func (r TestResult) ID() resource.ID {
	return resource.ID{Kind: "pod-test-result", Name: r.Workload.Name}
}

// Look records a failure, or removes the record.
func (r TestResult) Look(ctx context.Context, env *resource.Env) (bool, error) {
	record := failedTestOf(r.Workload)
	if r.Failure == "" {
		return true, env.Files.Remove(record.Path)
	}

	pods, err := runningPods(ctx, env, []Workload{r.Workload})
	if err != nil {
		return false, err
	}
	failure := testFailure{Why: r.Failure}
	for _, p := range pods {
		failure.Containers = append(failure.Containers, p.containers...)
	}
	return true, record.Write(env, failure)
}

// failedTest returns why a running container of a Pod failed its last test, or "".
func failedTest(env *resource.Env, p pod) string {
	failure, _ := failedTestOf(p.workload).Read(env) // the next test replaces an unreadable record
	if slices.ContainsFunc(p.containers, func(id string) bool { return slices.Contains(failure.Containers, id) }) {
		return failure.Why
	}
	return ""
}

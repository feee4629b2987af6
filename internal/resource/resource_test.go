package resource

import "testing"

func TestDescribeFailureNamesTheProbeOnce(t *testing.T) {
	const id = "rollout Deployment default/web"
	for message, want := range map[string]string{
		"Deployment default/web: 0 of 2 Pods are ready": id + ": 0 of 2 Pods are ready",
		"Deployment default/web2: not ready":            id + ": Deployment default/web2: not ready",
		"connection refused":                            id + ": connection refused",
	} {
		if got := DescribeFailure(id, message); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

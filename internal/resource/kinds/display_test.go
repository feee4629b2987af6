package kinds

import "testing"

func TestDescribeFailureNamesTheSubjectOnce(t *testing.T) {
	const rollout = "rollout Deployment default/web"
	for _, c := range []struct{ id, message, want string }{
		{rollout, "Deployment default/web: 0 of 2 Pods are ready", "Deployment default/web: 0 of 2 Pods are ready"},
		{rollout, "Deployment default/web2: not ready", "Deployment default/web: Deployment default/web2: not ready"},
		{"http-answers etcd", "etcd did not respond within 5s", "etcd did not respond within 5s"},
		{"node-rejoined m5", "the kubelet has not reported", "node m5: the kubelet has not reported"},
		{"future-kind a", "connection refused", "future-kind a: connection refused"},
	} {
		if got := DescribeFailure(c.id, c.message); got != c.want {
			t.Errorf("DescribeFailure(%q, %q) = %q; want %q", c.id, c.message, got, c.want)
		}
	}
}

package resource

import (
	"slices"
	"strings"
	"testing"
)

func TestDistinctErrors(t *testing.T) {
	const klog = `E0109 03:00:01.000000     812 kubelet.go:107] `
	failed := func(err string) string { return klog + `"Failed" err="` + err + `"` }
	const proxy = `Unable to register node with API server: Post "https://api.test:6443/api/v1/nodes": proxyconnect ` +
		`tcp: dial tcp 192.0.2.1:3128: connect: connection refused`
	for name, c := range map[string]struct{ log, want []string }{
		"no errors": {[]string{`I0109 03:00:01.000000     812 a.go:1] "Started"`, "Started kubelet.service."}, nil},
		"a proxy": {[]string{klog + `"Unable to register node with API server" err="Post ` +
			`\"https://api.test:6443/api/v1/nodes\": proxyconnect tcp: dial tcp 192.0.2.1:3128: connect: connection ` +
			`refused" node="m5"`}, []string{proxy}},
		"a rejected token": {[]string{klog + `"Failed to watch" err="failed to list *v1.Service: Unauthorized"`},
			[]string{"Failed to watch: failed to list *v1.Service: Unauthorized"}},
		"repetitions": {[]string{failed("read 10.0.0.1:4000 after 1.5s"), failed("other"),
			failed("read 10.0.0.1:51234 after 200ms")},
			[]string{"Failed: other", "Failed: read 10.0.0.1:51234 after 200ms"}},
		"only the last five": {[]string{klog + "a", klog + "b", klog + "c", klog + "d", klog + "e", klog + "f"},
			[]string{"b", "c", "d", "e", "f"}},
		"containerd": {[]string{`time="2027-01-09T03:00:01Z" level=error msg="RunPodSandbox failed" error="no plugin"`},
			[]string{"RunPodSandbox failed: no plugin"}},
		"a container's environment": {[]string{failed("container &Container{Env:[]EnvVar{{A,hunter2}},} start failed")},
			[]string{"Failed: container … start failed"}},
	} {
		if got := DistinctErrors(c.log); !slices.Equal(got, c.want) {
			t.Errorf("%s: DistinctErrors() = %q; want %q", name, got, c.want)
		}
	}

	long := failed("proxy http://me:hunter2@proxy " + strings.Repeat("é ", 1000) + "the cause")
	got := DistinctErrors([]string{long})[0]
	if strings.Contains(got, "hunter2") || !strings.HasSuffix(got, "the cause") || len(got) > maxLineLength+len("…") {
		t.Errorf("DistinctErrors() = %q; want a short line with the cause, and no password", got)
	}
}

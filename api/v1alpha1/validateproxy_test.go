package v1alpha1

import (
	"strings"
	"testing"
)

func TestProxy(t *testing.T) {
	const file = `{apiVersion: kubewright.dev/v1alpha1, kind: Cluster, name: a,
hosts: [{name: a, address: 10.0.0.1, roles: [control-plane]}], runtime: {proxy: {PROXY}}}`
	for proxy, wrong := range map[string]string{
		`url: "http://p.example:3128/", noProxy: [.a, "*.b", "c:5000", 10.0.0.0/8, "fd00::1"]`: "",

		`url: "https://[fd00::1]:3128"`:                "",
		`noProxy: [a]`:                                 "url",
		`url: "p.example:3128"`:                        "url",
		`url: "http://p:99999"`:                        "url",
		`url: "http://p/proxy.pac"`:                    "url",
		`url: "http://me:hunter2@p"`:                   "url",
		`url: "http://me:hunter2?@p"`:                  "url",
		`url: "http://p", noProxy: ["a,b"]`:            "noProxy[0]",
		`url: "http://p", credentials: {username: me}`: "credentials",
	} {
		_, err := Parse("cluster.yaml", []byte(strings.Replace(file, "PROXY", proxy, 1)))
		if (err == nil) != (wrong == "") || (err != nil &&
			(!strings.Contains(err.Error(), "runtime.proxy."+wrong) || strings.Contains(err.Error(), "hunter2"))) {
			t.Errorf("%s: %v; want %q to be invalid, and no password", proxy, err, wrong)
		}
	}
}

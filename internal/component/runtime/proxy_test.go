package runtime

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
)

func TestProxy(t *testing.T) {
	c := load(t, `
network: {podRanges: [10.8.0.0/16], serviceRanges: [10.9.0.0/16]}
runtime:
  proxy: {url: "http://p:3128", noProxy: [.corp], credentials: {username: "o'neil", passwordEnv: REGISTRY_PASSWORD}}`)
	const want = `
HTTPS_PROXY='http://o%27neil:pass%20word@p:3128'
NO_PROXY='localhost,127.0.0.0/8,::1,w1,10.0.0.21,api.test.internal,10.0.0.10,.svc,.cluster.local,` +
		"10.8.0.0/16,10.9.0.0/16,.corp'\n"
	f := proxyFiles(c, *c.Host("w1"))[0]
	if !strings.HasSuffix(string(f.Content), want) || !f.Secret || f.Mode != 0o600 {
		t.Errorf("secret: %t, mode %o, content\n%s", f.Secret, f.Mode, f.Content)
	}
}

func TestInheritedProxyIsKeptUntilTheClusterFileHasOne(t *testing.T) {
	hosts := map[string]facts.Host{"w1": {InheritedProxy: facts.InheritedProxy{Runtime: true}}}
	for file, want := range map[string]string{
		"": "", `runtime: {proxy: {url: "http://p:3128"}}`: component.IgnoreProxy,
	} {
		c := load(t, file)
		if got := ignoreProxy(component.Context{Cluster: c, Hosts: hosts}, *c.Host("w1")); got != want {
			t.Errorf("with %q, ignoreProxy() = %q; want %q", file, got, want)
		}
	}
}

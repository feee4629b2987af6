package dns

import (
	"os"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

func TestCorefileWithAPluginThatWasLeftOut(t *testing.T) {
	for corefile, want := range map[string]string{
		".:53 {\r\n\terrors\r\n\tdnstap /tmp/sock full\r\n}\r\n": "line 3: CoreDNS in this bundle does " +
			"not include",
		". {\n cache {\n  prefetch 1\n }\n route53 a.:Z {\n }\n}": "line 5: CoreDNS in this bundle does " +
			"not include",
		". {\n # trace\n forward . a {\n  grpc\n }\n log . trace\n}\n": "",
		"quic {\n whoami\n}\n": "",
	} {
		in := input(t, "", nil)
		in.Cluster.Corefile = []byte(corefile)
		_, problems := Steps(in)
		if len(problems) != min(len(want), 1) || (want != "" && !strings.Contains(problems[0].Message, want)) {
			t.Errorf("%q: %v, want %q", corefile, problems, want)
		}
		in.BundleOf(v1alpha1.Host{}).Parts[0].Verified = "its signature"
		if _, problems := Steps(in); len(problems) > 0 {
			t.Errorf("%q with upstream's image: %v", corefile, problems)
		}
	}
}

func TestPluginsThatWereLeftOut(t *testing.T) {
	main, err := os.ReadFile("../../../../distro/coredns/main.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range omittedPlugins() {
		if strings.Contains(string(main), `/plugin/`+name+`"`) {
			t.Errorf("CoreDNS is built with %s", name)
		}
	}
}

package dns

import (
	"reflect"
	"strings"
	"testing"
)

func TestExtraLinesAndZonesExtendTheCorefileAndRestartPods(t *testing.T) {
	const settings = `addons: {coreDNS: {extraLines: "log\nforward local 10.0.0.8",
  zones: [{name: consul, upstream: ["10.0.0.9:8600"], extraLines: trace}]}}`
	in := input(t, settings, nil)
	got, _ := corefile(in)
	for _, want := range []string{
		"    log\n    forward local 10.0.0.8\n    forward . /etc/resolv.conf {\n",
		"}\nconsul:53 {\n    errors\n    prometheus :9153\n    trace\n    forward . 10.0.0.9:8600\n    cache 30\n}\n",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the Corefile lacks %q:\n%s", want, got)
		}
	}

	if f := checkPlugins(in); len(f) != 1 || !strings.Contains(f[0].Message, "zones[0].extraLines, line 1") {
		t.Errorf("findings for a plugin that the bundle lacks: %v", f)
	}
	for _, old := range []string{"10.0.0.8", "10.0.0.9"} {
		changed := input(t, strings.Replace(settings, old, "10.0.0.7", 1), nil)
		if reflect.DeepEqual(annotations(in), annotations(changed)) {
			t.Errorf("a change of %s restarts no Pods", old)
		}
	}
}

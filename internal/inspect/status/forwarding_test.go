package status

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/inspect/inspecttest"
)

// The tests of doctor read the golden file.
func TestForwardingOff(t *testing.T) {
	w := newWorld(t)
	f := w.hosts["w1"]
	f.KernelConfig = facts.KernelConfig{NoForwarding: true, SysctlConf: facts.ConfigFile{Path: facts.SysctlConfPath,
		Settings: []facts.Setting{{Line: 69, Name: "net.ipv4.ip_forward", Value: "0", Current: true}}}}
	w.hosts["w1"] = f
	w.probeFrom("kube-system", map[string][]TargetKind{"w1": {PodTarget, APITarget}, "w2": {PodTarget, DNSTarget}})
	s := w.look()
	if s.Healthy || s.Findings[0].Kind != "forwarding" ||
		!strings.Contains(s.Findings[0].Message, "/etc/sysctl.conf:69") {
		t.Errorf("with forwarding off on w1, the findings are %+v; want the first to name /etc/sysctl.conf:69",
			s.Findings)
	}

	for _, f := range s.Findings {
		if strings.Contains(string(f.Kind)+f.String(), "firewall") {
			t.Errorf("a firewall is blamed: %+v", f)
		}
	}
	inspecttest.Golden(t, "findings-no-forwarding.json", map[string]any{"findings": s.Findings})
}

package firewall

import (
	"context"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/hosttest"
)

const permanentZones = "home\n  services: ssh\n\npublic\n  interfaces: \n  services: http\n  ports: \n  rich rules: \n"

func TestReloadWarningNamesRuntimeOnlyRules(t *testing.T) {
	for running, want := range map[string]string{
		"public (active)\n  interfaces: eth0\n  services: http\n":      "",
		"public\n  services: http ssh\n  ports: 2222/tcp\n":            "ssh in zone public, 2222/tcp in zone public",
		"public\n  rich rules: \n\trule service name=\"ssh\" accept\n": `rule service name="ssh" accept in zone public`,
	} {
		m := hosttest.New("m", nil)
		m.SetProgram(firewallCmd, func(_ context.Context, c resource.Command) (resource.Output, error) {
			if c.Args[0] == "--permanent" {
				return resource.Output{Stdout: permanentZones}, nil
			}
			return resource.Output{Stdout: running}, nil
		})
		warning, _ := reloadWarning(t.Context(), m.Env(nil))
		if _, got, _ := strings.Cut(warning, ": "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func FuzzZoneRules(f *testing.F) {
	f.Add(permanentZones)
	f.Fuzz(func(t *testing.T, listing string) {
		for _, rule := range zoneRules(listing) {
			if rule == "" || strings.Contains(rule, "\n") {
				t.Errorf("rule %q is not one line", rule)
			}
		}
	})
}

package firewall

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

const permanentZones = "home\n  services: ssh\n\npublic\n  interfaces: \n  services: http\n  ports: \n  rich rules: \n"

func TestReloadKeepsRuntimeOnlyRules(t *testing.T) {
	for running, want := range map[string][]string{
		"public (active)\n  interfaces: eth0\n  services: http\n": {"--reload"},
		"public\n  services: http ssh\n  ports: 2222/tcp\n": {"--reload", "--zone=public --add-service=ssh",
			"--zone=public --add-port=2222/tcp"},
		"home (default)\n  sources: 10.0.0.0/8\n  source-ports: 53/udp\n": {"--reload",
			"--zone=home --add-source=10.0.0.0/8", "--zone=home --add-source-port=53/udp"},
		"public\n  rich rules: \n\trule service name=\"ssh\" accept\n": {"--reload",
			`--zone=public --add-rich-rule=rule service name="ssh" accept`},
	} {
		ctx, interrupt := context.WithCancel(t.Context())
		var changes []string
		m := hosttest.New("m", nil)
		m.SetProgram(firewallCmd, func(ctx context.Context, c resource.Command) (resource.Output, error) {
			switch c.Args[0] {
			case "--permanent":
				return resource.Output{Stdout: permanentZones}, nil
			case "--list-all-zones":
				return resource.Output{Stdout: running}, nil
			}
			interrupt() // the user interrupts the run during the reload
			changes = append(changes, strings.Join(c.Args, " "))
			return resource.Output{}, ctx.Err()
		})

		notLoaded := resource.Observed{Values: map[string]string{policyLoaded: "no"}}
		if err := (FirewalldPolicy{}).Apply(ctx, m.Env(nil), notLoaded); err != nil || !slices.Equal(changes, want) {
			t.Errorf("Apply() = %v after the commands %q; want %q", err, changes, want)
		}
		interrupt()
	}
}

func FuzzZoneRules(f *testing.F) {
	f.Add(permanentZones)
	f.Fuzz(func(t *testing.T, listing string) {
		for _, rule := range zoneRules(listing) {
			if !strings.HasPrefix(rule.option, "--add-") || strings.Contains(rule.zone+rule.option, "\n") {
				t.Errorf("rule %q is not one line that adds a rule", rule)
			}
		}
	})
}

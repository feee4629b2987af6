package firewall_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/firewall"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// The rich rules as firewalld 1.3 prints them after it has read the policy file.
const (
	richRule4 = `rule family="ipv4" destination address="10.244.0.0/16" accept`
	richRule6 = `rule family="ipv6" destination address="fd00:10::/56" accept`
)

// policyDaemon fakes the commands of firewall-cmd that concern the policy for both of the rules above.
type policyDaemon struct {
	stopped, loaded bool
	reloads         int
	rules           []string
}

func (d *policyDaemon) run(_ context.Context, c resource.Command) (resource.Output, error) {
	option, rule, _ := strings.Cut(c.Args[len(c.Args)-1], "=")
	switch {
	case d.stopped:
		return resource.Output{Code: 252, Stderr: "FirewallD is not running\n"}, nil
	case option == "--reload":
		d.loaded = true
		d.rules = []string{richRule6, richRule4}
		d.reloads++
	case option == "--list-all-zones": // no zone has rules
	case !d.loaded:
		return resource.Output{Code: 140, Stderr: "Error: INVALID_POLICY: kubewright-pods\n"}, nil
	case option == "--add-rich-rule":
		d.rules = append(d.rules, rule)
	case option == "--remove-rich-rule":
		d.rules = slices.DeleteFunc(d.rules, func(r string) bool { return r == rule })
	case option == "--list-rich-rules":
		return resource.Output{Stdout: strings.Join(d.rules, "\n") + "\n"}, nil
	}
	return resource.Output{}, nil
}

func TestFirewalldPolicy(t *testing.T) {
	list := firewall.FirewalldForwarding([]string{"10.244.0.0/16", "fd00:10::/56"})
	const line = `<rule family="ipv6"><destination address="fd00:10::/56"/><accept/></rule>`
	if text := string(list[0].(files.File).Content); !strings.Contains(text, line) {
		t.Errorf("the policy lacks %s:\n%s", line, text)
	}

	policy := list[1].(firewall.FirewalldPolicy)
	m := hosttest.New("m", nil)
	d := &policyDaemon{stopped: true}
	m.SetProgram("firewall-cmd", d.run)
	env := m.Env(nil)
	if o := resourcetest.Settled(t, policy, env); !strings.Contains(o.Warning, "before 0.9") {
		t.Errorf("without support for policies, the warning is %q", o.Warning)
	}
	resourcetest.WriteFile(t, env, "/usr/lib/firewalld/policies/allow-host-ipv6.xml", "")

	if o := resourcetest.Settled(t, policy, env); o.Warning != "" {
		t.Errorf("with a stopped firewalld, the warning is %q", o.Warning)
	}
	want := func(when string, rules ...string) {
		t.Helper()
		if slices.Sort(d.rules); d.reloads != 1 || !slices.Equal(d.rules, rules) {
			t.Errorf("%s: %d reloads and the rules %q, want 1 and %q", when, d.reloads, d.rules, rules)
		}
	}

	d.stopped = false
	resourcetest.Settled(t, policy, env)
	want("after the first apply", richRule4, richRule6)
	d.rules = []string{richRule6, `rule family="ipv4" destination address="10.0.0.0/8" accept`}
	resourcetest.Settled(t, policy, env)
	want("after a repair", richRule4, richRule6)
	if err := policy.Undo(t.Context(), env, resource.Observed{}); err != nil {
		t.Fatal(err)
	}
	want("after Undo")
}

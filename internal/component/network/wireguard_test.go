package network

import (
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/firewall"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

const withWireGuard = "network: {flannel: {backend: wireguard}}\n"

func onVXLAN() facts.PodNetwork {
	return facts.PodNetwork{Tunnels: []facts.Tunnel{{Name: facts.VXLANLink, Port: 8472}}}
}

func onWireGuard() facts.PodNetwork {
	return facts.PodNetwork{Parts: []facts.NetworkPart{facts.WireGuardGuard},
		WireGuardPorts: map[string]int{facts.WireGuardLink: 51820}}
}

func onBoth() facts.PodNetwork {
	state := onWireGuard()
	state.Tunnels = onVXLAN().Tunnels
	return state
}

// running returns the context of a cluster whose reachable nodes have all joined, and have the given state.
func running(t *testing.T, more string, state facts.PodNetwork) component.Context {
	t.Helper()
	in := input(t, more)
	for name, f := range in.Hosts {
		f.Kubernetes.Joined = true
		f.PodNetwork = state
		in.Hosts[name] = f
	}
	return in
}

func TestWireGuardSteps(t *testing.T) {
	for name, in := range map[string]component.Context{
		"wireguard-comes": running(t, "network: {"+both+", mtu: 1300, flannel: {backend: wireguard}}\n", onVXLAN()),
		"wireguard-goes":  running(t, "network: {plugin: routed}\n", onWireGuard()),
	} {
		delete(in.Hosts, "cp2")
		delete(in.Hosts, "cp3")
		steps, findings := Steps(in)
		moreSteps, moreFindings := wireGuardSteps(in)
		plantest.Golden(t, name, plan.Wire(append(steps, moreSteps...)), append(findings, moreFindings...))
	}
}

func TestSwitchesOfWireGuard(t *testing.T) {
	withVPN := onVXLAN()
	withVPN.WireGuardPorts = map[string]int{"wg0": 51820}
	ownFlannel := facts.PodNetwork{WireGuardPorts: onWireGuard().WireGuardPorts}
	rebooted := facts.PodNetwork{Parts: onWireGuard().Parts}

	for _, c := range []struct {
		name, file string
		state      facts.PodNetwork
		// announced is true if the plan warns of an interruption.
		announced bool
		// refusal is a part of the message that blocks the plan, if any.
		refusal, surge string
		openPorts      []int
	}{
		{"VXLAN stays", "", onVXLAN(), false, "", "<nil>", []int{8472}},
		{"WireGuard stays", withWireGuard, onWireGuard(), false, "", "10%", []int{51820}},
		{"flannel has yet to start", withWireGuard, rebooted, false, "", "10%", []int{51820}},
		{"from VXLAN", withWireGuard, onVXLAN(), true, "", "10%", []int{8472, 51820}},
		{"from host-gw", withWireGuard, facts.PodNetwork{}, true, "", "10%", []int{51820}},
		{"a switch resumes", withWireGuard, onBoth(), true, "", "10%", []int{8472, 51820}},
		{"a switch is undone", "", onBoth(), true, "", "100%", []int{8472, 51820}},
		{"an outdated file", "", onWireGuard(), true, "the cluster encrypts", "100%", []int{8472, 51820}},
		{"an outdated file while flannel is down", "", rebooted, true, "the cluster encrypts", "<nil>", []int{8472}},
		{"a VPN has the port", withWireGuard, withVPN, true, "the interface wg0 uses", "10%", []int{8472, 51820}},
		{"VXLAN has the port", "network: {flannel: {backend: wireguard, port: 8472}}\n", onVXLAN(), true,
			"the interface flannel.1 uses", "10%", []int{8472}},
		{"the user's flannel", "network: {plugin: none}\n", ownFlannel, false, "", "<nil>", nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			in := running(t, c.file, c.state)
			_, findings := wireGuardSteps(in)
			announced, refusal := false, ""
			for _, f := range append(findings, EndsEncryption(in.Cluster, in.Hosts)...) {
				announced = announced || f.Severity == plan.Risky
				if f.Blocks() {
					refusal += f.Message
				}
			}
			if announced != c.announced || !strings.Contains(refusal, c.refusal) ||
				(refusal == "") != (c.refusal == "") {
				t.Errorf("announced = %t, refusal = %q; want %t, %q", announced, refusal, c.announced, c.refusal)
			}

			if surge := flannelUpdates(in).MaxSurge.String(); surge != c.surge {
				t.Errorf("maxSurge = %s; want %s", surge, c.surge)
			}

			var open []int
			for _, p := range ports(in, *in.Cluster.Host("w1")) {
				open = append(open, p.Number)
			}
			slices.Sort(open)
			if open = slices.Compact(open); !slices.Equal(open, c.openPorts) {
				t.Errorf("open ports = %v; want %v", open, c.openPorts)
			}
		})
	}
}

func TestStaleNodeDoesNotLiftTheRefusal(t *testing.T) {
	in := running(t, "", onWireGuard())
	stale := in.Hosts["w1"]
	stale.PodNetwork = onVXLAN()
	in.Hosts["w1"] = stale
	if got := EndsEncryption(in.Cluster, in.Hosts); len(got) != 1 || !got[0].Overridable() {
		t.Errorf("got %v; want a refusal that --allow overrides", got)
	}

	_, warnings := wireGuardSteps(in) // a rollback and a restore get only these
	if len(warnings) != 1 || !strings.Contains(warnings[0].Message, "is not encrypted afterwards") {
		t.Errorf("got %v; want a warning that the encryption ends", warnings)
	}
}

func TestSwitchCannotSkipARunningWorker(t *testing.T) {
	present := resource.Observed{State: resource.Present}
	for _, in := range []component.Context{running(t, withWireGuard, onVXLAN()), running(t, "", onWireGuard())} {
		steps, _ := Steps(in)
		moreSteps, _ := wireGuardSteps(in)
		steps = plan.Wire(append(steps, moreSteps...))
		observed := resource.Observation{Resources: map[string]resource.Observed{
			podnetwork.Cutover{}.ID().String(): present, podnetwork.PreviousBackend{}.ID().String(): present}}
		for _, notReady := range []bool{false, true} {
			p, err := plan.Make(plan.Input{Steps: steps, Hosts: []string{"w1"},
				Groups: []plan.Group{{Name: cluster.ControlPlanes, AtOnce: 1}, {Name: cluster.Workers, AtOnce: 1}},
				Found: plantest.Compare(steps,
					map[string]resource.Observation{"cp1": {}, "cp2": {}, "cp3": {}, "w1": observed}),
				Skipped:  facts.Skipped{{Host: "w2", Reason: facts.SkipExcluded}},
				NotReady: map[string]bool{"w2": notReady}})
			if err != nil {
				t.Fatal(err)
			}
			if p.Blocked() == notReady {
				t.Errorf("w2 is NotReady: %t; the plan has the findings %v", notReady, p.Problems)
			}
		}
	}
}

func TestOnlyChangedServiceFilterRolls(t *testing.T) {
	rules := files.NewFile(serviceFilterPath, "").ID()
	unit := systemd.UnitActive{Name: serviceFilterUnit}.ID()
	table := firewall.NftablesTables{Unit: serviceFilterUnit}.ID()
	for _, c := range []struct {
		name             string
		state            facts.PodNetwork
		changed, failing resource.ID
		want             bool
	}{
		{"a switch", onVXLAN(), rules, resource.ID{}, false},
		{"new rules", onWireGuard(), rules, resource.ID{}, true},
		{"a flushed table", onWireGuard(), table, table, false},
		{"a stopped unit", onWireGuard(), systemd.Unit{Name: serviceFilterUnit}.ID(), unit, false},
	} {
		in := running(t, withWireGuard, c.state)
		in.Running = true
		step := plan.StepChange{Step: serviceFilter(in, *in.Cluster.Host("w1")),
			Changes: []plan.ResourceChange{{Resource: c.changed}}}
		if slices.ContainsFunc(step.Ensures, func(p resource.Probe) bool { return p.ID() == c.failing }) {
			step.Unhealthy = []plan.Remark{{Resource: c.failing}}
		}
		if got := step.Rolls(); got != c.want {
			t.Errorf("%s: rolls = %t; want %t", c.name, got, c.want)
		}
	}
}

func TestKeyIsDeletedWithItsDirectory(t *testing.T) {
	in := running(t, withWireGuard, onWireGuard())
	deletesKey := slices.ContainsFunc(guard(in, *in.Cluster.Host("w1")).Resources, func(r resource.Resource) bool {
		dir, _ := r.(files.Directory)
		return dir.Path == path.Dir(wireGuardKeyFile) && dir.Purge && dir.Purges(path.Base(wireGuardKeyFile))
	})
	if !deletesKey {
		t.Errorf("no directory deletes %s when a node is reset or leaves WireGuard", wireGuardKeyFile)
	}
}

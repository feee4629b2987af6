package rollout_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation/rollout"
)

const pools = `- {name: s1, address: 10.0.0.31, roles: [worker], pool: ceph}
- {name: cp4, address: 10.0.0.14, roles: [control-plane], pool: ceph}
- {name: cp5, address: 10.0.0.15, roles: [control-plane], pool: ceph}
rollout: {maxUnavailable: 70%, drainTimeout: 1h, beforeDrain: [ask], afterReady: [tell, --password=hunter2hunter2]}
pools:
- name: ceph
  labels: {topology.kubernetes.io/zone: a}
  rollout: {maxUnavailable: 5, oneZoneAtATime: true, beforeDrain: []}
`

func TestPoolsOverrideTheRolloutButNoQuorum(t *testing.T) {
	c := clustertest.RingCluster(t, pools)
	r := engine.Round{Groups: all.Groups(c)}
	rollout.Pace(&r, engine.Snapshot{Cluster: c}, nil)
	atOnce := map[string]int{}
	for _, g := range r.Groups {
		atOnce[g.Name] = g.AtOnce
	}

	for host, want := range map[string]string{
		"w1":  "1 workers, 2 in all, zone , [ask]",
		"s1":  "5 workers of pool ceph, 5 in all, zone a, []",
		"cp4": "1 control planes, 5 in all, zone a, []",
	} {
		p := r.Pacing[host]
		got := fmt.Sprintf("%d %s, %d in all, zone %s, %v", atOnce[p.Group], p.Group, p.MaxInCluster, p.Zone,
			p.BeforeDrain.Command)
		if got != want || c.DrainTimeout(*c.Host(host)) != time.Hour {
			t.Errorf("%s: got %q, want %q and a drain timeout of 1h", host, got, want)
		}
	}

	p := plan.Plan{Pacing: r.Pacing, Steps: []plan.StepChange{{Step: plan.Step{
		Disruption: plan.Disruption{Target: "s1", Until: plan.StepID{Name: "uncordon"}}}}}}
	if got := fmt.Sprint(p.PacingWarnings()); !strings.Contains(got, "s1: rollout.afterReady runs") ||
		!strings.Contains(got, "tell") || strings.Contains(got, "hunter2") {
		t.Errorf("the plan must show the command without its password: %s", got)
	}
}

func TestInvalidSettingsAreRejected(t *testing.T) {
	for _, setting := range []string{"maxUnavailable: 0", "maxUnavailable: 101%", "maxUnavailable: half",
		"drainTimeout: 0s", "canaryPause: -1s", "commandTimeout: 25h", "oneZoneAtATime: true", "afterReady: ['']",
		"beforeDrain: [" + strings.Repeat("x", 5000) + "]"} {
		name, _, _ := strings.Cut(setting, ":")
		_, err := v1alpha1.Parse("cluster.yaml", []byte(clustertest.RingFile+"rollout: {"+setting+"}\n"))
		if err == nil || !strings.Contains(err.Error(), "rollout."+name) {
			t.Errorf("parsing %.40q returned %v; want an error about rollout.%s", setting, err, name)
		}
	}
}

func TestHookReportsItsFailure(t *testing.T) {
	turns := rollout.Turns{Cluster: clustertest.RingCluster(t, pools), Dir: "/"}
	for _, c := range []struct {
		script  string
		timeout time.Duration
		want    string
	}{
		{"true", time.Minute, "<nil>"},
		{"echo $KUBEWRIGHT_CLUSTER $KUBEWRIGHT_HOST $KUBEWRIGHT_POOL $KUBEWRIGHT_ZONE $PWD.; exit 1", time.Minute,
			"| test s1 ceph a /."},
		{"seq 100000 >&2; exit 3", time.Minute, "repeats it\n    | 99991\n"},
		{"sleep 600 & wait", 50 * time.Millisecond, "did not finish within 50ms"},
	} {
		err := turns.RunHook(t.Context(), "s1", plan.Hook{Command: []string{"sh", "-c", c.script}, Timeout: c.timeout})
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", c.script, err, c.want)
		}
	}
}

func TestHookMayBeInTheHomeDirectory(t *testing.T) {
	t.Setenv("HOME", "/bin")
	turns := rollout.Turns{Cluster: clustertest.RingCluster(t, pools), Dir: t.TempDir()}
	if err := turns.RunHook(t.Context(), "s1", plan.Hook{Command: []string{"~/sh"}, Timeout: time.Minute}); err != nil {
		t.Error(err)
	}
}

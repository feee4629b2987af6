package all_test

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

// typicalFailures returns the reasons that escalations tell apart, and one that none knows.
func typicalFailures() (list []condition.Condition) {
	for _, reason := range []condition.Reason{"Unheard", condition.NoResponse, condition.Suspended, condition.Inactive,
		condition.Crashed, condition.WrongFlag, condition.NoContainers, condition.CorruptStore, condition.PodsRejected,
		condition.PodCreationFailed} {
		list = append(list, condition.New(reason, "", string(reason)))
	}
	return list
}

// The real probes of etcd and the API server query a server that hangs, and one that reports a dependency's timeout.
func TestOnlyASilentServerIsRestarted(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/hangs" {
			<-r.Context().Done()
		}
		http.Error(w, "[-]etcd failed: etcd did not respond within 2s", http.StatusServiceUnavailable)
	}))
	t.Cleanup(server.Close)

	probes := map[string]systemd.HTTPAnswers{}
	for _, topology := range alltest.Topologies(t) {
		steps, _ := all.Standard(clustertest.Everything())(topology.Input(t))
		for _, s := range steps {
			for _, p := range s.Ensures {
				if p, ok := p.(systemd.HTTPAnswers); ok {
					probes[p.Name] = p
				}
			}
		}
	}

	for _, name := range []string{"etcd", "kube-apiserver"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for path, want := range map[string]bool{"/hangs": true, "/fails": false} {
				p := probes[name]
				p.URL = server.URL + path
				p.CA = ""
				failure, err := p.Check(t.Context(), &resource.Env{})
				if err != nil || !failure.Failed() {
					t.Fatalf("%s: the probe reports %q, %v; want a failure", path, failure, err)
				}
				fix, _ := p.Escalation(failure).Fix.(staticpod.HungPodRestarted)
				if got := fix.Name == name; got != want {
					t.Errorf("%q leads to a restart: %t, want %t", failure, got, want)
				}
			}
		})
	}
}

// Every probe of the steps and of status has an action that apply can perform, or advice that does not suggest apply.
func TestEveryProbeHasAnEscalation(t *testing.T) {
	reported := map[resource.ID]bool{}
	for name, topology := range alltest.Topologies(t) {
		in := topology.Input(t)
		steps, _ := all.Standard(clustertest.Everything())(in)
		var ofSteps, ofStatus []resource.Probe
		for _, s := range steps {
			ofSteps = slices.Concat(ofSteps, s.Probes())
			for _, o := range s.AllOutages() {
				if o.Instance.Probe != nil {
					ofSteps = append(ofSteps, o.Instance.Probe)
				}
			}
		}

		for _, h := range in.Cluster.Hosts {
			_, probes := all.Declared().Health(in.Cluster, h)
			ofStatus = append(ofStatus, probes...)
		}

		for _, p := range slices.Concat(ofSteps, ofStatus) {
			for _, why := range typicalFailures() {
				if problem := checkEscalation(p.Escalation(why)); problem != "" && !reported[p.ID()] {
					reported[p.ID()] = true
					t.Errorf("%s: when %s reports %q, %s", name, p.ID(), why, problem)
				}
			}
		}
	}
}

func checkEscalation(x resource.Escalation) (problem string) {
	destructive := x.Fix != nil && kinds.TraitsOf(x.Fix.ID()).Risk >= resource.RiskPrune
	switch {
	case x.Action == "" && x.Advice == "":
		return "it has neither an action nor advice"
	case strings.Contains(x.Advice, "apply"):
		return "its advice suggests apply"
	case x.Fix == nil:
		return ""
	case (x.Action == "" && !x.Routine) || x.After == 0:
		return "the plan cannot describe its fix"
	case destructive:
		return "its fix is destructive"
	}

	encoded, err := resource.Encode(x.Fix)
	if err == nil {
		_, err = kinds.Decode(encoded)
	}
	if err != nil {
		return "the agent cannot run its fix: " + err.Error()
	}
	return ""
}

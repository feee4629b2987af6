package operation

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// hangs reports whether the process of a static Pod exists but does not respond.
func (w *clusterModel) hangs(host, service string) bool {
	m := w.machines[host]
	return w.hasFault(serviceHangs, host, service) && !m.revived[service] &&
		m.facts.Kubernetes.Manifests[service+".yaml"] != ""
}

// reason returns why a probe fails. An API server whose etcd member hangs responds too late, although it does not hang.
func (w *clusterModel) reason(host string, p resource.Probe) condition.Condition {
	name := p.ID().Name
	_, http := p.(systemd.HTTPAnswers)
	if http && (w.hangs(host, name) || (name == apiServer && w.hangs(host, facts.MainEtcd))) {
		return condition.Condition{Reason: condition.NoResponse, Message: name + " did not respond within 3s"}
	}
	return condition.Condition{Reason: condition.NotReady, Message: "unhealthy"}
}

// restartHung simulates the escalation for a static Pod, and enforces that it runs on one host at a time.
func (a *action) restartHung(service string) {
	for name, other := range a.machines {
		if other.escalated[service] && other.restarting[service] {
			a.violation("%s restarts %s while an escalation restarts it on %s", a.step, service, name)
		}
	}
	a.stop(service)
	a.m.escalated[service] = true
}

// hangCases returns the cases in which an etcd member or an API server hangs, on one host and on two.
func hangCases(baseline *clusterModel, random *rand.Rand) (cases [][]injection) {
	for _, service := range []string{facts.MainEtcd, apiServer} {
		hosts := slices.DeleteFunc(slices.Sorted(maps.Keys(baseline.machines)), func(host string) bool {
			return !slices.Contains(baseline.machines[host].services(), service)
		})
		if len(hosts) == 0 {
			continue
		}
		random.Shuffle(len(hosts), func(i, j int) { hosts[i], hosts[j] = hosts[j], hosts[i] })
		for _, at := range baseline.moments(random, 1) {
			cases = append(cases, hanging(service, at, hosts[0]))
		}

		if len(hosts) > 1 {
			cases = append(cases, hanging(service, 0, hosts[:2]...))
		}
	}
	return cases
}

func hanging(service string, at time.Duration, hosts ...string) (faults []injection) {
	for _, host := range hosts {
		faults = append(faults, injection{kind: serviceHangs, host: host, subject: service, at: at})
	}
	return faults
}

// One apply restarts exactly the processes that hung when it made its first plan.
func TestApplyRestartsWhatHangs(t *testing.T) {
	s := newScenario(t, alltest.Topologies(t)["running, nothing changes"])
	for _, faults := range [][]injection{
		hanging(facts.MainEtcd, 0, "cp2"),
		hanging(facts.MainEtcd, 0, "cp1", "cp3"),
		hanging(facts.MainEtcd, 0, "cp1", "cp2", "cp3"),
		hanging(apiServer, 0, "cp1", "cp2", "cp3"),
		slices.Concat(hanging(facts.MainEtcd, 0, "cp1"), hanging(apiServer, 0, "cp2")),
		slices.Concat(hanging(apiServer, 0, "cp1"), hanging(apiServer, time.Second, "cp2")),
	} {
		c := trial{faults: faults}
		t.Run(c.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newModel(t, s, c)
				err := w.apply()
				announced := true
				for _, f := range faults {
					announced = announced && f.at == 0
					if restarted := w.machines[f.host].escalated[f.subject]; restarted != (f.at == 0) {
						w.violation("%s; restarted: %t", f, restarted)
					}
				}

				if announced {
					w.converge(err)
				} else if err == nil {
					w.violation("apply reports success although a service hangs")
				}
			})
		})
	}
}

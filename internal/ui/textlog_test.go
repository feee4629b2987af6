package ui

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/stepname"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// checkLog compares the log of a run. The run starts between two ticks of the view.
func checkLog(t *testing.T, o Options, play func(View), want string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		v := o.New(&out)
		time.Sleep(time.Second / 2)
		play(v)
		v.Close()
		if got := "\n" + out.String(); got != want {
			t.Errorf("got%s\nwant%s", got, want)
		}
	})
}

func TestLogShowsDetailsOnlyOfLongWaits(t *testing.T) {
	checkLog(t, Options{}, func(v View) {
		for _, message := range []string{"connection refused", "status 500"} {
			for _, host := range []string{"m1", "m2"} {
				v.Event(event.Event{Time: time.Now(), Kind: event.StepWaiting, Host: host, Step: "control plane",
					Awaited: "kube-apiserver", Message: message})
			}
		}
		v.Event(newEvent(event.StepDone, "m1", "control plane"))
		time.Sleep(time.Minute)
	}, `
   0.5s  m1: control plane: waiting for kube-apiserver
   0.5s  m2: control plane: waiting for kube-apiserver
   0.5s  m1: control plane: done in 0.0s
  11.0s  m2: control plane: waiting: status 500
`)
}

func TestLogShowsThePodsOfARolloutOnceItStalls(t *testing.T) {
	checkLog(t, Options{}, func(v View) {
		for i, available := range []int{3, 3, 4, 4, 4, 4, 4, 4} {
			summary := fmt.Sprintf("%d of 5 Pods are available", available)
			v.Event(event.Event{Time: time.Now(), Kind: event.StepWaiting, Host: "m1", Step: "kube-proxy",
				About: stepname.About{Cluster: true}, Awaited: "DaemonSet kube-system/kube-proxy", Summary: summary,
				Message: fmt.Sprintf("%s; Pod p%d is starting", summary, i)})
			time.Sleep(12 * time.Second)
		}
	}, `
   0.5s  kube-proxy: waiting for DaemonSet kube-system/kube-proxy
  11.0s  kube-proxy: waiting: 3 of 5 Pods are available
  25.0s  kube-proxy: waiting: 4 of 5 Pods are available
  55.0s  kube-proxy: waiting: 4 of 5 Pods are available; Pod p4 is starting
`)
}

func TestLogShowsBookkeepingOnRequestOrFailure(t *testing.T) {
	play := func(v View) {
		v.Event(newEvent(event.StepStarted, "m1", "cluster file"))
		v.Event(newEvent(event.StepFailed, "m1", "cluster file"))
	}
	const failure = "\n   0.5s  m1: cluster file: FAILED\n"
	checkLog(t, Options{}, play, failure)
	checkLog(t, Options{Full: true}, play, "\n   0.5s  m1: cluster file"+failure)
}

func TestLogLeavesMissingHostsToThePlan(t *testing.T) {
	const cause = "m5 (10.0.0.5:22): login refused"
	fail := func(v View) { v.Event(withError(newEvent(event.HostFailed, "m5", ""), cause)) }
	checkLog(t, Options{PrintsPlan: true}, fail, "\n   0.5s  m5 (10.0.0.5:22): FAILED: login refused\n")
	checkLog(t, Options{PrintsPlan: true}, func(v View) {
		fail(v)
		v.Plan(&plan.Plan{Missing: map[string]string{"m5": cause}})
	}, "\n")

	skipped := facts.Skipped{{Host: "m5", Reason: facts.SkipUnreachable}}
	checkLog(t, Options{PrintsPlan: true}, func(v View) {
		fail(v)
		v.Plan(&plan.Plan{Skipped: skipped})
	}, "\n")
	checkLog(t, Options{PrintsPlan: true}, func(v View) {
		fail(v)
		v.Event(event.Event{Kind: event.RunDone, Skipped: skipped})
	}, "\n")
}

func TestLogCountsHostsAndMergesLines(t *testing.T) {
	p := &plan.Plan{}
	for i := 1; i <= 10; i++ {
		p.Steps = append(p.Steps, plan.StepChange{Step: plan.NodeStep("cp", plan.DrainKey, fmt.Sprint("w", i)),
			Changes: []plan.ResourceChange{{}}})
	}

	drainEvent := func(kind event.Kind, s plan.StepChange) event.Event {
		v := newEvent(kind, s.Host, s.Name)
		v.About = s.About()
		return v
	}
	checkLog(t, Options{}, func(v View) {
		v.Plan(p)
		time.Sleep(20 * time.Second)
		v.Event(drainEvent(event.StepDone, p.Steps[0]))
		v.Event(drainEvent(event.StepFailed, p.Steps[1]))
		time.Sleep(20 * time.Second)
		for _, s := range p.Steps[2:] {
			v.Event(drainEvent(event.StepSkipped, s))
		}
		time.Sleep(time.Minute)
	}, `
  20.5s  drain w1: done in 0.0s
  20.5s  drain w2: FAILED
  31.0s  1 of 10 hosts done, 1 failed, 0 skipped, 8 left; about 2 minutes remaining
  41.0s  w[3-10], for example drain w3: skipped
`)
}

package proof

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/probe/testpod"
)

// pausingFleet loses the network for nine minutes at one of its requests. Test Pods expire meanwhile.
type pausingFleet struct {
	*fakeFleet
	requestsLeft int
	until        time.Time
}

func (f *pausingFleet) lost() error {
	f.requestsLeft--
	if f.requestsLeft == 0 {
		f.until = time.Now().Add(9 * time.Minute)
		clear(f.pods)
	}
	if time.Now().Before(f.until) {
		return context.DeadlineExceeded
	}
	return nil
}

func (f *pausingFleet) Login(context.Context, string) error { return f.lost() }

func (f *pausingFleet) Exchange(ctx context.Context, host string, r resource.Report, result any) error {
	if err := f.lost(); err != nil {
		return err
	}
	if _, enters := r.(testpod.Reach); enters && len(f.pods) == 0 {
		return errors.New("the Pod is gone")
	}
	return f.fakeFleet.Exchange(ctx, host, r, result)
}

func (f *pausingFleet) WatchPauses() run.Resumed {
	last := time.Now()
	return func(context.Context) bool {
		time.Sleep(time.Until(f.until))
		defer func() { last = time.Now() }()
		return last.Before(f.until)
	}
}

func TestPauseAtAnyRequestChangesNoVerdict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, after := range []faults{{}, {deadPorts: []uint16{53}}} {
			for at := 1; at <= 20; at++ {
				f := &pausingFleet{fakeFleet: newFleet(faults{}), requestsLeft: at}
				p := f.command(t, false)
				p.tester.fleet = f
				p.Begin(t.Context(), "w1", run.Change{Step: "kubelet", Canary: true})
				f.faults = after
				v := p.Run(t.Context(), run.Proof{Kind: run.HostProof, Host: "w1"})
				proven := v.PodRan
				err := v.Err
				if err == nil {
					err = p.Run(t.Context(), run.Proof{Kind: run.WorkloadsProof, Host: "w1"}).Err
				}

				healthy := after.deadPorts == nil
				if proven != healthy || (err == nil) != healthy || f.warnings != nil {
					t.Errorf("pause at request %d, healthy %t: %t, %v, %q", at, healthy, proven, err, f.warnings)
				}
			}
		}
	})
}

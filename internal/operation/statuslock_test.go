package operation_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/operation"
)

// Status works while another run holds the locks and a host is down, and it changes nothing.
func TestStatusTakesNoLock(t *testing.T) {
	calm(t, func(f *simFleet) {
		if err := apply(f.operator("a").options(1)); err != nil {
			t.Fatal(err)
		}
		f.hosts["c1"].die()
		before := f.states()
		busy, err := open(context.Background(), f.operator("b").options(1))
		if err != nil {
			t.Fatal(err)
		}
		defer busy.Close()

		err = busy.Apply(context.Background(), func(*plan.Plan) error {
			s, err := open(context.Background(), f.operator("c").with(nil))
			if err != nil {
				return err
			}
			defer s.Close()

			status, err := status.Collect(context.Background(), s.Session)
			if err != nil || status.Healthy {
				t.Errorf("got Healthy %t, error %v; want an unhealthy status", status.Healthy, err)
			}
			dead := false
			for _, found := range status.Findings {
				dead = dead || (found.Host == "c1" && strings.HasPrefix(found.Message, "the host is unreachable"))
				if found.Host != "" && found.Host != "c1" && strings.Contains(found.Message, "the host is") {
					t.Errorf("status reports %q on %s; want only c1 to be unreachable", found.Message, found.Host)
				}
			}

			if !dead {
				t.Errorf("c1 is not reported as unreachable: %+v", status.Findings)
			}
			_, err = operation.Issue(context.Background(), s.Session, nil, time.Hour)
			if err == nil || !strings.Contains(err.Error(), "c0: no API server is installed") ||
				!strings.Contains(err.Error(), "c1: the host is unreachable") {
				t.Errorf("issuing a certificate without an API server returned %v", err)
			}
			return engine.ErrDeclined
		})
		if !errors.Is(err, engine.ErrDeclined) {
			t.Error(err)
		}

		for host, state := range f.states() {
			for name, is := range state {
				if before[host][name] != is {
					t.Errorf("%s: %s changed", host, name)
				}
			}
		}
	})
}

package installed

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

// slowSystemd takes some time for each query of a unit.
type slowSystemd struct {
	resource.Systemd
	takes time.Duration
}

func (s slowSystemd) Unit(ctx context.Context, name string) (resource.UnitState, error) {
	if err := resource.Sleep(ctx, s.takes); err != nil {
		return resource.UnitState{}, err
	}
	return s.Systemd.Unit(ctx, name)
}

func TestOnlyAHangEndsTheComparisonEarly(t *testing.T) {
	for name, c := range map[string]struct {
		each, want time.Duration
		unknown    int
	}{
		"a slow host":      {4 * time.Second, 20 * time.Second, 0},
		"a very slow host": {9 * time.Second, compareTime, 2},
		"systemd hangs":    {time.Hour, hangTime, 5},
	} {
		synctest.Test(t, func(t *testing.T) {
			var recorded []resource.Resource
			for _, name := range []string{"a", "b", "c", "d", "e"} {
				recorded = append(recorded, systemd.Unit{Name: name + ".service"})
			}

			env := hosttest.New("m", nil).Env(nil)
			env.Systemd = slowSystemd{env.Systemd, c.each}

			start := time.Now()
			got := compareUnlessHung(t.Context(), env, recorded)
			if took := time.Since(start); took != c.want || len(got.Unknown) != c.unknown {
				t.Errorf("%s: %d resources are unknown after %s; want %d after %s", name, len(got.Unknown), took,
					c.unknown, c.want)
			}
		})
	}
}

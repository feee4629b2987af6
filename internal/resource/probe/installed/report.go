package installed

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
)

// Report compares a host with its records. Its result is a Result.
type Report struct{}

// Result is the result of Report.
type Result struct {
	Comparison
	// Busy is true if another run or a timer held the host's lock during the comparison. The differences then prove
	// nothing, because a resource is recorded before it is applied.
	Busy bool `json:"busy,omitempty"`
}

// A comparison takes milliseconds, but seconds on a host that is short of CPU. hangTime ends it if systemd or the
// container runtime hangs, and compareTime if it keeps advancing. The request for the report allows more than both.
const (
	hangTime    = 10 * time.Second
	compareTime = 30 * time.Second
)

// ID is the same on every host.
func (Report) ID() resource.ID { return resource.ID{Kind: "installed", Name: "machine"} }

// Look reads the records and observes their resources.
func (Report) Look(ctx context.Context, env *resource.Env) (Result, error) {
	if env.Records == nil {
		return Result{}, errors.New("only the agent can read the host's records")
	}
	wasBusy := env.Records.Busy()
	recorded, err := env.Records.Installed()
	if err != nil {
		return Result{}, fmt.Errorf("reading the host's records: %w", err)
	}

	comparison := compareUnlessHung(ctx, env, recorded)
	return Result{Comparison: comparison, Busy: wasBusy || env.Records.Busy()}, nil
}

// compareUnlessHung compares all recorded resources, and gives up once a single one takes longer than hangTime.
func compareUnlessHung(ctx context.Context, env *resource.Env, recorded []resource.Resource) Comparison {
	ctx, cancel := context.WithTimeout(ctx, compareTime)
	defer cancel()
	hung := time.AfterFunc(hangTime, cancel)
	defer hung.Stop()

	comparison := compare(ctx, env, recorded, Everything, func() { hung.Reset(hangTime) })
	for i, unknown := range comparison.Unknown {
		if errors.Is(unknown.Err, context.Canceled) || errors.Is(unknown.Err, context.DeadlineExceeded) {
			comparison.Unknown[i].Why = "the host did not respond in time; it may be overloaded, or a service hangs"
		}
	}
	return comparison
}

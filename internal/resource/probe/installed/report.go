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

// compareTime limits the wait for a systemd or a container runtime that hangs. A comparison takes milliseconds.
const compareTime = 10 * time.Second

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

	ctx, cancel := context.WithTimeout(ctx, compareTime)
	defer cancel()
	comparison := Compare(ctx, env, recorded, Everything)
	return Result{Comparison: comparison, Busy: wasBusy || env.Records.Busy()}, nil
}

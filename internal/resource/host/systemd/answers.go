package systemd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
)

// Answers checks that a command succeeds.
type Answers struct {
	// Name is the name of the service that the command checks: "containerd".
	Name string `json:"name"`
	// Command is the program and its arguments.
	Command []string `json:"command"`
	// IfInstalled makes the check pass on a host that does not have the program.
	IfInstalled bool `json:"ifInstalled,omitempty"`
	Recovery    `json:"-"`
}

// ID identifies the check by the service's name.
func (p Answers) ID() resource.ID { return resource.ID{Kind: "answers", Name: p.Name} }

// Check runs the command for at most 5 s. If the command fails, Check reports its last line of output.
func (p Answers) Check(ctx context.Context, env *resource.Env) (condition.Condition, error) {
	if len(p.Command) == 0 {
		return condition.Condition{}, fmt.Errorf("the health check for %s has no command", p.Name)
	}
	limited, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()

	o, err := env.Exec.Run(limited, resource.Command{Name: p.Command[0], Args: p.Command[1:]})
	switch {
	case ctx.Err() != nil:
		return condition.Condition{}, ctx.Err()
	case limited.Err() != nil:
		return condition.Newf(condition.NoResponse, p.Name,
			"%s did not respond within %v", p.Name, resource.AnswerTime), nil
	case errors.Is(err, fs.ErrNotExist) && p.IfInstalled:
		return condition.Condition{}, nil
	case errors.Is(err, fs.ErrNotExist):
		return condition.Condition{}, fmt.Errorf("%s, which is needed to check %s, is not installed: %w",
			p.Command[0], p.Name, err)
	case err != nil:
		return condition.Newf(condition.NotChecked, p.Name, "checking %s: %v", p.Name, err), nil
	case o.Code != 0:
		return condition.New(condition.NotReady, p.Name, p.Name+": "+o.Last()), nil
	}
	return condition.Condition{}, nil
}

package hosttest

import (
	"context"
	"fmt"
	"io/fs"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// programs implements resource.Exec with the programs from SetProgram.
type programs struct{ m *Machine }

// Run calls the simulated program that Machine.SetProgram installed under the name of the command.
func (p programs) Run(ctx context.Context, c resource.Command) (resource.Output, error) {
	if err := p.m.before("run %s", strings.Join(append([]string{c.Name}, c.Args...), " ")); err != nil {
		return resource.Output{}, err
	}

	p.m.mu.Lock()
	program := p.m.programs[c.Name]
	p.m.mu.Unlock()
	if program == nil {
		return resource.Output{}, fmt.Errorf("the binary %s was not found on this host: %w", c.Name, fs.ErrNotExist)
	}
	if err := ctx.Err(); err != nil {
		return resource.Output{}, err
	}
	return program(ctx, c)
}

// Prints returns a program that prints text and succeeds.
func Prints(text string) Program {
	return func(context.Context, resource.Command) (resource.Output, error) {
		return resource.Output{Stdout: text}, nil
	}
}

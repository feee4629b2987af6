package rollout

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"time"
	"unicode"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/proof"
	"github.com/kubewright/kubewright/internal/resource"
)

// An error quotes at most this much of the end of a command's output.
const (
	maxOutputBytes = 4096
	maxOutputLines = 10
)

// Turns implements run.Turns.
type Turns struct {
	*proof.Prover
	Cluster *cluster.Cluster
	// Dir is the directory of the cluster file, in which commands run.
	Dir string
}

// RunHook runs a command on the workstation, without input. A timeout or an interrupt also kills its child processes.
func (t Turns) RunHook(ctx context.Context, host string, hook plan.Hook) error {
	ctx, cancel := context.WithTimeout(ctx, hook.Timeout)
	defer cancel()

	h := t.Cluster.Host(host)
	output := limited.Tail{Keep: maxOutputBytes}
	cmd := cluster.Command(ctx, hook.Command, t.Dir)
	cmd.Stdout = &output
	cmd.Stderr = &output
	cmd.Env = append(cmd.Environ(), "KUBEWRIGHT_CLUSTER="+t.Cluster.Name, "KUBEWRIGHT_HOST="+host,
		"KUBEWRIGHT_POOL="+h.Pool, "KUBEWRIGHT_ZONE="+h.Labels[v1alpha1.ZoneLabel])

	// In a session of its own, a command that prompts on the terminal fails instead of hanging.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second
	err := cmd.Run()
	switch {
	case err == nil, errors.Is(err, exec.ErrWaitDelay): // a background process may keep the output open
		return nil
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		err = fmt.Errorf("it did not finish within %s (rollout.commandTimeout)", hook.Timeout)
	}
	return fmt.Errorf("rollout.%s failed for %s: %w. Fix the cause or change the command; the next run repeats it%s",
		hook.Name, host, err, quote(&output))
}

// quote returns the last lines, indented, and without secrets and control characters.
func quote(output *limited.Tail) string {
	text := string(output.Bytes())
	if output.Size() > maxOutputBytes { // part of a line could hold a secret without its name
		_, text, _ = strings.Cut(text, "\n")
	}
	lines := strings.FieldsFunc(resource.Mask(strings.ReplaceAll(text, "\t", " ")), unicode.IsControl)
	return strings.Join(append([]string{""}, lines[max(0, len(lines)-maxOutputLines):]...), "\n    | ")
}

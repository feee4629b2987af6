package ospackage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// program is a package manager command, with the arguments and environment common to all its calls.
type program struct {
	env        *resource.Env
	name       string
	args, vars []string
}

// noQuestions keeps apt and dpkg from prompting and from restarting other services.
var noQuestions = []string{
	"DEBIAN_FRONTEND=noninteractive", "DEBCONF_NOWARNINGS=yes", "APT_LISTCHANGES_FRONTEND=none", "NEEDRESTART_MODE=l",
}

// lockMessages lists the phrases with which apt, dpkg, rpm, dnf and zypper report a lock held by another process.
var lockMessages = []string{"Could not get lock", "locked by another", "was locked by", "create transaction lock",
	"already locked by", "Failed to obtain rpm transaction lock", "System management is locked"}

// run runs the command and returns its output, even if it failed. A held lock is a transient error, so the step is
// retried.
func (p program) run(ctx context.Context, args ...string) (resource.Output, error) {
	out, err := p.env.Exec.Run(ctx, resource.Command{Name: p.name, Args: slices.Concat(p.args, args),
		Env: slices.Concat(noQuestions, p.vars)})
	if err != nil {
		return out, fmt.Errorf("running %s: %w", p.name, err)
	}
	// These zypper(8) exit codes mean success: a reboot is needed, zypper was updated, a repository was skipped.
	if out.Code == 0 || (p.name == "zypper" && slices.Contains([]int{102, 103, 106}, out.Code)) {
		return out, nil
	}

	for line := range strings.Lines(out.Stderr + out.Stdout) {
		if slices.ContainsFunc(lockMessages, func(s string) bool { return strings.Contains(line, s) }) {
			return out, resource.TransientError{Err: fmt.Errorf("another process%s holds the package manager lock: %s",
				lockHolder(p.env, line), strings.TrimSpace(line))}
		}
	}
	return out, fmt.Errorf("%s: %s", p.name, failureReason(out))
}

func run(ctx context.Context, env *resource.Env, name string, args ...string) (resource.Output, error) {
	return program{env: env, name: name}.run(ctx, args...)
}

func isTransient(err error) bool { return errors.As(err, &resource.TransientError{}) }

// failureReason summarizes in one line why a command failed. It includes standard output, where conflicts and failed
// scripts are reported.
func failureReason(out resource.Output) string {
	const maxLength = 800 // bytes; a longer summary loses its middle
	summary := ""
	for line := range strings.Lines(out.Stdout) {
		if slices.ContainsFunc([]string{"Depends: ", "Conflicts: ", "Breaks: ", "Problem: ", "dpkg: error", "NOKEY"},
			func(s string) bool { return strings.Contains(line, s) }) {
			summary += line
		}
	}

	summary = cmp.Or(strings.Join(strings.Fields(summary+out.Stderr), " "), out.Last())
	if len(summary) > maxLength {
		summary = strings.ToValidUTF8(summary[:maxLength/2]+" … "+summary[len(summary)-maxLength/2:], "")
	}
	return strings.TrimSuffix(summary, ".")
}

// lockHolder returns, in parentheses, the name of the process whose PID is in a dpkg lock message. It returns "" if the
// process has exited.
func lockHolder(env *resource.Env, line string) string {
	_, pid, _ := strings.Cut(strings.TrimSpace(line), "another process with pid ")
	name, err := resource.ReadFile(env, path.Join("/proc", pid, "comm"))
	if err != nil {
		return ""
	}
	return " (" + strings.TrimSpace(string(name)) + ")"
}

// eachEnabled calls do for each enabled unit in list, which has one file path per line. kind restricts the unit type
// (".socket"); if it is empty, all types match.
func eachEnabled(ctx context.Context, env *resource.Env, list, kind string,
	do func(context.Context, string) error) error {
	unit := regexp.MustCompile(`(?m)/lib/systemd/system/([^/@\n]+\.(?:service|socket|timer|path|target|mount))$`)
	for _, m := range unit.FindAllStringSubmatch(list, -1) {
		s, err := env.Systemd.Unit(ctx, m[1])
		if err == nil && s.File == "enabled" && strings.HasSuffix(m[1], kind) {
			err = do(ctx, m[1])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

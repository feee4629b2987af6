package kernel

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"syscall"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// unsupportedDir records the settings that looked settable but failed, such as emulated parameters, or those that need
// capabilities outside the machine's user namespace. Without the record, every run would show the same diff and retry
// it.
const unsupportedDir = resource.Dir + "/unsettable"

func unsupportedPath(id resource.ID) string {
	return path.Join(unsupportedDir, id.Kind+" "+strings.ReplaceAll(id.Name, "/", "~"))
}

// markUnsupported records that a setting cannot be set to a value, and why.
func markUnsupported(env *resource.Env, id resource.ID, value string, why error) error {
	return env.Files.Write(unsupportedPath(id), resource.Attributes{Mode: 0o644},
		strings.NewReader(value+"\n"+why.Error()+"\n"))
}

// recordedRefusal returns the reason that markUnsupported recorded for a setting and a value, or "" if there is none.
func recordedRefusal(env *resource.Env, id resource.ID, value string) (why string, err error) {
	b, err := resource.ReadIfExists(env, unsupportedPath(id))
	if err != nil || b == nil {
		return "", err
	}
	refusedValue, why, _ := strings.Cut(string(b), "\n")
	if refusedValue != value {
		return "", nil
	}
	return fmt.Sprintf("%s; to retry, remove %q", strings.TrimSpace(why), unsupportedPath(id)), nil
}

// forgetUnsupported is the reverse of markUnsupported.
func forgetUnsupported(env *resource.Env, id resource.ID) error {
	if _, err := env.Files.Stat(unsupportedPath(id)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := env.Files.Remove(unsupportedPath(id)); err != nil {
		return err
	}
	return files.RemoveEmpty(env, unsupportedDir, unsupportedDir)
}

// isUnsupported reports whether err means that the machine does not allow a setting, as opposed to an unexpected
// failure.
func isUnsupported(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.EROFS) ||
		errors.Is(err, syscall.EINVAL)
}

// observeUnsupported returns the observation for a setting that cannot be applied: a note if the setting is optional,
// and otherwise a blocked resource.
func observeUnsupported(env *resource.Env, state resource.State, why, optional, remedy string) resource.Observed {
	if optional != "" {
		return resource.Observed{State: state, Note: why + "; " + optional}
	}
	if env.Kernel.Shared() {
		remedy = "this machine is a container, so make the change on the container's host"
	}
	return resource.Observed{State: state, Blocked: why + "; " + remedy}
}

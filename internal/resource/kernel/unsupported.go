package kernel

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"syscall"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// unsupportedDir holds what was tried and could not be set, although it did not look so before: emulated parameters,
// capabilities that only count in the machine's own user namespace. Without it, the same difference would show, and be
// tried, again and again.
const unsupportedDir = resource.Dir + "/unsettable"

func unsupportedPath(id resource.ID) string {
	return path.Join(unsupportedDir, id.Kind+" "+strings.ReplaceAll(id.Name, "/", "~"))
}

// markUnsupported remembers that something cannot be set to a value, and why.
func markUnsupported(env *resource.Env, id resource.ID, value string, why error) error {
	return env.Files.Write(unsupportedPath(id), resource.Attributes{Mode: 0o644},
		strings.NewReader(value+"\n"+why.Error()+"\n"))
}

// unsupported is why something cannot be set to a value, if that is known.
func unsupported(env *resource.Env, id resource.ID, value string) (why string, err error) {
	b, err := resource.ReadIfThere(env, unsupportedPath(id))
	if err != nil || b == nil {
		return "", err
	}
	was, why, _ := strings.Cut(string(b), "\n")
	if was != value {
		return "", nil
	}
	return fmt.Sprintf("%s; to have it tried again, remove %q", strings.TrimSpace(why), unsupportedPath(id)), nil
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

// cannot says whether an error means that the machine does not let a thing be set, as opposed to its having gone wrong.
func cannot(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.EROFS) ||
		errors.Is(err, syscall.EINVAL)
}

// impossible is what was observed where a thing cannot be made so: worth a note if that is harmless, and else a reason
// to stop.
func impossible(env *resource.Env, state resource.State, why, optional, remedy string) resource.Observed {
	if optional != "" {
		return resource.Observed{State: state, Note: why + "; " + optional}
	}
	if env.Kernel.Shared() {
		remedy = "this machine is a container: the computer that it runs on has to do it"
	}
	return resource.Observed{State: state, Blocked: why + "; " + remedy}
}

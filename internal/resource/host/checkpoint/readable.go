package checkpoint

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// maxState is the size limit in bytes for a state file. A node with 250 Pods writes less than 1 MB.
const maxState = 16 << 20

// damagedFiles returns the state files, other than those of the CPU and memory managers, that keep a kubelet from
// starting. A kubelet names only the first one, so files that are not JSON count too.
func damagedFiles(env *resource.Env, root string, log []string) []string {
	var damaged []string
	for _, name := range []string{"allocated_pods_state", "actuated_pods_state", "dra_manager_state"} {
		file := root + "/" + name
		if b, err := resource.ReadUpTo(env, file, maxState); err == nil && (!json.Valid(b) || rejected(log, name)) {
			damaged = append(damaged, file)
		}
	}
	return damaged
}

// rejected reports whether the kubelet's latest exit was caused by a state file (NewStateCheckpoint in
// pkg/kubelet/allocation/state, and GetOrCreate in pkg/kubelet/cm/dra/state). It reads the log backwards, and stops at
// the exit before the latest, or at the message of a kubelet that got past its state files.
func rejected(log []string, name string) bool {
	exits := 0
	for _, line := range slices.Backward(log) {
		if strings.Contains(line, "Main process exited") {
			exits++
		}
		switch {
		case exits > 1, strings.Contains(line, "Starting Kubelet Plugin Manager"):
			return false
		case strings.Contains(line, "failed to get checkpoint "+name),
			strings.Contains(line, "could not restore state from checkpoint") && strings.Contains(line, name):
			return true
		}
	}
	return false
}

// Readable sets aside the damaged state files of a kubelet that is down. The kubelet rebuilds them from its Pods.
type Readable struct{}

// asideSuffix is appended to the name of a damaged file. Only the latest copy is kept.
const asideSuffix = ".damaged"

// ID is the same on every host.
func (Readable) ID() resource.ID { return resource.ID{Kind: "state-files", Name: "kubelet"} }

// Observe records the paths of the damaged files.
func (Readable) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	is, err := Read(ctx, env)
	paths := strings.Fields(strings.ReplaceAll(is.Damaged, ",", ""))
	return resource.Observed{State: resource.Present}.WithDetails(paths), err
}

// Diff lists the files to set aside.
func (Readable) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	for _, file := range resource.DetailsOf[[]string](o) {
		changes = append(changes, resource.Change{What: file, Old: "damaged", New: "moved to " + file + asideSuffix,
			Why: "the kubelet cannot start with it"})
	}
	return changes
}

// Apply renames the files.
func (Readable) Apply(_ context.Context, env *resource.Env, o resource.Observed) error {
	for _, file := range resource.DetailsOf[[]string](o) {
		err := env.Files.Remove(file + asideSuffix)
		if err == nil {
			err = env.Files.Move(file, file+asideSuffix)
		}
		if err != nil {
			return fmt.Errorf("setting %s aside: %w", file, err)
		}
	}
	return nil
}

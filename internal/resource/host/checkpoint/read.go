package checkpoint

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"time"

	"k8s.io/utils/cpuset"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Config is the kubelet's configuration file.
const Config = "/var/lib/kubelet/config.yaml"

const (
	// settleTime is how long a kubelet that systemd restarted must run to count as up. A kubelet that rejects a
	// checkpoint exits within a few seconds, and responds to /healthz until then.
	settleTime = 15 * time.Second
	// logLines is enough to cover one start of the kubelet and the exit before it.
	logLines = 300
)

// Read returns a host's checkpoints, and whether its kubelet starts with them.
func Read(ctx context.Context, env *resource.Env) (state facts.Checkpoints, err error) {
	root, err := resource.KubeletRoot(env)
	if err != nil {
		return state, err
	}
	if state.CPU, err = readOne(env, inRoot(root, CPU)); err != nil {
		return state, err
	}
	if state.Memory, err = readOne(env, inRoot(root, Memory)); err != nil {
		return state, err
	}

	content, err := resource.ReadIfExists(env, Config)
	noKubelet := content == nil && state == (facts.Checkpoints{})
	if err != nil || noKubelet {
		return state, err
	}

	var fields map[string]any
	_ = yaml.Unmarshal(content, &fields) // a damaged file is reported separately
	state.Configured = ManagersOf(fields)
	unit, err := env.Systemd.Unit(ctx, systemd.KubeletUnit)
	if err != nil {
		return state, fmt.Errorf("querying systemd for %s: %w", systemd.KubeletUnit, err)
	}

	state.Started = unit.Since
	state.Down = unit.Active != "active"
	// A crash-looping kubelet is active for a few seconds after each automatic restart.
	if !state.Down && env.Kernel.Now().Sub(unit.Since) < settleTime {
		service, err := env.Systemd.Service(ctx, systemd.KubeletUnit)
		if err != nil {
			return state, err
		}
		state.Down = service.Restarts > 0
	}

	if state.Down {
		lines, _ := env.Systemd.Log(ctx, systemd.KubeletUnit, logLines) // without a log, the settings alone decide
		state.Refused = refusal(lines)
		state.Damaged = strings.Join(damagedFiles(env, root, lines), ", ")
	}
	return state, nil
}

// readOne returns the policy and the exclusively assigned CPUs in a checkpoint file, or the zero Checkpoint if the file
// does not exist. It reads only the top-level fields, which all checkpoint formats keep to support rollbacks.
func readOne(env *resource.Env, path string) (facts.Checkpoint, error) {
	content, err := resource.ReadFile(env, path)
	if errors.Is(err, fs.ErrNotExist) {
		return facts.Checkpoint{}, nil
	}
	if err != nil {
		return facts.Checkpoint{}, err
	}

	var stored struct {
		PolicyName string
		Entries    map[string]map[string]any // by Pod and container: a CPU set, or memory blocks
	}
	if json.Unmarshal(content, &stored) != nil || stored.PolicyName == "" {
		return facts.Checkpoint{Policy: "unreadable"}, nil
	}

	exclusive := cpuset.New()
	for _, containers := range stored.Entries {
		for _, entry := range containers {
			text, _ := entry.(string) // empty for memory blocks
			set, _ := cpuset.Parse(text)
			exclusive = exclusive.Union(set)
		}
	}
	return facts.Checkpoint{Policy: stored.PolicyName, Exclusive: exclusive.String()}, nil
}

// refusal returns the last error from starting a manager in the kubelet's log (Start in
// pkg/kubelet/cm/container_manager_linux.go), without upstream's advice. It ignores the error if a later kubelet has
// started its managers (initializeRuntimeDependentModules in pkg/kubelet/kubelet.go).
func refusal(log []string) string {
	failed := regexp.MustCompile(`start (?:cpu|memory) manager error: (.*?)(?:, please drain.*|")?$`)
	quotes := regexp.MustCompile(`\\?"`)
	for _, line := range slices.Backward(log) {
		if strings.Contains(line, "Starting Kubelet Plugin Manager") {
			return ""
		}
		if m := failed.FindStringSubmatch(line); m != nil {
			return quotes.ReplaceAllString(m[1], "")
		}
	}
	return ""
}

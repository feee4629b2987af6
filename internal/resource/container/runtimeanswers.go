package container

import (
	"context"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// RuntimeAnswers checks that the container runtime responds to CRI requests, as the kubelet would send them.
type RuntimeAnswers struct {
	// Name is the runtime's name: "containerd".
	Name string `json:"name"`
	// Socket is the runtime's endpoint: "unix:///run/containerd/containerd.sock".
	Socket string `json:"socket"`
	// OwnDocker is set if the endpoint is served by the bundle's Docker, which a restart then includes.
	OwnDocker bool `json:"-"`
	// External is set if the endpoint is served by a runtime that only the user may restart.
	External bool `json:"-"`
}

// ID identifies the check by the runtime's name.
func (p RuntimeAnswers) ID() resource.ID { return resource.ID{Kind: "runtime-answers", Name: p.Name} }

// Check requests the runtime's version and waits at most 5 s. The runtime may be starting, so no failure is treated as
// permanent.
func (p RuntimeAnswers) Check(ctx context.Context, env *resource.Env) (condition.Condition, error) {
	limited, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()

	_, err := env.CRI.Version(limited, p.Socket)
	switch {
	case ctx.Err() != nil:
		return condition.Condition{}, ctx.Err()
	case limited.Err() != nil:
		return condition.Newf(condition.RuntimeDown, p.Name,
			"%s did not respond within %v", p.Name, resource.AnswerTime), nil
	case status.Code(err) == codes.Unimplemented: // the runtime responds, but does not serve the CRI
		return p.pluginFailure(limited, env, err), nil
	case err != nil:
		return condition.New(condition.RuntimeDown, p.Name, err.Error()), nil
	}
	return condition.Condition{}, nil
}

// pluginFailure explains the error of a containerd that runs without its CRI plugin.
func (p RuntimeAnswers) pluginFailure(ctx context.Context, env *resource.Env, err error) condition.Condition {
	failures, _ := env.Containerd.PluginErrors(ctx, strings.TrimPrefix(p.Socket, "unix://"))
	for _, failure := range failures {
		if name, _, _ := strings.Cut(failure, ":"); name != MetadataPlugin && !strings.Contains(name, ".cri") {
			continue // other plugins, such as unused snapshotters, often fail without harm
		}
		c := condition.Newf(condition.RuntimeDown, p.Name, "%v; a plugin failed to load: %s", err,
			kube.OneLine(failure))
		if strings.Contains(failure, MetadataPlugin) && IsCorruption(failure) {
			c.Cause = condition.CorruptStore
		}
		return c
	}
	return condition.New(condition.RuntimeDown, p.Name, err.Error())
}

// Escalation returns the repair for a failed check. That is usually a restart of the runtime, which leaves its
// containers running. A restart cannot repair a corrupt store, so for that cause the result only describes the rebuild
// that containerd's step performs.
func (p RuntimeAnswers) Escalation(c condition.Condition) resource.Escalation {
	if p.External {
		return resource.Escalation{Advice: "Restart the host's own " + p.Name + " yourself"}
	}
	if c.Is(condition.CorruptStore) {
		return resource.Escalation{Action: "set containerd's store aside and rebuild it"}
	}

	runtime := facts.ContainerRuntimes()[0] // the default, if no endpoint matches
	for _, r := range facts.ContainerRuntimes() {
		if r.Endpoint() == p.Socket {
			runtime = r
		}
	}

	escalation := systemd.Restart(runtime.Unit)
	if p.OwnDocker {
		units := []string{facts.DockerContainerdUnit, facts.DockerUnit, runtime.Unit}
		escalation.Action = "restart " + strings.Join(units, ", ")
		escalation.Fix = RuntimeRestarted{Units: units}
	} else if len(runtime.Below) > 0 { // cri-dockerd on top of the user's Docker
		escalation.Advice = `if "docker ps" hangs too, restart Docker yourself`
	}
	return escalation
}

// RuntimeRestarted restarts all services of a runtime, because any of them may be the one that hangs. Like
// systemd.Restarted, it is only an escalation.
type RuntimeRestarted struct {
	// Units lists the services in the order in which they start.
	Units []string `json:"units"`
}

// ID returns the same ID on every host.
func (RuntimeRestarted) ID() resource.ID {
	return resource.ID{Kind: "runtime-restarted", Name: "services"}
}

// Observe returns Absent if a restart of every service is due.
func (r RuntimeRestarted) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	for _, unit := range r.Units {
		if o, err := (systemd.Restarted{Name: unit}).Observe(ctx, env); err != nil || o.State != resource.Absent {
			return o, err
		}
	}
	return resource.Observed{State: resource.Absent}, nil
}

// Diff reports the restart if it is due.
func (RuntimeRestarted) Diff(o resource.Observed) []resource.Change {
	return systemd.Restarted{}.Diff(o)
}

// Apply restarts the services.
func (r RuntimeRestarted) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	for _, unit := range r.Units {
		if err := env.Systemd.Restart(ctx, unit); err != nil {
			return err
		}
	}
	return nil
}

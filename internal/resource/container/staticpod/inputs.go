package staticpod

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
)

// Inputs restarts a static Pod that runs with the current manifest, but no longer with the host's current files. It
// must come after the files in RestartOn and before the manifest. It does nothing if the manifest changes, because the
// kubelet then replaces the Pod.
type Inputs struct {
	// Name is the Pod's name without the node suffix: "kube-apiserver".
	Name string `json:"name"`
	// Digest is the value of the annotation (resource.ManifestAnnotation) in the current manifest.
	Digest string `json:"digest"`
	// Mounts lists the files and directories that the Pod mounts at their host paths. A mount keeps the old version
	// when its source is replaced.
	Mounts []string `json:"mounts,omitempty"`
	// HostFiles lists the files in those mounts that the Pod reads at startup, and whose content no digest covers.
	// Writers lists the resources of earlier steps that write some of them.
	HostFiles []string      `json:"hostFiles,omitempty"`
	Writers   []resource.ID `json:"-"`
	// AuditLog is the path of the audit log, if the Pod writes one.
	AuditLog string `json:"auditLog,omitempty"`
	// RestartOn lists the files in the same step that the manifest's digest covers. If one differs although the
	// manifest does not, it was changed by hand, and the Pod may have read that version.
	RestartOn []resource.ID `json:"restartOn,omitempty"`
}

// InputsOf returns the mounts and the audit log of a static Pod. The Pod is restarted if the source of one of these
// mounts is replaced. InputsOf therefore omits the mounts that may hold etcd's data, because a restart would discard
// data that only the running member still has.
func InputsOf(pod corev1.Pod) Inputs {
	inputs := Inputs{Name: pod.Name}
	c := pod.Spec.Containers[0]
	dataDir := ""
	for _, arg := range c.Command {
		switch flag, value, _ := strings.Cut(arg, "="); flag {
		case "--data-dir":
			dataDir = value
		case "--audit-log-path":
			inputs.AuditLog = value
		}
	}

	if !path.IsAbs(inputs.AuditLog) { // "-" means standard output
		inputs.AuditLog = ""
	}
	for _, m := range c.VolumeMounts {
		isEtcd := dataDir != ""
		writableOutsideEtc := !m.ReadOnly && !strings.HasPrefix(m.MountPath, "/etc/")
		mayHoldEtcdData := m.MountPath == dataDir || (isEtcd && writableOutsideEtc)
		if !mayHoldEtcdData {
			inputs.Mounts = append(inputs.Mounts, m.MountPath)
		}
	}
	return inputs
}

// ID identifies the resource by the Pod's name.
func (r Inputs) ID() resource.ID { return resource.ID{Kind: "pod-inputs", Name: r.Name} }

// Upstream implements resource.Downstream.
func (r Inputs) Upstream() (resource.ID, []resource.ID) { return manifestID(r.Name), r.Writers }

// current returns the Pod's container if it runs with the current manifest, or else nil.
func (r Inputs) current(ctx context.Context, env *resource.Env) (*container.RunningContainer, error) {
	c, err := runningStaticPod(ctx, env, r.Name)
	if c == nil || c.Pod.GetAnnotations()[resource.ManifestAnnotation] != r.Digest {
		return nil, err
	}
	return c, nil
}

// Observe returns Absent unless the Pod runs with the current manifest. The value "stale" explains why it needs a
// restart. Errors are ignored, so that a broken runtime does not block the step.
func (r Inputs) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	c, _ := r.current(ctx, env)
	if c == nil {
		return resource.Observed{State: resource.Absent}, nil
	}
	o := resource.Observed{State: resource.Present}
	if p, found := resource.ContainerProcess(env, c.ID); found {
		if why := cmp.Or(r.lostLog(env, p), r.staleFile(env, p, c)); why != "" {
			o.Values = map[string]string{"stale": why}
		}
	}
	return o, nil
}

// staleFile describes a file or directory that has changed since the container started, or returns "".
func (r Inputs) staleFile(env *resource.Env, p resource.Process, c *container.RunningContainer) string {
	for _, m := range r.Mounts {
		if replaced(env, p, m) {
			return m + " was replaced after it started"
		}
	}
	for _, f := range r.HostFiles {
		if resource.ModifiedSince(env, path.Join(p.Path("root"), f), c.Created) {
			return f + " changed after it started"
		}
	}
	return ""
}

// replaced reports whether the host path of a bind mount was replaced after the container of process p mounted it. The
// path is the same on the host and in the container. A directory was replaced if it is gone from the host or has
// another inode there, and a file if its content differs.
func replaced(env *resource.Env, p resource.Process, mount string) bool {
	inside := path.Join(p.Path("root"), mount)
	mounted, err := env.Files.Stat(inside)
	if err != nil {
		return false
	}

	host, err := env.Files.Stat(mount)
	switch {
	case mounted.Type.IsDir():
		return errors.Is(err, fs.ErrNotExist) || (err == nil && host.Type.IsDir() && host.Inode != mounted.Inode)
	case !mounted.Type.IsRegular():
		return false
	}

	inContainer, containerErr := resource.ReadFile(env, inside)
	onHost, hostErr := resource.ReadFile(env, mount)
	return containerErr == nil && hostErr == nil && !bytes.Equal(inContainer, onHost)
}

// lostLog describes an audit log that the process no longer writes, or returns "".
//
// An API server opens its log only for the first event, so having no open file is normal. When it rotates the log, it
// closes the file before renaming it. The only other files that it writes are compressed backups. An open file with any
// other name is therefore a log that another program deleted or renamed.
func (r Inputs) lostLog(env *resource.Env, p resource.Process) string {
	if r.AuditLog == "" {
		return ""
	}

	// The log is lost if its directory was replaced on the host, or if the process writes only to other files.
	lost := slices.ContainsFunc(r.Mounts, func(m string) bool {
		return strings.HasPrefix(r.AuditLog, m+"/") && replaced(env, p, m)
	})
	if !lost {
		open := writtenFiles(env, p)
		lost = len(open) > 0 && !slices.Contains(open, path.Base(r.AuditLog))
	}
	if !lost {
		return ""
	}
	return "the audit log " + r.AuditLog + " is no longer written: it was deleted or replaced while open"
}

// writtenFiles returns the base names of the uncompressed files that a process has open only for writing. The name of a
// deleted file ends in " (deleted)".
func writtenFiles(env *resource.Env, p resource.Process) []string {
	var names []string
	descriptors, _ := env.Files.List(p.Path("fd"))
	for _, fd := range descriptors {
		info, err := env.Files.Stat(p.Path("fd/" + fd))
		if err != nil {
			continue
		}
		isStdoutOrStderr := fd == "1" || fd == "2"
		isFile := path.IsAbs(info.Link) && !strings.HasPrefix(info.Link, "/dev/") // not a socket, a pipe or a device
		isCompressed := strings.Contains(path.Base(info.Link), ".gz")
		if isStdoutOrStderr || !isFile || isCompressed {
			continue
		}
		if readable := info.Mode&0o400 != 0; !readable { // the link's mode is the descriptor's access mode
			names = append(names, path.Base(info.Link))
		}
	}
	return names
}

// Diff reports the restart if the Pod uses stale files.
func (r Inputs) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.Value("stale") != "",
		resource.Change{What: resource.WhatRestart, Why: o.Value("stale"), Disturbs: true})
}

// Apply stops the container, and the kubelet starts a new one with new mounts.
func (r Inputs) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	return r.Fire(ctx, env, nil)
}

// TriggeredBy returns the files in the same step that the Pod reads at startup.
func (r Inputs) TriggeredBy() []resource.ID { return r.RestartOn }

// Trigger returns the restart, or no change if the Pod is replaced or restarted anyway.
func (r Inputs) Trigger(o resource.Observed, by []resource.ID) resource.Change {
	if o.State != resource.Present || o.Value("stale") != "" {
		return resource.Change{}
	}
	return Restart{}.Trigger(o, by)
}

// Fire stops the container if it runs with the current manifest.
func (r Inputs) Fire(ctx context.Context, env *resource.Env, _ []resource.ID) error {
	c, err := r.current(ctx, env)
	if err != nil {
		return resource.TransientError{Err: err}
	}
	if c == nil {
		return nil
	}
	return resource.StopStaticPod(ctx, env, resource.StaticPod{Name: r.Name})
}

// Ran returns false: the Pod is not restarted when the files that it reads are removed.
func (Inputs) Ran(resource.Observed) bool { return false }

// Refire does nothing.
func (Inputs) Refire(context.Context, *resource.Env) error { return nil }

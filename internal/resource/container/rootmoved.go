package container

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// RootMoved moves containerd's data to a new root directory. If containerd were simply restarted with an empty root, it
// would have no images and would lose track of the containers that still run and hold their ports.
//
// The Pods are stopped, the data is copied, and only then is the configuration switched to the copy. The configured
// root is therefore complete wherever the move is interrupted. The old directory is left to the resource that created
// it.
type RootMoved struct {
	// To is the new root. It must exist before this resource is applied.
	To string `json:"to"`
	// Pods represents the Pods that run from the old root.
	Pods Pods `json:"pods"`
}

// spareMarker is the file that marks a directory that a move may empty: an unfinished copy or a former root. This
// allows moving back to the former root.
const spareMarker = "/kubewright-spare-copy"

// The contents of spareMarker.
const (
	formerRoot     = ""
	unfinishedCopy = "unfinished\n"
)

func markSpare(env *resource.Env, dir, content string) error {
	return env.Files.Write(dir+spareMarker, resource.Attributes{Mode: 0o600}, strings.NewReader(content))
}

// isSpare reports whether a move may empty dir. A former root may also hold the user's data, which is still in use.
func isSpare(env *resource.Env, dir string) bool {
	marker, unmarked := resource.ReadFile(env, dir+spareMarker)
	names, err := env.Files.List(dir)
	root := files.Directory{Path: dir, Mode: 0o700}
	foreign := func(name string) bool { return name != "lost+found" && !root.Purges(name) }
	return unmarked == nil && err == nil && (string(marker) == unfinishedCopy || !slices.ContainsFunc(names, foreign))
}

// ID returns the same ID on every host.
func (RootMoved) ID() resource.ID { return resource.ID{Kind: "runtime-root", Name: "containerd"} }

// Observe returns the old root in the value "from" if data has to be moved, which is the case if Kubewright configured
// another root and that root holds data. The move is blocked if the target is in use, if one root contains the other,
// or if containers other than the kubelet's are running.
func (r RootMoved) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	o := resource.Observed{State: resource.Present}
	config, err := resource.ReadIfExists(env, ConfigPath)
	from, managed := RootIn(config)
	if err != nil || !managed || from == r.To {
		return o, err
	}
	if used, err := holdsData(env, from); err != nil || !used {
		return o, err
	}

	o.Values = map[string]string{"from": from}
	targetHoldsData, err := holdsData(env, r.To)
	if err != nil {
		return o, err
	}

	// The move empties the target. That must delete neither the user's data nor, if the roots are nested, containerd's.
	targetInUse := targetHoldsData && !isSpare(env, r.To)
	nested := isWithin(r.To, from) || isWithin(from, r.To)
	if targetInUse || nested {
		o.Blocked = fmt.Sprintf("cannot move containerd's data to %s: the target must be an empty directory "+
			"outside %s; set runtime.root to such a directory, or back to %[2]s", r.To, from)
	}

	// The parent of Pods.Tasks has a directory for each containerd namespace, with an entry for each running container.
	namespaces, _ := env.Files.List(path.Dir(r.Pods.Tasks)) // empty if containerd has never run
	for _, name := range namespaces {
		dir := path.Join(path.Dir(r.Pods.Tasks), name)
		isOtherNamespace := r.Pods.Tasks != "" && dir != r.Pods.Tasks // Pods.Tasks is the kubelet's namespace
		if hasContainers, _ := holdsData(env, dir); hasContainers && isOtherNamespace {
			o.Blocked = fmt.Sprintf("containers in containerd namespace %s are running from %s; stop them", name, from)
		}
	}
	return o, nil
}

func isWithin(name, dir string) bool {
	return strings.HasPrefix(name, strings.TrimSuffix(dir, "/")+"/")
}

func holdsData(env *resource.Env, dir string) (bool, error) {
	names, err := resource.ListIfExists(env, dir)
	return slices.ContainsFunc(names, func(name string) bool { return name != "lost+found" }), err
}

// Diff reports the move.
func (r RootMoved) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.Value("from") != "",
		resource.Change{What: "directory", Old: o.Value("from"), New: r.To, Why: "all Pods restart",
			Disturbs: true})
}

// Apply moves the data. The runtime and the kubelet are started again even after an error.
func (r RootMoved) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	from := o.Value("from")
	if err := r.makeRoom(ctx, env, from); err != nil {
		return err
	}
	if err := r.tryOverlay(ctx, env, from); err != nil {
		return err
	}

	return r.Pods.withPodsRemoved(ctx, env, func() error {
		err := env.Systemd.Stop(ctx, r.Pods.Runtime)
		if err == nil {
			err = r.move(ctx, env, from)
		}
		return errors.Join(err, env.Systemd.Start(context.WithoutCancel(ctx), r.Pods.Runtime))
	})
}

// makeRoom removes a spare copy from the new root. It fails, before anything is stopped, if a full copy does not fit.
func (r RootMoved) makeRoom(ctx context.Context, env *resource.Env, from string) error {
	if err := env.Files.Clear(r.To); err != nil {
		return err
	}

	// The exit code is ignored, because files of running containers disappear while du counts.
	out, err := env.Exec.Run(ctx, resource.Command{Name: "du", Args: []string{"-sk", from + "/."}})
	if err != nil {
		return fmt.Errorf("measuring %s: %w", from, err)
	}

	var kib int64
	if _, err := fmt.Sscan(out.Stdout, &kib); err != nil {
		return fmt.Errorf("measuring %s: %s", from, out.Last())
	}
	return needSpareRoom(env, r.To, kib<<10, "the copy of "+from)
}

// needSpareRoom fails unless the needed bytes fit in dir without causing disk pressure for the kubelet.
func needSpareRoom(env *resource.Env, dir string, needed int64, what string) error {
	rooms, err := env.Measure.Rooms(dir)
	if err != nil {
		return err
	}
	for _, room := range rooms { // otherwise the kubelet evicts Pods and then deletes the unused images
		needed += int64(room.Size / 100 * 15)
	}
	return resource.RequireDiskSpace(env, dir, needed, what+", with 15 % of the disk left free,")
}

// tryOverlay fails if containers could not start from the new root, for example on NFS. containerd itself would run
// there without an error.
func (r RootMoved) tryOverlay(ctx context.Context, env *resource.Env, from string) (err error) {
	// The test matters only if containerd uses the overlayfs snapshotter.
	if used, err := holdsData(env, from+"/io.containerd.snapshotter.v1.overlayfs/snapshots"); err != nil || !used {
		return err
	}
	// If the test is interrupted, the marker lets the next run delete its files.
	if err := markSpare(env, r.To, unfinishedCopy); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, env.Files.Clear(r.To)) }()

	// The script mounts an overlay in the new root ($0), and creates a file in it. The mount disappears with the
	// mount namespace that unshare creates.
	const try = `cd "$0" && mkdir l u w m && mount -t overlay -o lowerdir=l,upperdir=u,workdir=w overlay m && : >m/f`
	out, err := env.Exec.Run(ctx, resource.Command{Name: "unshare", Args: []string{"--mount", "sh", "-c", try, r.To}})
	if err != nil {
		return fmt.Errorf("testing an overlay mount in %s: %w", r.To, err)
	}
	if out.Code != 0 {
		why, _, _ := strings.Cut(out.Stderr, "\n")
		return resource.BlockedError{Reason: fmt.Sprintf("containers need overlay mounts, which fail in %s (%s); "+
			"set runtime.root to a directory on ext4 or XFS", r.To, why)}
	}
	return nil
}

// move copies the data of the stopped runtime and switches the configuration to the copy.
func (r RootMoved) move(ctx context.Context, env *resource.Env, from string) error {
	// If the copy is interrupted, the marker lets the next run delete it and start over.
	if err := markSpare(env, r.To, unfinishedCopy); err != nil {
		return err
	}
	env.ReportProgress("copying " + from + " to " + r.To)

	// cp -a preserves the layers' hard links, whiteouts and extended attributes.
	for _, command := range [][]string{{"cp", "-a", from + "/.", r.To}, {"sync", "-f", r.To}} {
		if _, err := env.Output(ctx, command[0], command[1:]...); err != nil {
			return errors.Join(fmt.Errorf("%w; containerd keeps using %s", err, from), env.Files.Clear(r.To))
		}
	}

	config, err := resource.ReadFile(env, ConfigPath)
	if err != nil {
		return err
	}
	info, err := env.Files.Stat(ConfigPath)
	if err != nil {
		return err
	}
	attributes := resource.Attributes{Mode: 0o644}
	if info.Type.IsRegular() {
		attributes.Mode = info.Mode // the additions of other programs may be secret
	}
	moved := withRoot(config, r.To)
	if err := env.Files.Write(ConfigPath, attributes, strings.NewReader(moved)); err != nil {
		return err
	}
	// The copy is now the live root, and a later move may empty the former one.
	return errors.Join(env.Files.Remove(r.To+spareMarker), markSpare(env, from, formerRoot))
}

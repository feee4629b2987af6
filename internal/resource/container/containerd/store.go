package containerd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	imagespec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
)

const (
	defaultSnapshotter = "overlayfs"
	// asidePrefix starts the names of the directories, in containerd's root, that hold corrupt stores.
	asidePrefix = "kubewright-corrupt-"
	// rebuildMarker is a file in containerd's root that exists until a corrupt store has been moved completely.
	rebuildMarker = "kubewright-rebuilding"
	// tasksDir has a directory for each containerd namespace, with an entry for each running container.
	tasksDir = "/run/containerd/io.containerd.runtime.v2.task"
	// The paths of containerd's two databases, relative to its root.
	mainDatabase     = container.MetadataPlugin + "/meta.db"
	snapshotDatabase = "io.containerd.snapshotter.v1." + defaultSnapshotter + "/metadata.db"
)

// errLostSnapshot means that containerd's two databases contradict each other.
var errLostSnapshot = errors.New("the snapshotter's metadata.db has lost a snapshot that meta.db lists")

// InspectStore looks for corruption in containerd's store, and in the images that Kubewright loaded. It reports only
// what it has evidence for, so the result is zero if containerd is slow, stopped or misconfigured.
func InspectStore(ctx context.Context, env *resource.Env, root string) facts.RuntimeStore {
	record, _ := imagesRecord.Read(env) // Images.Observe reports a damaged record
	i := Images{Root: root}
	for _, name := range slices.Sorted(maps.Keys(record.Loaded)) {
		i.Images = append(i.Images, Image{Name: name, Manifest: record.Loaded[name]})
	}
	limited, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()

	// If containerd cannot list its images, the evidence is in its error, its log or its files. If it can, it may still
	// have started with a new, empty database.
	stored, listErr := i.list(limited, env)
	var store facts.RuntimeStore
	if listErr == nil {
		store.Damage = i.forgottenPods(limited, env, stored)
	} else {
		store.Damage = i.reportedDamage(limited, env, listErr)
		if store.Damage == "" {
			store.Damage = cmp.Or(container.LoggedCorruption(ctx, env, facts.RuntimeNamed("containerd").Unit),
				i.headerDamage(env), i.missingDatabase(env))
		}
	}
	if _, err := env.Files.Stat(path.Join(root, rebuildMarker)); err == nil && store.Damage == "" {
		store.Damage = "an earlier apply was interrupted while it set the corrupt store aside"
	}

	if store.Damage != "" {
		store.Aside = nextAside(env, root)
		store.OnlyBundle = i.holdsOnlyOwn(env)
		store.Sharing = otherNamespaces(env)
		return store
	}

	// The store as a whole is intact, but single images may not be.
	for _, image := range i.Images {
		if actual := stored[image.Name]; actual.digest == image.Manifest && actual.state != imageComplete {
			store.CorruptImages = append(store.CorruptImages, image.Name)
		}
	}
	return store
}

// reportedDamage returns a running containerd's own evidence of corruption, given the error of listing its images.
func (i Images) reportedDamage(ctx context.Context, env *resource.Env, listErr error) string {
	if listErr == nil || errors.Is(listErr, errNoContainerd) {
		return ""
	}
	if errors.Is(listErr, errLostSnapshot) || container.IsCorruption(listErr.Error()) {
		return kube.OneLine(cmp.Or(errors.Unwrap(listErr), listErr).Error())
	}
	ctx, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()

	plugins, _ := env.Containerd.PluginErrors(ctx, i.socket()) // without an answer, there is no evidence
	for _, p := range plugins {
		if strings.HasPrefix(p, container.MetadataPlugin+":") && container.IsCorruption(p) {
			return "containerd failed to load the plugin " + kube.OneLine(p)
		}
	}
	return ""
}

// headerDamage names a database that containerd would refuse to open, or returns "".
func (i Images) headerDamage(env *resource.Env) string {
	for _, name := range []string{mainDatabase, snapshotDatabase} {
		f, err := env.Files.Open(path.Join(i.root(), name))
		if err != nil {
			continue
		}
		// The two copies of the header are on the first two pages, which have up to 64 KiB each.
		start, err := io.ReadAll(io.LimitReader(f, 128<<10))
		_ = f.Close()
		magic := binary.NativeEndian.AppendUint32(nil, 0xED0CDAED) // Magic in go.etcd.io/bbolt/internal/common
		if err == nil && len(start) > 0 && !bytes.Contains(start, magic) {
			return path.Join(i.root(), name) + " has no database header"
		}
	}
	return ""
}

// holdsOnlyOwn reports whether the store is known to hold no images other than i.Images. The names of images are in the
// corrupt database, but every image has a manifest and a configuration among the blobs.
func (i Images) holdsOnlyOwn(env *resource.Env) bool {
	ownBlobs := map[string]bool{}
	for _, image := range i.Images {
		var m imagespec.Manifest
		b, _ := resource.ReadUpTo(env, i.blobPath(image.Manifest), maxManifest)
		_ = json.Unmarshal(b, &m) // if the manifest is unreadable, its configuration counts as a foreign blob
		ownBlobs[image.Manifest] = true
		ownBlobs[m.Config.Digest.String()] = true
	}

	dir := path.Join(i.root(), contentPlugin, "blobs")
	algorithms, err := env.Files.List(dir)
	if err != nil || !slices.Equal(algorithms, []string{"sha256"}) {
		return false
	}
	blobs, err := env.Files.List(path.Join(dir, "sha256"))
	isForeign := func(hex string) bool { return !ownBlobs["sha256:"+hex] }
	return err == nil && len(blobs) > 0 && !slices.ContainsFunc(blobs, isForeign)
}

// otherNamespaces returns the containerd namespaces, other than the kubelet's, that have running containers.
func otherNamespaces(env *resource.Env) []string {
	names, _ := env.Files.List(tasksDir) // missing if containerd has not run since the boot
	var others []string
	for _, name := range names {
		if tasks, _ := env.Files.List(path.Join(tasksDir, name)); name != criNamespace && len(tasks) > 0 {
			others = append(others, name)
		}
	}
	return others
}

// nextAside returns the first unused directory for a corrupt store. It is inside the root, which may be a mount point,
// so that a rename suffices and a reset removes it.
func nextAside(env *resource.Env, root string) string {
	names, _ := env.Files.List(root) // a move to a directory that is in use fails
	n := 1
	for slices.Contains(names, fmt.Sprint(asidePrefix, n)) {
		n++
	}
	return path.Join(root, fmt.Sprint(asidePrefix, n))
}

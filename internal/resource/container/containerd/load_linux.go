package containerd

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/containerd/containerd/api/services/images/v1"
	leasesapi "github.com/containerd/containerd/api/services/leases/v1"
	snapshotsapi "github.com/containerd/containerd/api/services/snapshots/v1"
	"github.com/containerd/containerd/api/types"
	"github.com/containerd/containerd/v2/core/content"
	contentproxy "github.com/containerd/containerd/v2/core/content/proxy"
	"github.com/containerd/containerd/v2/core/mount"
	"github.com/containerd/containerd/v2/core/snapshots"
	snapshotsproxy "github.com/containerd/containerd/v2/core/snapshots/proxy"
	"github.com/containerd/containerd/v2/pkg/archive"
	"github.com/containerd/errdefs"
	"github.com/opencontainers/go-digest"
	imagespec "github.com/opencontainers/image-spec/specs-go/v1"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/kubewright/kubewright/internal/resource"
)

const (
	// leaseHeader names the lease that owns the objects a call creates (GRPCHeader in containerd's core/leases).
	leaseHeader = "containerd-lease"
	// leaseExpires is the label that sets when an undeleted lease expires, and leaseTime is the lease's lifetime
	// (core/metadata, gc.go).
	leaseExpires = "containerd.io/gc.expire"
	leaseTime    = 24 * time.Hour
	// referenceLabel is the prefix of the labels with which content protects other content and snapshots from garbage
	// collection (core/metadata, gc.go).
	referenceLabel = "containerd.io/gc.ref."
)

// loader holds the state of one image import.
type loader struct {
	content     content.Store
	snapshots   snapshots.Snapshotter
	snapshotter string
	root        string // the snapshotter's directory; empty if it has none
	layer       resource.LayerSource
	unpacked    string         // a directory on the file system that layers were unpacked to; empty if none were
	syncing     errgroup.Group // syncs that file system, one sync at a time
}

// Load unpacks images the way containerd's own client does (core/unpack). It does not store the compressed layers,
// since containers do not need them (compare discard_unpacked_layers and WithDiscardUnpackedLayers). Importing an
// archive through containerd would cost the host many times as much, mostly for passing chunks along.
//
// Layers are not checked against the uncompressed digests in the image configuration, because the manifest
// authenticates both the layers and the configuration.
func (l Local) Load(ctx context.Context, socket string, manifests []resource.ImageManifest,
	layer resource.LayerSource) error {
	conn, ctx, err := l.open(ctx, socket)
	if err != nil {
		return err
	}
	snapshotter, err := resolveSnapshotter(ctx, conn, socket)
	if err != nil {
		return checkStopped(err)
	}

	// The lease protects new content from garbage collection until an image references it.
	lease, err := leaseOfBoot(ctx, leasesapi.NewLeasesClient(conn))
	if err != nil {
		return checkStopped(containerdError(socket, err))
	}

	importer := loader{
		content: contentproxy.NewContentStore(conn), layer: layer,
		snapshots:   snapshotsproxy.NewSnapshotter(snapshotsapi.NewSnapshotsClient(conn), snapshotter),
		snapshotter: snapshotter,
	}
	if importer.root, err = snapshotterRoot(ctx, conn, snapshotter); err != nil {
		return checkStopped(containerdError(socket, err))
	}
	importer.syncing.SetLimit(1)
	leased := metadata.AppendToOutgoingContext(ctx, leaseHeader, lease)
	defer func() { _ = importer.syncing.Wait() }() // also wait on an early error return

	for _, image := range manifests {
		err := importer.load(leased, image)
		if errdefs.IsUnavailable(err) {
			err = fmt.Errorf("%w: %w", errNoContainerd, err)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", image.Name, err)
		}
	}

	// containerd's metadata survives a power failure, so the unpacked files must be on disk too.
	if err := importer.syncing.Wait(); err != nil {
		return err
	}
	if importer.unpacked != "" {
		if err := syncFileSystem(importer.unpacked); err != nil {
			return err
		}
	}

	for _, image := range manifests {
		if err := tagImage(leased, images.NewImagesClient(conn), image); err != nil {
			return checkStopped(containerdError(socket, err))
		}
	}

	if _, err := leasesapi.NewLeasesClient(conn).Delete(ctx, &leasesapi.DeleteRequest{ID: lease}); err != nil {
		return checkStopped(containerdError(socket, err))
	}
	return nil
}

// leaseOfBoot returns the lease for everything loaded since the machine booted. A later load can thus reuse the layers
// of an interrupted one. That is unsafe after a power failure, because containerd may list layers whose files never
// reached the disk, so leases from other boots are deleted.
func leaseOfBoot(ctx context.Context, c leasesapi.LeasesClient) (id string, err error) {
	const prefix = "kubewright-"
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return "", err
	}
	id = prefix + strings.TrimSpace(string(boot))
	all, err := c.List(ctx, &leasesapi.ListRequest{})
	if err != nil {
		return "", err
	}

	for _, l := range all.GetLeases() {
		if strings.HasPrefix(l.GetID(), prefix) && l.GetID() != id {
			if _, err := c.Delete(ctx, &leasesapi.DeleteRequest{ID: l.GetID(), Sync: true}); err != nil &&
				status.Code(err) != codes.NotFound {
				return "", err
			}
		}
	}

	_, err = c.Create(ctx, &leasesapi.CreateRequest{ID: id,
		Labels: map[string]string{leaseExpires: time.Now().Add(leaseTime).Format(time.RFC3339)}})
	if status.Code(err) == codes.AlreadyExists {
		err = nil
	}
	return id, err
}

// tagImage points an image name at content that is already stored.
func tagImage(ctx context.Context, c images.ImagesClient, manifest resource.ImageManifest) error {
	image := &images.Image{Name: manifest.Name, Labels: manifest.Labels,
		Target: &types.Descriptor{MediaType: manifest.MediaType,
			Digest: manifest.Digest, Size: int64(len(manifest.Content))}}
	_, err := c.Create(ctx, &images.CreateImageRequest{Image: image})
	if status.Code(err) != codes.AlreadyExists {
		return err
	}

	// The name exists, so update its target and these labels, and keep its other labels.
	paths := []string{"target"}
	for label := range manifest.Labels {
		paths = append(paths, "labels."+label)
	}

	if _, err = c.Update(ctx, &images.UpdateImageRequest{Image: image,
		UpdateMask: &fieldmaskpb.FieldMask{Paths: paths}}); err != nil {
		return err
	}

	// containerd's CRI plugin keeps a second image record, named after the configuration digest (UpdateImage in
	// internal/cri/server/images). That record keeps pointing at its original manifest, and so retains the manifest and
	// everything it references. Update it, because the new manifest can have the same configuration (the same binaries,
	// compressed differently).
	alias := &images.Image{Name: manifest.Config.Digest.String(), Target: image.Target}
	_, err = c.Update(ctx, &images.UpdateImageRequest{Image: alias,
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"target"}}})
	if status.Code(err) == codes.NotFound {
		return nil // the record does not exist yet, or the image had a different configuration
	}
	return err
}

// load unpacks an image's layers and stores its manifest and configuration. Their labels protect the unpacked layers
// from garbage collection (containerd's core/images, ChildGCLabelsFilterLayers).
func (in *loader) load(ctx context.Context, image resource.ImageManifest) error {
	topChain := "" // the chain ID of the top layer, whose snapshot keeps those below it
	for _, l := range image.Layers {
		if err := in.unpack(ctx, l); err != nil {
			return fmt.Errorf("layer %s: %w", l.Digest, err)
		}
		topChain = l.Chain
	}

	keepsLayers := map[string]string{referenceLabel + "snapshot." + in.snapshotter: topChain}
	if err := in.storeBlob(ctx, image.Config, image.Configuration, keepsLayers); err != nil {
		return err
	}

	manifest := imagespec.Descriptor{MediaType: image.MediaType, Digest: digest.Digest(image.Digest),
		Size: int64(len(image.Content))}
	keepsConfig := map[string]string{referenceLabel + "content.config": image.Config.Digest.String()}
	return in.storeBlob(ctx, manifest, image.Content, keepsConfig)
}

// storeBlob stores a small blob with labels.
func (in *loader) storeBlob(ctx context.Context, d imagespec.Descriptor, b []byte, labels map[string]string) error {
	err := content.WriteBlob(ctx, in.content, "kubewright-"+d.Digest.String(), bytes.NewReader(b), d,
		content.WithLabels(labels))
	if err != nil {
		return fmt.Errorf("storing %s: %w", d.Digest, err)
	}
	// A blob that already existed still has its old labels.
	var paths []string
	for label := range labels {
		paths = append(paths, "labels."+label)
	}
	_, err = in.content.Update(ctx, content.Info{Digest: d.Digest, Labels: labels}, paths...)
	return err
}

// unpack unpacks a layer on top of its parent. If the layer is already unpacked, it only repairs any damage.
func (in *loader) unpack(ctx context.Context, l resource.ImageLayer) (err error) {
	key := fmt.Sprintf(snapshots.UnpackKeyFormat, rand.Text(), l.Chain)
	// With this label, containerd reports whether the layer is already unpacked, and if so adds it to the lease.
	labels := snapshots.WithLabels(map[string]string{snapshots.LabelSnapshotRef: l.Chain})
	mounts, err := in.snapshots.Prepare(ctx, key, l.Parent, labels)
	if errdefs.IsAlreadyExists(err) {
		return in.repair(ctx, l)
	}
	if err != nil {
		return fmt.Errorf("preparing the snapshot: %w", err)
	}
	defer func() {
		if err != nil {
			_ = in.snapshots.Remove(context.WithoutCancel(ctx), key) // if this fails, garbage collection removes it
		}
	}()

	tarStream, err := in.layer(ctx, l)
	if err != nil {
		return err
	}
	defer func() { _ = tarStream.Close() }()

	if err := in.unpackTo(ctx, mounts, tarStream); err != nil {
		return fmt.Errorf("unpacking: %w", err)
	}
	err = in.snapshots.Commit(ctx, l.Chain, key, labels, snapshots.WithLabels(sampleLabels(in.root, mounts)))
	if err != nil && !errdefs.IsAlreadyExists(err) {
		return fmt.Errorf("committing the snapshot: %w", err)
	}
	return nil
}

// unpackTo unpacks an archive into a snapshotter's mounts, as containerd does (core/diff/apply).
func (in *loader) unpackTo(ctx context.Context, mounts []mount.Mount, layer io.Reader) error {
	extract := func(dir string, options ...archive.ApplyOpt) error {
		if _, err := archive.Apply(ctx, dir, layer, options...); err != nil {
			return err
		}
		// The layer is verified only once it has been read to the end.
		_, err := io.Copy(io.Discard, layer)
		return err
	}

	// A bind or overlay snapshot is written without mounting it, and synced while the next layer is transferred.
	extractUnmounted := func(dir string, options ...archive.ApplyOpt) error {
		in.unpacked = dir // Load syncs this directory's file system once more at the end
		err := extract(dir, options...)
		// TryGo does nothing if a sync is still running.
		in.syncing.TryGo(func() error { return syncFileSystem(dir) })
		return err
	}

	if len(mounts) == 1 && mounts[0].Type == "bind" {
		return extractUnmounted(mounts[0].Source)
	}
	if len(mounts) == 1 && mounts[0].Type == "overlay" {
		upper, lower := overlayDirs(mounts[0])
		return extractUnmounted(upper, archive.WithConvertWhiteout(archive.OverlayConvertWhiteout),
			archive.WithParents(lower))
	}
	return mount.WithTempMount(ctx, mounts, func(root string) error {
		return errors.Join(extract(root), syncFileSystem(root))
	})
}

// overlayDirs returns the upper and lower directories of an overlay mount.
func overlayDirs(m mount.Mount) (upper string, lower []string) {
	for _, o := range m.Options {
		if dir, ok := strings.CutPrefix(o, "upperdir="); ok {
			upper = dir
		} else if dirs, ok := strings.CutPrefix(o, "lowerdir="); ok {
			lower = strings.Split(dirs, ":")
		}
	}
	return upper, lower
}

// syncFileSystem flushes the file system that contains dir to disk.
func syncFileSystem(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer func() { _ = d.Close() }()
	if err := unix.Syncfs(int(d.Fd())); err != nil {
		return fmt.Errorf("syncing the unpacked files in %s to disk: %w", dir, err)
	}
	return nil
}

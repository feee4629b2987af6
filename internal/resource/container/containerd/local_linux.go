package containerd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	content "github.com/containerd/containerd/api/services/content/v1"
	images "github.com/containerd/containerd/api/services/images/v1"
	introspection "github.com/containerd/containerd/api/services/introspection/v1"
	namespaces "github.com/containerd/containerd/api/services/namespaces/v1"
	snapshots "github.com/containerd/containerd/api/services/snapshots/v1"
	"github.com/containerd/containerd/api/types"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
)

const (
	// namespaceHeader selects the containerd namespace of a call (GRPCHeader in containerd's pkg/namespaces).
	namespaceHeader = "containerd-namespace"
	// snapshotterLabel is the namespace label that selects the snapshotter. Without the label, defaultSnapshotter is
	// used (containerd's defaults and client.getSnapshotter).
	snapshotterLabel = "containerd.io/defaults/snapshotter"
)

// Local is a client for this machine's containerd. It shares the CRI connection.
type Local struct{ CRI *container.Local }

// open returns the connection, and a context that selects the kubelet's namespace.
func (l Local) open(ctx context.Context, socket string) (*grpc.ClientConn, context.Context, error) {
	c, err := l.CRI.Conn("unix://" + socket)
	return c, metadata.AppendToOutgoingContext(ctx, namespaceHeader, criNamespace), err
}

// containerdError wraps an error from containerd. The result matches fs.ErrNotExist if the socket is missing or refuses
// connections, as it does after containerd was killed.
func containerdError(socket string, err error) error {
	failed := container.CRIError{Endpoint: "unix://" + socket, Err: err}
	said := failed.Error()
	if status.Code(err) == codes.Unavailable && (strings.HasSuffix(said, "connect: connection refused") ||
		strings.HasSuffix(said, "connect: no such file or directory")) {
		return fmt.Errorf("%w: %w", fs.ErrNotExist, failed)
	}
	return failed
}

// Images lists all images in one call.
func (l Local) Images(ctx context.Context, socket string) ([]resource.ContainerdImage, error) {
	c, ctx, err := l.open(ctx, socket)
	if err != nil {
		return nil, err
	}
	list, err := images.NewImagesClient(c).List(ctx, &images.ListImagesRequest{})
	if err != nil {
		return nil, containerdError(socket, err)
	}

	var all []resource.ContainerdImage
	for _, i := range list.GetImages() {
		all = append(all,
			resource.ContainerdImage{Name: i.GetName(), Digest: i.GetTarget().GetDigest(), Labels: i.GetLabels()})
	}
	return all, nil
}

// Blob returns the content of a small blob, or nil if containerd does not have it.
func (l Local) Blob(ctx context.Context, socket, digest string) ([]byte, error) {
	c, ctx, err := l.open(ctx, socket)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // abandons the rest of an oversized blob

	stream, err := content.NewContentClient(c).Read(ctx, &content.ReadContentRequest{Digest: digest})
	if err != nil {
		return nil, containerdError(socket, err)
	}

	b := []byte{} // not nil, which would mean that the blob is missing
	for {
		chunk, err := stream.Recv()
		switch {
		case errors.Is(err, io.EOF):
			return b, nil
		case status.Code(err) == codes.NotFound:
			return nil, nil
		case err != nil:
			return nil, containerdError(socket, err)
		case len(b)+len(chunk.GetData()) > maxManifest:
			return nil, fmt.Errorf("blob %s in containerd is larger than %d bytes", digest, maxManifest)
		}
		b = append(b, chunk.GetData()...)
	}
}

// Unpacked reports for each chain ID whether its snapshot exists.
func (l Local) Unpacked(ctx context.Context, socket string, chains []string) (map[string]bool, error) {
	c, ctx, err := l.open(ctx, socket)
	if err != nil {
		return nil, err
	}
	snapshotter, err := resolveSnapshotter(ctx, c, socket)
	if err != nil {
		return nil, err
	}

	unpacked := map[string]bool{}
	for _, chain := range chains {
		_, err := snapshots.NewSnapshotsClient(c).Stat(ctx, &snapshots.StatSnapshotRequest{Snapshotter: snapshotter,
			Key: chain})
		if err != nil && status.Code(err) != codes.NotFound {
			return nil, containerdError(socket, err)
		}
		unpacked[chain] = err == nil
	}
	return unpacked, nil
}

// PluginErrors queries the introspection service, which works without containerd's database.
func (l Local) PluginErrors(ctx context.Context, socket string) ([]string, error) {
	c, ctx, err := l.open(ctx, socket)
	if err != nil {
		return nil, err
	}
	list, err := introspection.NewIntrospectionClient(c).Plugins(ctx, &introspection.PluginsRequest{})
	if err != nil {
		return nil, containerdError(socket, err)
	}

	var failures []string
	for _, p := range list.GetPlugins() {
		if why := p.GetInitErr().GetMessage(); why != "" {
			failures = append(failures, p.GetType()+"."+p.GetID()+": "+why)
		}
	}
	return failures, nil
}

// Label sets one label of an image and leaves the other labels unchanged.
func (l Local) Label(ctx context.Context, socket, image, label, value string) error {
	c, ctx, err := l.open(ctx, socket)
	if err != nil {
		return err
	}

	_, err = images.NewImagesClient(c).Update(ctx, &images.UpdateImageRequest{
		// The target is not updated, but containerd 2.4 crashes if it is nil (DescriptorFromProto in pkg/oci).
		Image:      &images.Image{Name: image, Labels: map[string]string{label: value}, Target: &types.Descriptor{}},
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"labels." + label}},
	})
	if err != nil {
		return containerdError(socket, err)
	}
	return nil
}

// Remove deletes images and waits for one garbage collection at the end.
func (l Local) Remove(ctx context.Context, socket string, names []string) error {
	c, ctx, err := l.open(ctx, socket)
	if err != nil {
		return err
	}
	for n, name := range names {
		_, err := images.NewImagesClient(c).Delete(ctx, &images.DeleteImageRequest{Name: name, Sync: n == len(names)-1})
		if err != nil && status.Code(err) != codes.NotFound {
			return containerdError(socket, err)
		}
	}
	return nil
}

// resolveSnapshotter returns the snapshotter that containerd would choose.
func resolveSnapshotter(ctx context.Context, c *grpc.ClientConn, socket string) (string, error) {
	n, err := namespaces.NewNamespacesClient(c).Get(ctx, &namespaces.GetNamespaceRequest{Name: criNamespace})
	if err != nil && status.Code(err) != codes.NotFound {
		return "", containerdError(socket, err)
	}
	return cmp.Or(n.GetNamespace().GetLabels()[snapshotterLabel], defaultSnapshotter), nil
}

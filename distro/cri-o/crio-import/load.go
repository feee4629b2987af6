package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/opencontainers/go-digest"
	"go.podman.io/image/v5/copy"
	"go.podman.io/image/v5/signature"
	imagestorage "go.podman.io/image/v5/storage"
	"go.podman.io/image/v5/types"
	"go.podman.io/storage"
	"go.podman.io/storage/pkg/archive"
	"golang.org/x/sys/unix"
)

var errDamaged = errors.New(`a layer in the storage is damaged; remove the images that have it with "crictl rmi"`)

// load gives an image its name only when all of it is on the disk. The storage records layers before their files are
// written out, and uses them again unchecked after a power failure.
func load(ctx context.Context, store storage.Store, from types.ImageReference, name string) error {
	unfinished := "localhost/crio-import:" + digest.FromString(name).Encoded()[:12]
	image, err := copyAs(ctx, store, from, unfinished)
	if err != nil {
		return err
	}
	for id := image.TopLayer; id != ""; {
		layer, err := store.Layer(id)
		if err != nil {
			return err
		}
		if err := verify(store, layer); err != nil {
			_, kept := store.DeleteImage(image.ID, true)
			return errors.Join(kept, fmt.Errorf("%s: %w: %w", layer.UncompressedDigest, err, errDamaged))
		}
		id = layer.Parent
	}
	if err := syncFileSystem(store.GraphRoot()); err != nil {
		return err
	}
	if err := store.AddNames(image.ID, []string{name}); err != nil { // another image of that name loses it
		return err
	}
	return errors.Join(store.RemoveNames(image.ID, []string{unfinished}), syncFileSystem(store.GraphRoot()))
}

func copyAs(ctx context.Context, store storage.Store, from types.ImageReference, name string) (*storage.Image, error) {
	to, err := imagestorage.Transport.ParseStoreReference(store, name)
	if err != nil {
		return nil, err
	}
	policy, err := signature.NewPolicyContext(&signature.Policy{
		Default: signature.PolicyRequirements{signature.NewPRInsecureAcceptAnything()}})
	if err != nil {
		return nil, err
	}
	defer func() { _ = policy.Destroy() }()
	if _, err := copy.Image(ctx, policy, to, from, nil); err != nil {
		return nil, err
	}
	return store.Image(name)
}

// verify compares the files of a layer with its digest.
func verify(store storage.Store, layer *storage.Layer) error {
	if layer.UncompressedDigest == "" { // CRI-O pulled it in parts
		return nil
	}
	plain := archive.Uncompressed
	content, err := store.Diff("", layer.ID, &storage.DiffOptions{Compression: &plain})
	if err != nil {
		return err
	}
	defer func() { _ = content.Close() }()
	is, err := digest.FromReader(content)
	if err == nil && is != layer.UncompressedDigest {
		return fmt.Errorf("its files have the digest %s", is)
	}
	return err
}

func syncFileSystem(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(os.NewSyscallError("syncfs", unix.Syncfs(int(d.Fd()))), d.Close())
}

// Command crio-import copies an image from files into the storage of CRI-O, by the libraries that CRI-O pulls with.
// CRI-O may run meanwhile.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/BurntSushi/toml"
	"go.podman.io/image/v5/directory"
	dockerarchive "go.podman.io/image/v5/docker/archive"
	"go.podman.io/image/v5/docker/reference"
	ociarchive "go.podman.io/image/v5/oci/archive"
	"go.podman.io/image/v5/types"
	"go.podman.io/storage"
	"go.podman.io/storage/pkg/reexec"
)

const usage = `Usage: crio-import SOURCE NAME

SOURCE is docker-archive:FILE, oci-archive:FILE or dir:DIRECTORY, as for skopeo.
NAME is what Pods call the image.`

func main() {
	if reexec.Init() { // layers are unpacked by a child, in a chroot
		return
	}
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, usage)
		os.Exit(2)
	}
	if err := run(context.Background(), os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "crio-import:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, source, name string) error {
	from, err := parseSource(source)
	if err != nil {
		return fmt.Errorf("invalid source %q: %w", source, err)
	}
	named, err := reference.ParseDockerRef(name)
	if err != nil {
		return fmt.Errorf("invalid name %q: %w", name, err)
	}
	store, err := openStore()
	if err != nil {
		return fmt.Errorf("opening the storage of CRI-O: %w", err)
	}
	err = load(ctx, store, from, named.String())
	if errors.Is(err, errDamaged) { // it is removed now, unless another image has it, too
		err = load(ctx, store, from, named.String())
	}
	return err
}

func parseSource(source string) (types.ImageReference, error) {
	for _, t := range []types.ImageTransport{dockerarchive.Transport, ociarchive.Transport, directory.Transport} {
		if within, ok := strings.CutPrefix(source, t.Name()+":"); ok {
			return t.ParseReference(within)
		}
	}
	return nil, errors.New("expected docker-archive:FILE, oci-archive:FILE or dir:DIRECTORY")
}

// openStore opens it as CRI-O does: crio.conf overrides storage.conf, and options of the driver add up.
func openStore() (storage.Store, error) {
	var config struct {
		Crio struct {
			Root, RunRoot string
			Driver        string   `toml:"storage_driver"`
			Options       []string `toml:"storage_option"`
		}
	}
	if _, err := toml.DecodeFile("/etc/crio/crio.conf", &config); err != nil {
		return nil, err
	}
	host, err := storage.DefaultStoreOptions()
	if err != nil {
		return nil, err
	}
	c := config.Crio
	return storage.GetStore(storage.StoreOptions{GraphRoot: c.Root, RunRoot: c.RunRoot, GraphDriverName: c.Driver,
		GraphDriverOptions: append(host.GraphDriverOptions, c.Options...)})
}

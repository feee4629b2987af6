package pull

import (
	"debug/elf"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"

	"github.com/kubewright/kubewright/internal/bundle/build"
)

// Annotation values for parts that consist of the kubewright binary itself.
const (
	ownSource   = "kubewright"
	ownVerified = "not downloaded, a copy of the kubewright program"
)

// ownImages stores the images of a component if their entrypoint is the kubewright binary. parts holds the host images.
func (p *puller) ownImages(c component, parts []v1.Descriptor) (images []v1.Descriptor, err error) {
	if !c.from.OwnImage {
		return nil, nil
	}
	var base []mutate.Addendum
	if c.from.Base != "" {
		if base, err = p.assembly.HostImageLayers(c.from.Base, parts); err != nil {
			return nil, err
		}
	}

	for _, i := range c.Images {
		image, err := p.ownImage(c.Component, i, base)
		if err != nil {
			return nil, err
		}
		images = append(images, image)
	}
	return images, nil
}

// ownImage stores an image with the kubewright binary on top of base. If that binary is dynamically linked, the image
// also gets its libraries from this machine.
func (p *puller) ownImage(c build.Component, i build.ImageRecipe, base []mutate.Addendum) (v1.Descriptor, error) {
	files := map[string]string{}
	const noFallbackDir = "" // a dynamically linked executable names its loader
	if err := addLibraries(files, p.agent, noFallbackDir); err != nil {
		return v1.Descriptor{}, fmt.Errorf("finding the shared libraries of the kubewright binary: %w; build it with CGO_ENABLED=0", err)
	}
	if len(files) > 0 {
		i.Env = append(slices.Clone(i.Env), "LD_LIBRARY_PATH=/lib")
	}

	files[i.Entrypoint[0]] = p.agent
	layer, err := p.assembly.Layer(files)
	if err != nil {
		return v1.Descriptor{}, err
	}
	return p.assembly.Image(c, i, base, layer, c.About(ownSource, ownVerified))
}

// addLibraries adds the dynamic loader and, recursively, the shared libraries of a binary to files, which maps paths in
// an image to local files. Libraries are placed in /lib. They are looked up in the loader's directory, or in dir if the
// binary names no loader. This is needed because "go install" links against the C library if a C compiler is installed.
func addLibraries(files map[string]string, binary, dir string) error {
	f, err := elf.Open(binary)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()

	if section := f.Section(".interp"); section != nil {
		text, err := io.ReadAll(section.Open())
		if err != nil {
			return err
		}
		loader := strings.TrimRight(string(text), "\x00")
		if files[loader], err = filepath.EvalSymlinks(loader); err != nil {
			return err
		}
		dir = filepath.Dir(files[loader])
	}

	libraries, err := f.ImportedLibraries()
	if err != nil {
		return err
	}
	for _, library := range libraries {
		inImage := "/lib/" + library
		if files[inImage] != "" {
			continue // already added
		}
		files[inImage] = filepath.Join(dir, library)
		if err := addLibraries(files, files[inImage], dir); err != nil {
			return err
		}
	}
	return nil
}

// Package inventorytest makes bundles with Go binaries for tests, without a compiler.
package inventorytest

import (
	"archive/tar"
	"bytes"
	"cmp"
	"debug/elf"
	"encoding/binary"
	"encoding/json"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/kubewright/kubewright/internal/bundle"
)

// ELF returns an executable that consists of one section with data.
func ELF(section string, data []byte) string {
	const (
		headerSize, segmentSize, sectionSize = 64, 56, 64
		sectionsOffset                       = headerSize + segmentSize
		namesOffset                          = sectionsOffset + 3*sectionSize
		address                              = 4096
	)
	sectionNames := "\x00" + section + "\x00.shstrtab\x00"
	dataOffset := uint64(namesOffset + len(sectionNames))
	size := uint64(len(data))

	header := elf.Header64{Type: uint16(elf.ET_EXEC), Machine: uint16(elf.EM_X86_64), Version: 1, Ehsize: headerSize,
		Phoff: headerSize, Phentsize: segmentSize, Phnum: 1,
		Shoff: sectionsOffset, Shentsize: sectionSize, Shnum: 3, Shstrndx: 2}
	copy(header.Ident[:], elf.ELFMAG+"\x02\x01\x01")
	segment := elf.Prog64{Type: uint32(elf.PT_LOAD), Flags: uint32(elf.PF_R | elf.PF_W), Off: dataOffset,
		Vaddr: address, Filesz: size, Memsz: size}
	sections := []elf.Section64{
		{},
		{Name: 1, Type: uint32(elf.SHT_PROGBITS), Addr: address, Off: dataOffset, Size: size},
		{Name: uint32(strings.Index(sectionNames, ".shstrtab")), Type: uint32(elf.SHT_STRTAB), Off: namesOffset,
			Size: uint64(len(sectionNames))},
	}

	var file []byte
	for _, part := range []any{header, segment, sections, []byte(sectionNames), data} {
		file, _ = binary.Append(file, binary.LittleEndian, part) // values of a fixed size always encode
	}
	return string(file)
}

// GoBinary returns an executable of Go 1.26.8 that holds only build information. The lines are those of
// "go version -m" without checksums, such as "dep example.com/m v1.0.0".
func GoBinary(lines ...string) string {
	padding := strings.Repeat("\x00", 16)
	modules := ""
	for _, line := range lines {
		modules += strings.ReplaceAll(line, " ", "\t") + "\t\n"
	}
	data := []byte("\xff Go buildinf:\x08\x02" + padding)
	for _, text := range []string{"go1.26.8", padding + modules + padding} {
		data = append(binary.AppendUvarint(data, uint64(len(text))), text...)
	}
	return ELF(".go.buildinfo", data)
}

// Image is a part with one layer.
type Image struct {
	Component, Version string
	Files              map[string]string // content by relative path
	MediaType          types.MediaType   // if it is set, the layer is compressed with gzip instead of zstd
	Annotations        map[string]string // of the layer
}

// Store returns a new store with a built bundle of v1.37.3 for linux/amd64.
func Store(t *testing.T, images ...Image) (*bundle.Store, *bundle.Bundle) {
	t.Helper()
	store, err := bundle.Open(filepath.Join(t.TempDir(), "store"))
	check(t, err)
	release, err := store.Add(t.Context())
	check(t, err)
	defer release()

	put := func(content []byte) v1.Descriptor {
		digest, size, err := store.Put(bytes.NewReader(content))
		check(t, err)
		return v1.Descriptor{Digest: digest, Size: size}
	}
	putJSON := func(v any) v1.Descriptor {
		content, err := json.Marshal(v)
		check(t, err)
		return put(content)
	}

	index := v1.IndexManifest{Annotations: map[string]string{bundle.VersionAnnotation: "v1.37.3",
		bundle.PlatformAnnotation: "linux/amd64", bundle.ToolchainAnnotation: "go1.26.8"}}
	for _, i := range images {
		layer := put(i.layer(t))
		layer.MediaType = cmp.Or(i.MediaType, types.OCILayerZStd)
		layer.Annotations = i.Annotations
		part := putJSON(v1.Manifest{Config: put([]byte("{}")), Layers: []v1.Descriptor{layer}})
		part.Platform = &v1.Platform{OS: "linux", Architecture: "amd64"}
		part.Annotations = map[string]string{bundle.RefNameAnnotation: "example.com/" + i.Component + ":" + i.Version,
			bundle.ComponentAnnotation: i.Component, bundle.VersionAnnotation: i.Version}
		index.Manifests = append(index.Manifests, part)
	}

	published, err := store.Publish(t.Context(), putJSON(index))
	check(t, err)
	return store, published[0]
}

// layer returns the image's files as a tar archive, compressed with gzip if i.MediaType is set, and otherwise with
// zstd.
func (i Image) layer(t *testing.T) []byte {
	t.Helper()
	files := fstest.MapFS{}
	for name, content := range i.Files {
		files[name] = &fstest.MapFile{Data: []byte(content)}
	}

	var layer bytes.Buffer
	var compressor io.WriteCloser = gzip.NewWriter(&layer)
	if i.MediaType == "" {
		var err error
		compressor, err = zstd.NewWriter(&layer)
		check(t, err)
	}
	archive := tar.NewWriter(compressor)
	check(t, archive.AddFS(files))
	check(t, archive.Close())
	check(t, compressor.Close())
	return layer.Bytes()
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

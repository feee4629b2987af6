package pull

import (
	"encoding/json"
	"path"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/bundle/build"
	"github.com/kubewright/kubewright/internal/bundle/pull/signature"
)

// sourcesFile in distro has a source for each component that can be pulled.
const sourcesFile = "upstream.yaml"

// source says where upstream releases a component. Strings may contain what those of a build.Component may, and
// ${arch}.
type source struct {
	Files  []file  `json:"files"`
	Images []image `json:"images"`
	// Program is the one whose commands the binaries are in a built bundle.
	Program string `json:"program"`
	// Own are binaries that the kubewright program is.
	Own []string `json:"own"`
	// OwnImage says that it is the entrypoint of the component's image.
	OwnImage bool `json:"ownImage"`
}

// file is a tar archive compressed by gzip or, with ${binary} in its URL, a file for each binary.
type file struct {
	URL string `json:"url"`
	// Checksum is the file beside it that has its SHA-256 digest. ${file} is its own name.
	Checksum string   `json:"checksum"`
	Binaries []string `json:"binaries"` // for hosts, by their paths in the archive
	// Cosign signed it: FILE.sig and FILE.cert.
	Cosign *signature.Signer `json:"cosign"`
	// Provenance attested it in the file Attestation beside it.
	Provenance  *signature.Signer `json:"provenance"`
	Attestation string            `json:"attestation"`
	// OpenPGP says that a key of the keyring signed it: FILE.asc.
	OpenPGP bool `json:"openpgp"`

	plain bool // it is its one binary
}

// image is an image of a registry.
type image struct {
	Name       string            `json:"name"` // with registry and tag
	Tag        string            `json:"tag"`  // in the registry, if that is another
	Cosign     *signature.Signer `json:"cosign"`
	Provenance *signature.Signer `json:"provenance"`
	Binaries   []string          `json:"binaries"` // for hosts, by their paths in it
	Asked      []string          `json:"asked"`    // more binaries, only to ask them for their settings
}

// expanded is the source for a version and an architecture, with a file for each download.
func (s source) expanded(c build.Component, arch string) (source, error) {
	text, err := json.Marshal(s)
	if err != nil {
		return s, err
	}
	var e source
	if err := json.Unmarshal([]byte(strings.ReplaceAll(c.Expand(string(text)), "${arch}", arch)), &e); err != nil {
		return s, err
	}
	var files []file
	for _, f := range e.Files {
		if !strings.HasPrefix(f.URL, "https://") || f.Checksum == "" || len(f.Binaries) == 0 {
			return s, build.Invalid("%s: %s: expected an https URL, checksum and binaries", sourcesFile, c.Name())
		}
		f.Checksum = strings.ReplaceAll(f.Checksum, "${file}", path.Base(f.URL))
		if f.plain = strings.Contains(f.URL, "${binary}"); !f.plain {
			files = append(files, f)
			continue
		}
		for _, b := range f.Binaries {
			one, r := f, strings.NewReplacer("${binary}", b)
			one.URL, one.Checksum, one.Binaries = r.Replace(f.URL), r.Replace(f.Checksum), []string{b}
			files = append(files, one)
		}
	}
	e.Files = files
	return e, nil
}

// originOf cuts a URL or the name of an image after its host.
func originOf(name string) (origin, rest string) {
	origin, rest, _ = strings.Cut(strings.TrimPrefix(name, "https://"), "/")
	return origin, rest
}

// origins are the hosts that sources name.
func origins(sources map[string]source) []string {
	var list []string
	for _, s := range sources {
		for _, f := range s.Files {
			list = append(list, f.URL)
		}
		for _, i := range s.Images {
			list = append(list, i.Name)
		}
	}
	for i, name := range list {
		list[i], _ = originOf(name)
	}
	slices.Sort(list)
	return slices.Compact(list)
}

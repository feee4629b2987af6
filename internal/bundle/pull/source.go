package pull

import (
	"cmp"
	"encoding/json"
	"path"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/bundle/build"
	"github.com/kubewright/kubewright/internal/bundle/pull/signature"
)

// sourcesFile is the file in distro/ that lists the source of each component that can be pulled.
const sourcesFile = "upstream.yaml"

// source describes where upstream publishes a component. Strings may contain ${arch} and the variables of
// build.Component.
type source struct {
	Files  []file  `json:"files"`
	Images []image `json:"images"`
	// Program names the multi-call binary that provides these binaries as commands in a built bundle.
	Program string `json:"program"`
	// Own lists the binaries that are provided by a copy of the kubewright binary.
	Own []string `json:"own"`
	// OwnImage is true if the kubewright binary is the entrypoint of the component's image.
	OwnImage bool `json:"ownImage"`
	// Base names the host image whose files that image also needs. It may be empty.
	Base string `json:"base"`
}

// file is a download: a gzip-compressed tar archive or, if the URL contains ${binary}, one plain file per binary.
type file struct {
	URL string `json:"url"`
	// Checksum names the file in the same directory that holds the SHA-256 digest. ${file} expands to the name of the
	// download.
	Checksum string   `json:"checksum"`
	Binaries []string `json:"binaries"` // host binaries, by path in the archive
	// Cosign is the expected signer of FILE.sig and FILE.cert, if any.
	Cosign *signature.Signer `json:"cosign"`
	// Provenance is the expected signer of the build provenance, if any. The provenance is in the file named by
	// Attestation, in the same directory.
	Provenance  *signature.Signer `json:"provenance"`
	Attestation string            `json:"attestation"`
	// OpenPGP is true if FILE.asc must be signed by a key in the built-in keyring that Keyring names.
	OpenPGP bool   `json:"openpgp"`
	Keyring string `json:"keyring"` // "runc" by default
	// Signatures is the URL of the directory with the signature files, if they are not next to the download.
	Signatures string `json:"signatures"`

	isSingleBinary bool // the download is a single binary, not an archive
}

// image is an image to pull from a registry.
type image struct {
	Name       string            `json:"name"` // including registry and tag
	Tag        string            `json:"tag"`  // upstream tag, if it differs
	Cosign     *signature.Signer `json:"cosign"`
	Provenance *signature.Signer `json:"provenance"`
	Binaries   []string          `json:"binaries"` // host binaries, by path in the image
	Asked      []string          `json:"asked"`    // binaries extracted only to check them and query their settings
	// Digests pins image indexes by upstream tag. A pinned image must have that digest. Its signature may then be
	// missing, but not invalid.
	Digests map[string]string `json:"digests"`
}

// expanded validates s, and returns it with the version and architecture variables expanded. A file whose URL contains
// ${binary} becomes one entry of Files for each of its binaries, because each is a separate download.
func (s source) expanded(c build.Component, arch string) (source, error) {
	// A round trip through JSON expands the variables in all fields at once.
	text, err := json.Marshal(s)
	if err != nil {
		return s, err
	}
	expandedText := strings.ReplaceAll(c.Expand(string(text)), "${arch}", arch)
	var result source
	if err := json.Unmarshal([]byte(expandedText), &result); err != nil {
		return s, err
	}

	var files []file
	for _, f := range result.Files {
		if !strings.HasPrefix(f.URL, "https://") || f.Checksum == "" || len(f.Binaries) == 0 {
			return s, build.Invalid("%s: %s: expected an https URL, checksum and binaries", sourcesFile, c.Name())
		}
		const defaultKeyring = "runc"
		f.Keyring = cmp.Or(f.Keyring, defaultKeyring)
		if builtInKeyrings()[f.Keyring] == "" {
			return s, build.Invalid("%s: %s: unknown keyring %q", sourcesFile, c.Name(), f.Keyring)
		}

		f.Checksum = strings.ReplaceAll(f.Checksum, "${file}", path.Base(f.URL))
		f.isSingleBinary = strings.Contains(f.URL, "${binary}")
		if !f.isSingleBinary {
			files = append(files, f)
			continue
		}

		for _, b := range f.Binaries {
			single := f
			r := strings.NewReplacer("${binary}", b)
			single.URL = r.Replace(f.URL)
			single.Checksum = r.Replace(f.Checksum)
			single.Binaries = []string{b}
			files = append(files, single)
		}
	}
	result.Files = files
	return result, nil
}

// splitOrigin splits a URL or an image name into its host and the remainder.
func splitOrigin(name string) (origin, rest string) {
	origin, rest, _ = strings.Cut(strings.TrimPrefix(name, "https://"), "/")
	return origin, rest
}

// origins returns the sorted list of hosts that the sources download from.
func origins(sources map[string]source) []string {
	var list []string
	for _, s := range sources {
		for _, f := range s.Files {
			list = append(list, f.URL, cmp.Or(f.Signatures, f.URL))
		}
		for _, i := range s.Images {
			list = append(list, i.Name)
		}
	}

	for i, name := range list {
		list[i], _ = splitOrigin(name)
	}
	slices.Sort(list)
	return slices.Compact(list)
}

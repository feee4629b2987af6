package pull

import (
	"bytes"
	"cmp"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/bundle/pull/pulltest"
	"github.com/kubewright/kubewright/internal/bundle/pull/signature"
)

// pinLine matches an entry of "digests" in upstream.yaml.
const pinLine = `(?m)^ +\S+: sha256:.*\n`

func TestPinnedImageMayLackOnlyItsSignature(t *testing.T) {
	u, o := serve(t, releases(t)[0])
	store := newStore(t)
	pause, _ := runPull(t, store, o, "").Bundle.Image("pause")
	_, tag, _ := strings.Cut(pause.Name, ":")
	_, digest, _ := strings.Cut(pause.Source, "@")
	edit(t, o.Distro+"/"+sourcesFile, `(?s)(/pause:.*?digests:)`, "$1 {'"+tag+"': '"+digest+"'}")

	const signatures = `/pause/manifests/.*\.sig$`
	payloads := func(change func([]byte) []byte) pulltest.Change {
		return changing(`/pause/blobs/`, func(b []byte) []byte {
			if bytes.Contains(b, []byte("cosign container image signature")) {
				return change(b)
			}
			return b
		})
	}
	wrongLogEntry := changing(signatures, func(b []byte) []byte {
		return bytes.ReplaceAll(b, []byte(`logIndex\":7`), []byte(`logIndex\":8`))
	})
	forbidden := func(w http.ResponseWriter, r *http.Request, content []byte) []byte {
		if regexp.MustCompile(signatures).MatchString(r.URL.Path) {
			w.WriteHeader(http.StatusForbidden)
		}
		return content
	}
	// The last of the image's two signatures is the promoter's.
	onlyOtherSigner := changing(signatures, func(b []byte) []byte {
		const prefix = `"digest":"sha256:`
		copy(b[bytes.LastIndex(b, []byte(prefix))+len(prefix):], strings.Repeat("0", 64))
		return b
	})

	const onlyPin = "only a digest pinned in upstream.yaml, because the registry has no cosign signature"
	for name, c := range map[string]struct {
		change              pulltest.Change
		verified, wantError string
	}{
		"signed":            {verified: "digest pinned in upstream.yaml, and cosign signature by " + pulltest.Promoter},
		"no signature":      {change: changing(signatures, missing), verified: onlyPin},
		"no payload":        {change: payloads(missing), verified: onlyPin},
		"changed payload":   {change: payloads(flipped), wantError: "its digest is"},
		"wrong signature":   {change: wrongLogEntry, wantError: "transparency log entry"},
		"only other signer": {change: onlyOtherSigner, wantError: "signed by someone else"},
		"lookup refused":    {change: forbidden, wantError: "HTTP 403"},
		"other digest": {change: changing(`/pause/manifests/3`, func(b []byte) []byte { return append(b, ' ') }),
			wantError: `pins "` + digest},
	} {
		t.Run(name, func(t *testing.T) {
			u.Set(c.change)
			result := runPull(t, store, o, c.wantError)
			if c.wantError != "" {
				return
			}
			if got, _ := result.Bundle.Image("pause"); !strings.HasPrefix(got.Verified, c.verified) {
				t.Errorf("verified %q, want %q", got.Verified, c.verified)
			}
		})
	}
}

func TestOnlyAPrivateRootDisablesTheBuiltInPins(t *testing.T) {
	public := filepath.Join(t.TempDir(), "root.json")
	checkError(t, os.WriteFile(public, []byte(signature.PublicRoot), 0o600), "")
	private := pulltest.New(t).TrustedRoot
	for _, c := range []struct {
		root, distro string
		ignored      bool
	}{{"", "", false}, {public, "", false}, {private, "distro", false}, {private, "", true}} {
		var o Options
		o.TrustedRoot = c.root
		o.Distro = c.distro
		if got, err := readTrust(o); err != nil || got.ignorePins != c.ignored {
			t.Errorf("--trusted-root %q --distro %q: ignorePins is %t, %v; want %t", c.root, c.distro, got.ignorePins,
				err, c.ignored)
		}
	}
}

// A pin with a mistyped tag would silently have no effect.
func TestPinsAreDigestsOfOfferedVersions(t *testing.T) {
	var sources map[string]source
	content, err := os.ReadFile("../../../distro/" + sourcesFile)
	checkError(t, cmp.Or(err, yaml.UnmarshalStrict(content, &sources)), "")
	all := releases(t)
	for name, s := range sources {
		var offered []string
		for _, r := range all {
			offered = append(offered, r.Components[name].Version, r.Optional[name].Version.Version)
			if name == "kubernetes" {
				offered = append(offered, r.Published(), r.NewestPatch)
			}
		}

		for _, i := range s.Images {
			for tag, digest := range i.Digests {
				if _, err := v1.NewHash(digest); err != nil {
					t.Errorf("%s, tag %s: %v", i.Name, tag, err)
				}
				if !slices.Contains(offered, tag) {
					t.Errorf("%s pins the tag %s, which no release file names", i.Name, tag)
				}
			}
		}
	}
}

func TestKeyringReplacesOnlyItsProjectsKeys(t *testing.T) {
	u, o := serve(t, releases(t)[0])
	store := newStore(t)
	o.With = []string{"helm"}
	o.Keyrings = []string{"runc=" + u.Keyring}
	runPull(t, store, o, "--keyring helm=FILE")
	o.Keyrings = append(o.Keyrings, "helm="+u.Keyring)
	runPull(t, store, o, "")
}

package pull

import (
	"strings"
	"testing"
)

func TestPinnedDigestReplacesTheSignature(t *testing.T) {
	_, o := serve(t, releases(t)[0])
	store := newStore(t)
	sources := o.Distro + "/" + sourcesFile
	pause, _ := runPull(t, store, o, "").Bundle.Image("pause")
	_, tag, _ := strings.Cut(pause.Name, ":")
	_, digest, _ := strings.Cut(pause.Source, "@")
	edit(t, sources, `(/pause:.*cosign:) \*promoter`,
		"$1 {identity: other, issuer: other}, digests: {TAG: '"+digest+"'}")
	runPull(t, store, o, "signed by someone else")
	edit(t, sources, "TAG:", "'"+tag+"':")
	runPull(t, store, o, "")
	edit(t, sources, digest, "sha256:0")
	runPull(t, store, o, `pins "sha256:0"`)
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

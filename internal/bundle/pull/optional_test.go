package pull

import (
	"os/exec"
	"path"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
)

func TestHelmAndAddons(t *testing.T) {
	u, o := serve(t, releases(t)[0])
	o.With = []string{"helm", "local-storage", "metallb", "traefik"}
	store := newStore(t)
	root := t.TempDir()
	b := runPull(t, store, o, "").Bundle
	verified := map[string]string{}
	for _, p := range b.Parts {
		verified[path.Base(p.ShortName())] = p.Verified
	}
	const metallb = "cosign signature by https://github.com/metallb/metallb/"
	for name, want := range map[string]string{"helm": "OpenPGP signature", "controller": metallb, "speaker": metallb,
		"traefik": "no signature", "local-path-provisioner": "no signature", "busybox": "no signature"} {
		if !strings.Contains(verified[name], want) {
			t.Errorf("%s: verified %q, want %q", name, verified[name], want)
		}
	}
	if shell, _ := b.Image("library/busybox"); !strings.HasSuffix(shell.Name, ":"+shell.Version) {
		t.Errorf("%s has the version %s", shell.Name, shell.Version)
	}
	checkError(t, store.Unpack(t.Context(), b, bundle.Programs, root), "")
	if out, err := exec.Command(root+"/usr/local/bin/helm", "list").Output(); !strings.HasPrefix(string(out), "helm ") {
		t.Errorf("helm printed %q, %v", out, err)
	}

	u.Set(changing(`helm-.*\.asc`, missing))
	runPull(t, newStore(t), o, "the signature is missing")
	u.Set(changing(`speaker/manifests/.*\.sig`, missing))
	runPull(t, newStore(t), o, "the signature is missing")
	u.Set(replaced(`/get\.helm\.sh/`, "x", nil))
	runPull(t, newStore(t), o, "not verify against the keyring")
}

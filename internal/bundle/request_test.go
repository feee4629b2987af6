package bundle

import (
	"errors"
	"testing"
)

func TestRequest(t *testing.T) {
	built := &Bundle{Kubernetes: "v1.37.3", Platform: "linux/arm64", store: "/srv/bundles"}
	pulled := &Bundle{Kubernetes: "v1.37.3", Parts: []Part{{Verified: "digests"}}, Optional: []string{"docker"}}
	for want, r := range map[string]Request{
		`"kubewright bundle pull"`:                                 {},
		`"kubewright bundle pull --with calico,registry"`:          {With: []string{"calico", "registry"}},
		`"kubewright bundle build --with cri-o" (on Linux)`:        {With: []string{"cri-o"}},
		`"kubewright bundle pull --store '/Ann'\''s $HOME/store'"`: {Store: "/Ann's $HOME/store"},
		`"kubewright bundle build --kubernetes v1.37.3 --with calico --platform linux/arm64 --store /srv/bundles"` +
			` (on Linux)`: built.Request("calico"),
		// A pull keeps the Docker that the bundle already has.
		`"kubewright bundle pull --kubernetes v1.37.3 --with calico"`:            pulled.Request("calico", "docker"),
		`"kubewright bundle build --kubernetes v1.37.3 --with cri-o" (on Linux)`: pulled.Request("cri-o"),
	} {
		if got := r.String(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestRequestOmitsTheDefaultStore(t *testing.T) {
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	other := t.TempDir()
	for dir, want := range map[string]string{DefaultDir(): "", other: other} {
		s, err := Open(dir)
		if err != nil {
			t.Fatal(err)
		}
		_, err = s.Find(t.Context(), "v1.37.3", "")
		if missing, ok := errors.AsType[NotFoundError](err); !ok || missing.Request.Store != want {
			t.Errorf("%s: got %v, want the store %q", dir, err, want)
		}
	}
}

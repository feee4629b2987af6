package kube_test

import (
	"net/http"
	"regexp"
	"testing"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
)

func TestProxyAcceptsOnlyItsOwnKeyUntilStopped(t *testing.T) {
	a := kubetest.New()
	defer a.Close()
	a.Put("{apiVersion: v1, kind: Namespace, metadata: {name: shop}}")
	direct, err := kube.Open(t.Context(), a.Kubeconfig, []string{a.Address})
	if err != nil {
		t.Fatal(err)
	}
	defer direct.Close()

	start := func() ([]byte, func()) {
		kubeconfig, stop, err := direct.Proxy(t.Context(), func(forward http.Handler) http.Handler { return forward })
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(stop)
		return kubeconfig, stop
	}

	read := func(kubeconfig []byte) error {
		address := regexp.MustCompile(`127\.0\.0\.1:\d+`).Find(kubeconfig)
		c, err := kube.Open(t.Context(), kubeconfig, []string{string(address)})
		if err == nil {
			defer c.Close()
			_, err = c.Get(t.Context(), kube.NamespaceRef("shop"))
		}
		return err
	}

	kubeconfig, stop := start()
	if err := read(kubeconfig); err != nil {
		t.Fatal(err)
	}

	other, _ := start()
	key := regexp.MustCompile(`client-certificate-data[^}]*`)
	for name, replacement := range map[string][]byte{"no key": nil, "another proxy's key": key.Find(other)} {
		if read(key.ReplaceAll(kubeconfig, replacement)) == nil {
			t.Errorf("the proxy accepts a client with %s", name)
		}
	}

	if stop(); read(kubeconfig) == nil {
		t.Error("the proxy responds after it was stopped")
	}
}

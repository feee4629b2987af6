package e2e

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// checkOpenedBackup opens a backup that only the given control plane node holds. The live API server must reject the
// credentials of the opened backup, and the journal must record the access.
func (o operator) checkOpenedBackup(t *testing.T, name, machine string) {
	t.Helper()
	parse := func(kubeconfig string) *rest.Config {
		t.Helper()
		config, err := clientcmd.RESTConfigFromKubeConfig([]byte(kubeconfig))
		if err != nil {
			t.Fatal(err)
		}
		if len(config.CertData) == 0 || len(config.KeyData) == 0 {
			t.Fatal("the kubeconfig has no client certificate")
		}
		return config
	}
	live := parse(o.must(t, "kubeconfig"))
	opened := parse(o.must(t, "backup", "open", name, "--", "sh", "-c", `cat "$KUBECONFIG"`))

	// client-go presents the certificate even if the server does not list its CA as acceptable.
	status := func(login *rest.Config) int {
		t.Helper()
		client, err := rest.HTTPClientFor(&rest.Config{Timeout: 30 * time.Second,
			Proxy: http.ProxyURL(nil),
			TLSClientConfig: rest.TLSClientConfig{ServerName: "kubernetes", CAData: live.CAData,
				CertData: login.CertData, KeyData: login.KeyData}})
		if err != nil {
			t.Fatal(err)
		}
		defer client.CloseIdleConnections()

		answer, err := client.Get("https://" + net.JoinHostPort(o.address(t, machine), "6443") + "/api")
		if err != nil {
			t.Errorf("querying the live API server: %v", err)
			return 0
		}
		_ = answer.Body.Close()
		return answer.StatusCode
	}

	if got := status(live); got != http.StatusOK {
		t.Errorf("the live API server answers %d to a user's certificate, want 200", got)
	}
	if got := status(opened); got != http.StatusUnauthorized {
		t.Errorf("the live API server answers %d to the certificate of an opened backup, want 401", got)
	}
	journal := o.on(t, machine, "journalctl --sync; journalctl --no-pager -o cat -t kubewright || true")
	if want := fmt.Sprintf("opening backup %q for user", name); !strings.Contains(journal, want) {
		t.Errorf("the journal of %s lacks %s:\n%s", machine, want, journal)
	}
}

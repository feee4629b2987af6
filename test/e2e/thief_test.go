package e2e

import (
	"crypto/tls"
	"maps"
	"net/http"
	"slices"
	"testing"
)

// thief simulates an attacker who has copied all keys of a control plane node.
type thief struct {
	o operator
	// doors maps each way of access to a command on m1 that succeeds if a stolen key is still accepted.
	doors map[string]string
}

const pkiDir = "/etc/kubernetes/pki/"

// etcdctl returns the start of an etcdctl command for the local member, using the client certificate in dir.
func etcdctl(dir string) string {
	return "crictl exec $(crictl ps -q --name '^etcd$') etcdctl --cacert=" + pkiDir + "etcd/ca.crt --cert=" + dir +
		"/healthcheck-client.crt --key=" + dir + "/healthcheck-client.key "
}

func (o operator) stealKeys(t *testing.T) thief {
	t.Helper()
	o.on(t, "m1", "rm -rf /root/stolen; cp -r /etc/kubernetes /root/stolen; "+kubectl+
		"create token default --duration=24h >/root/stolen/token")
	as := func(server, credentials, path string) string {
		return "kubectl --kubeconfig=/dev/null --insecure-skip-tls-verify --server=https://" + server + " " +
			credentials + " get --raw " + path
	}

	const certificate = "--client-certificate=/root/stolen/pki/apiserver-kubelet-client.crt " +
		"--client-key=/root/stolen/pki/apiserver-kubelet-client.key"
	m1 := o.address(t, "m1")
	h := thief{o, map[string]string{
		"API by certificate": "kubectl --kubeconfig=/root/stolen/super-admin.conf get --raw /api",
		"API by token":       as(m1+":6443", "--token=$(cat /root/stolen/token)", "/api"),
		"kubelet":            as(m1+":10250", certificate, "/healthz"),
		"etcd": "cp -r /root/stolen/pki/etcd /var/lib/etcd/stolen; trap 'rm -r /var/lib/etcd/stolen' EXIT; " +
			etcdctl("/var/lib/etcd/stolen") + "get x",
		"aggregated API servers": kubectl + "-n kube-system get configmap extension-apiserver-authentication -o yaml " +
			`| grep -qF -e "$(sed -n 2p /root/stolen/pki/ca.crt)" -e "$(sed -n 2p /root/stolen/pki/front-proxy-ca.crt)"`,
		"Secrets in etcd": etcdctl(pkiDir+"etcd") + "get --prefix /registry/secrets/ | " +
			`grep -qaF ":v1:$(awk '/name:/ {print $NF}' /root/stolen/encryption.yaml):"`,
	}}
	h.checkAccess(t, append(slices.Collect(maps.Keys(h.doors)), "API by front proxy")...)
	return h
}

// checkAccess checks that the stolen keys grant exactly the given kinds of access.
func (h thief) checkAccess(t *testing.T, want ...string) {
	t.Helper()
	for door, command := range h.doors {
		if r := h.o.try(t, "m1", command); (r.ExitCode == 0) != slices.Contains(want, door) {
			t.Errorf("unexpected result of access with stolen keys (%s): %+v", door, r)
		}
	}
	if code := h.asFrontProxy(t); (code == http.StatusOK) != slices.Contains(want, "API by front proxy") {
		t.Errorf("the stolen front proxy certificate got status %d", code)
	}
}

func (h thief) asFrontProxy(t *testing.T) int {
	t.Helper()
	both := []byte(h.o.on(t, "m1", "cat /root/stolen/pki/front-proxy-client.{crt,key}"))
	pair, err := tls.X509KeyPair(both, both)
	if err != nil {
		t.Fatal(err)
	}

	url := "https://" + h.o.address(t, "m1") + ":6443/api"
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}

	request.Header.Set("X-Remote-User", "thief")
	reply, err := (&http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil },
	}}).RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	_ = reply.Body.Close()
	return reply.StatusCode
}

// checkKeysDeleted checks that no control plane node still stores a stolen key.
func (h thief) checkKeysDeleted(t *testing.T, planes ...string) {
	t.Helper()
	keys := h.o.on(t, "m1", "cd /root/stolen; sed -sn 2p pki/{ca,etcd/ca,front-proxy-ca,sa}.key; "+
		"awk '/secret:/ {print $2}' encryption.yaml")
	for _, m := range planes {
		r := h.o.try(t, m, "grep -rlFD skip -f - /etc /var/lib/kubewright /var/log <<'END'\n"+keys+"\nEND")
		if r.ExitCode != 1 {
			t.Errorf("%s keeps old keys: %+v", m, r)
		}
	}
}

package server_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// keys is a fake agent.Keys.
type keys struct {
	sign   func(ctx context.Context, host string, of resource.ID, request []byte) ([]byte, error)
	secret func(ctx context.Context, host string, of resource.ID, name string) ([]byte, error)
}

func (k keys) Sign(ctx context.Context, host string, of resource.ID, request []byte) ([]byte, error) {
	return k.sign(ctx, host, of, request)
}

func (k keys) Secret(ctx context.Context, host string, of resource.ID, name string) ([]byte, error) {
	return k.secret(ctx, host, of, name)
}

// secretFile returns a secret file that control plane nodes share.
func secretFile(content string) credential.SharedFile {
	return credential.SharedFile{Path: credential.EncryptionConfig, Secret: "encryption",
		Digest: resource.DigestOf([]byte(content))}
}

func TestAsking(t *testing.T) {
	ca, err := pki.NewCA("kubernetes", pki.ECDSAP256, 24*365*time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}

	h := newHost(t)
	h.write(t, credential.PKIDir+"/ca.crt", string(ca.Certificate))
	wanted := credential.Certificate{Path: credential.PKIDir + "/apiserver", Request: pki.Request{CA: pki.Kubernetes,
		CommonName: "kube-apiserver", Server: true, Algorithm: pki.ECDSAP256, Validity: time.Hour}}
	fail := error(nil)
	h.keys = keys{
		sign: func(_ context.Context, host string, of resource.ID, request []byte) ([]byte, error) {
			if fail != nil {
				return nil, fail
			}
			if host != "m1" || of != wanted.ID() {
				t.Errorf("unexpected request from %s for %s", host, of)
			}
			if strings.Contains(string(request), "PRIVATE KEY") {
				t.Error("the request contains a private key")
			}
			return pki.Sign(ca, wanted.Request, request, h.env.Kernel.Now())
		},
		secret: func(_ context.Context, host string, of resource.ID, name string) ([]byte, error) {
			if fail != nil {
				return nil, fail
			}
			if host != "m1" || of != secretFile("").ID() || name != "encryption" {
				t.Errorf("unexpected request from %s for secret %s of %s", host, name, of)
			}
			return []byte("the secret\n"), nil
		},
	}

	c := h.session(t)
	fail = errors.New("the CA is on a machine that is gone")
	for _, r := range []resource.Resource{wanted, secretFile("the secret\n")} {
		_, changed, err := applied(t, c, step(r))
		if err == nil || !strings.Contains(err.Error(), fail.Error()) || len(changed) > 0 {
			t.Errorf("%s: %v, changed %q", r.ID(), err, changed)
		}
	}

	if h.text(credential.EncryptionConfig) != "" || h.text(wanted.Path+".crt") != "" ||
		h.text(wanted.Path+".key") != "" {
		t.Error("a file was written although the request failed")
	}

	fail = nil
	mustApply(t, c, step(wanted, secretFile("the secret\n")))
	if h.text(credential.EncryptionConfig) != "the secret\n" || !strings.Contains(h.text(wanted.Path+".crt"),
		"CERTIFICATE") {
		t.Errorf("the secret or the certificate is missing; the secret file contains %q", h.text(credential.EncryptionConfig))
	}
	if again := mustApply(t, c, step(wanted, secretFile("the secret\n"))); len(again) > 0 {
		t.Errorf("the second apply changed %q", again)
	}
}

// TestAskingWithoutKeys checks the error when the agent requests a secret from a client that has no keys.
func TestAskingWithoutKeys(t *testing.T) {
	h := newHost(t)
	c := h.session(t)
	if _, _, err := applied(t, c, step(secretFile("x"))); err == nil ||
		!strings.Contains(err.Error(), "this run has no keys") {
		t.Errorf("applying a secret file = %v; want an error with %q", err, "this run has no keys")
	}
}

// TestDisconnectEndsWaitForSecret checks that the agent stops waiting for a secret when the client disconnects.
func TestDisconnectEndsWaitForSecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		asked := make(chan struct{})
		h.keys = keys{secret: func(ctx context.Context, _ string, _ resource.ID, _ string) ([]byte, error) {
			close(asked)
			<-ctx.Done()
			return nil, ctx.Err()
		}}
		c, ended := h.connect(t)
		mustLock(t, c, "run 1")
		go func() {
			<-asked
			c.Close()
		}()
		if _, _, err := applied(t, c, step(secretFile("x"))); err == nil {
			t.Error("apply succeeded although the client never answered")
		}

		<-ended
		if h.text(credential.EncryptionConfig) != "" || h.locks.isHeld() {
			t.Errorf("file content %q, lock held %t; want neither", h.text(credential.EncryptionConfig), h.locks.isHeld())
		}
	})
}

// TestHostDoesNotRecordAPIObjects checks that a host does not record the API objects that it creates, because they
// belong to the cluster.
func TestHostDoesNotRecordAPIObjects(t *testing.T) {
	api := kubetest.New()
	defer api.Close()

	h := newHost(t)
	h.write(t, "/etc/kubernetes/admin.conf", string(api.Kubeconfig))
	const owned = "/var/lib/kubewright/owned.json"
	object := func(name string) kubeapi.Object {
		o, err := kubeapi.NewObject(kubeapi.API{Servers: []string{api.Address}}, map[string]any{
			"apiVersion": "v1", "kind": "ConfigMap", "metadata": map[string]any{"namespace": "default", "name": name},
			"data": map[string]any{"k": "v"}})
		if err != nil {
			t.Fatal(err)
		}
		return o
	}

	c := h.session(t)
	if changed := mustApply(t, c, step(object("a"), object("b"))); len(changed) != 2 {
		t.Fatalf("changed %q, want both objects", changed)
	}

	// An object that is already up to date is not adopted either.
	if again := mustApply(t, c, step(object("a"), h.file("/etc/a", "a\n"))); len(again) != 1 {
		t.Errorf("the second apply changed %q", again)
	}
	if text := h.text(owned); strings.Contains(text, "ConfigMap") || !strings.Contains(text, "/etc/a") {
		t.Errorf("the host's record is %s, want only the file", text)
	}

	if o := observe(t, c); len(o.Removals) != 1 {
		t.Errorf("removals = %v, want only the file", o.Removals)
	}
	if gone := reset(t, c); len(gone) != 1 {
		t.Errorf("the reset removed %q, want only the file", gone)
	}
	if again := mustApply(t, h.session(t), step(object("a"), object("b"))); len(again) > 0 {
		t.Errorf("the reset deleted the objects %q", again)
	}
}

// TestShared checks that only a client that holds the lock receives the shared files.
func TestShared(t *testing.T) {
	h := newHost(t)
	private, public, err := pki.NewServiceAccount(pki.ECDSAP256)
	if err != nil {
		t.Fatal(err)
	}
	h.write(t, credential.ServiceAccountKey, string(private))
	h.write(t, credential.PKIDir+"/etcd/ca.key", "key of etcd\n")
	h.write(t, credential.PKIDir+"/etcd/ca.crt", "certificate of etcd\n")
	h.write(t, "/etc/kubernetes/admin.conf", "nobody else's business\n")

	c, _ := h.connect(t)
	if files, err := c.Shared(t.Context()); err == nil || len(files) > 0 || !strings.Contains(err.Error(), "lock") {
		t.Errorf("without the lock: %d files, %v", len(files), err)
	}
	mustLock(t, c, "run 1")
	files, err := c.Shared(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	want := map[string]string{credential.ServiceAccountKey: string(private),
		credential.ServiceAccountPublic: string(public), credential.PKIDir + "/etcd/ca.key": "key of etcd\n"}
	for path, content := range want {
		if string(files[path]) != content {
			t.Errorf("%s has the wrong content", path)
		}
	}

	if len(files) != len(want) {
		t.Errorf("got %d files; want %d", len(files), len(want))
	}
}

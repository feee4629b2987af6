package kubeapi_test

import (
	"context"
	"encoding/base64"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestBootstrapToken(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	b := kubeapi.BootstrapToken{API: api}
	if o, err := b.Observe(t.Context(), env); err != nil || o.State != resource.Absent {
		t.Fatalf("without a client that provides the token: %v, %v", o, err)
	}

	env.Secret = func(_ context.Context, of resource.ID, name string) ([]byte, error) {
		if of != b.ID() || name != credential.BootstrapTokenSecret {
			t.Errorf("%s requested the secret %s", of, name)
		}
		return []byte("abcdef.0123456789abcdef"), nil
	}

	o, err := b.Observe(t.Context(), env)
	if err != nil || resourcetest.FormatChanges(b.Diff(o)) != "present: absent → present (valid for one hour)" {
		t.Fatalf("Observe() = %v, %v, with changes %q; want a new token that is valid for one hour",
			o, err, resourcetest.FormatChanges(b.Diff(o)))
	}
	if err := b.Apply(t.Context(), env, resource.Observed{}); err != nil {
		t.Fatal(err)
	}

	resourcetest.Settled(t, b, env)
	ref := kube.Ref{APIVersion: "v1", Kind: "Secret", Namespace: "kube-system", Name: "bootstrap-token-abcdef"}
	s := a.Object(ref)
	data, _, _ := unstructured.NestedStringMap(s.Object, "data")
	for key, want := range map[string]string{
		"token-id": "abcdef", "token-secret": "0123456789abcdef", "usage-bootstrap-authentication": "true",
		"usage-bootstrap-signing": "true",
		"auth-extra-groups":       "system:bootstrappers:kubeadm:default-node-token",
	} {
		if got, err := base64.StdEncoding.DecodeString(data[key]); err != nil || string(got) != want {
			t.Errorf("%s is %q, %v", key, got, err)
		}
	}

	if s.Object["type"] != "bootstrap.kubernetes.io/token" {
		t.Errorf("type = %v", s.Object["type"])
	}
	got, _ := base64.StdEncoding.DecodeString(data["expiration"])
	until, err := time.Parse(time.RFC3339, string(got))
	if left := time.Until(until); err != nil || left < 59*time.Minute || left > time.Hour {
		t.Errorf("the token is valid for %v, %v", left, err)
	}

	// A token that is about to expire counts as absent.
	for _, left := range []time.Duration{9 * time.Minute, 11 * time.Minute} {
		data["expiration"] = base64.StdEncoding.EncodeToString([]byte(time.Now().Add(left).UTC().Format(time.RFC3339)))
		if err := unstructured.SetNestedStringMap(s.Object, data, "data"); err != nil {
			t.Fatal(err)
		}
		b2, _ := s.MarshalJSON()
		a.Put(string(b2))
		if o, err := b.Observe(t.Context(), env); err != nil ||
			(o.State == resource.Present) != (left > 10*time.Minute) {
			t.Errorf("with %v left: got %v, %v", left, o, err)
		}
	}

	env.Secret = func(context.Context, resource.ID, string) ([]byte, error) { return []byte("tiger"), nil }
	if err := b.Apply(t.Context(), env, resource.Observed{}); err == nil || strings.Contains(err.Error(), "tiger") {
		t.Errorf("malformed token: %v", err)
	}
}

func TestWhatIsNoBootstrapToken(t *testing.T) {
	_, env, api := kubeapitest.Start(t)
	b := kubeapi.BootstrapToken{API: api}
	for _, token := range []string{
		"", "abcdef", "abcdef.", ".0123456789abcdef", "abcde.0123456789abcdef", "abcdef.0123456789abcde",
		"abcdef.0123456789abcdef\n", "Abcdef.0123456789abcdef",
		"abc-ef.0123456789abcdef", "abcdef.01234567.9abcdef", "abcdef.0123456789abcdeä", "abcdef:0123456789abcdef",
	} {
		env.Secret = func(context.Context, resource.ID, string) ([]byte, error) { return []byte(token), nil }
		if o, err := b.Observe(t.Context(), env); err == nil || (token != "" && strings.Contains(err.Error(), token)) {
			t.Errorf("Observe() with token %q = %v, %v; want an error that does not quote the token", token, o, err)
		}
	}
}

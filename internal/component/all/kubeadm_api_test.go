package all_test

import (
	"bytes"
	"context"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/helm"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/kube/objectset"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

// served is an in-memory API server, and the objects created in it.
type served struct {
	api  *kubetest.API
	env  *resource.Env
	refs []kube.Ref
}

// newServed returns an API that has the Node of cp1, as in kubeadm's dry run.
func newServed(t *testing.T) *served {
	t.Helper()
	s := &served{api: kubetest.New(), env: hosttest.New("cp1", nil).Env(nil)}
	t.Cleanup(s.api.Close)
	s.env.Kube = &kube.Pool{}
	t.Cleanup(s.env.Kube.Close)
	s.env.Secret = func(context.Context, resource.ID, string) ([]byte, error) {
		return []byte(kubeadmToken), nil
	}

	for _, file := range []string{"/etc/kubernetes/admin.conf", "/etc/kubernetes/super-admin.conf"} {
		if err := s.env.Files.Write(file, resource.Attributes{Mode: 0o600},
			bytes.NewReader(s.api.Kubeconfig)); err != nil {
			t.Fatal(err)
		}
	}
	s.api.Put("{apiVersion: v1, kind: Node, metadata: {name: cp1}}")
	return s
}

// retarget points an API resource at the in-memory API. It returns nil for a resource that is not compared.
func (s *served) retarget(t *testing.T, r resource.Resource) resource.Resource {
	t.Helper()
	at := func(a kubeapi.API) kubeapi.API {
		return kubeapi.API{Kubeconfig: a.Kubeconfig, Servers: []string{s.api.Address}}
	}
	switch r := r.(type) {
	case kubeapi.Object:
		var u unstructured.Unstructured
		if err := u.UnmarshalJSON(r.Object); err != nil {
			t.Fatal(err)
		}
		s.refs = append(s.refs, kube.RefOf(&u))
		r.API = at(r.API)
		return r
	case kubeapi.BootstrapToken:
		s.refs = append(s.refs, kube.Ref{APIVersion: "v1", Kind: "Secret", Namespace: "kube-system",
			Name: "bootstrap-token-abcdef"})
		r.API = at(r.API)
		return r
	case kubenode.Node:
		if r.Name != "cp1" {
			return nil
		}
		s.refs = append(s.refs, kube.Ref{APIVersion: "v1", Kind: "Node", Name: r.Name})
		r.API = at(r.API)
		return r
	case objectset.Recorded, objectset.Pruned, objectset.RemovedAddons, objectset.Leftovers, helm.Removed:
		return nil // these only record and delete
	}

	t.Fatalf("the test does not handle %s", r.ID())
	return nil
}

package helm

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"

	"github.com/kubewright/kubewright/internal/client/kube"
)

// maxRequest is the API server's limit for the body of a request, in bytes.
const maxRequest = 3 << 20

// guard handles helm's requests for the Secrets of a release: helm reads only recorded revisions, and each revision is
// recorded before helm stores it. Checks before and after helm runs would not suffice. A user of the namespace could
// replace a Secret in between, and a killed run would leave a revision that cannot be told from a forged one.
type guard struct {
	client *kube.Client
	// prepare receives a new revision before helm stores it or changes any of its objects. An error stops helm. If
	// prepare is nil, helm cannot create revisions.
	prepare func(context.Context, storedRelease) error

	mu      sync.Mutex
	release *releaseState
	err     error // of the first request that was rejected
}

// wrap returns a handler that answers helm's requests to list revisions itself, and checks each Secret that helm
// creates. It passes the admitted Secrets and all other requests to forward, which leads to the API server.
func (g *guard) wrap(forward http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		forSecrets := strings.HasSuffix(r.URL.Path, "/secrets")
		selector := r.URL.Query().Get("labelSelector")
		switch {
		case forSecrets && r.Method == http.MethodGet && strings.Contains(selector, helmSelector):
			g.try(w, func() error { return g.list(r.Context(), w, selector) })
		case forSecrets && r.Method == http.MethodPost:
			if g.try(w, func() error { return g.admit(r) }) {
				forward.ServeHTTP(w, r)
			}
		default:
			forward.ServeHTTP(w, r)
		}
	})
}

// try runs a function under the lock, and reports whether it succeeded. Otherwise it rejects the request.
func (g *guard) try(w http.ResponseWriter, do func() error) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	err := do()
	if err != nil {
		g.err = cmp.Or(g.err, err)
		http.Error(w, "rejected by Kubewright", http.StatusForbidden)
	}
	return err == nil
}

// rejection returns the reason why a request was rejected, or nil.
func (g *guard) rejection() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.err
}

// list responds with the revisions that match selector, and omits Secrets that are not valid revisions. It fails if a
// revision is not in the ownership record.
func (g *guard) list(ctx context.Context, w http.ResponseWriter, selector string) error {
	list := corev1.SecretList{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "SecretList"}}
	var mismatch error
	err := g.release.visitSecrets(ctx, g.client, selector, func(s *corev1.Secret) {
		switch r, _, valid := g.release.parseRevision(s); {
		case valid && g.release.record.lacks(r):
			mismatch = r.changed()
		case valid:
			list.Items = append(list.Items, *s)
		}
	})
	if err = cmp.Or(err, mismatch); err != nil {
		return err
	}

	w.Header().Set("Content-Type", runtime.ContentTypeJSON)
	_, err = w.Write(asJSON(list))
	return err
}

// admit checks a request with which helm creates a Secret. If the Secret is a new revision of the release, admit passes
// it to g.prepare, and adds it to the ownership record. The request's body can be read again afterwards.
func (g *guard) admit(request *http.Request) error {
	body, err := io.ReadAll(http.MaxBytesReader(nil, request.Body, maxRequest))
	if err != nil {
		return fmt.Errorf("reading a Secret that helm creates: %w", err)
	}
	request.Body = io.NopCloser(bytes.NewReader(body))

	// The body may be Protobuf as well as JSON, so it needs Kubernetes' own decoder.
	var secret corev1.Secret
	scheme := runtime.NewScheme()
	scheme.AddKnownTypes(corev1.SchemeGroupVersion, &secret)
	if runtime.DecodeInto(serializer.NewCodecFactory(scheme).UniversalDeserializer(), body, &secret) != nil {
		return errors.New("helm tried to create an invalid Secret") // the cause may quote its data
	}
	if secret.Labels["owner"] != "helm" { // an ordinary Secret of the chart, not a revision
		return nil
	}

	rev, next, valid := g.release.parseRevision(&secret)
	if !valid || g.prepare == nil { // without prepare, this helm command must not create revisions
		return fmt.Errorf("helm tried to store the unexpected revision %s", kube.OneLine(secret.Name))
	}
	if err := g.prepare(request.Context(), next); err != nil {
		return err
	}
	g.release.record.Latest = rev.number()
	return g.release.addToRecord(request.Context(), g.client, rev)
}

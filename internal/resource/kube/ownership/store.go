// Package ownership stores the records that prove which API objects and Helm releases Kubewright created. Labels prove
// nothing, because any user can copy them. Records are ConfigMaps in kube-system, where only cluster administrators can
// write. They are part of every etcd backup, so a restore keeps them consistent with the UIDs that they hold.
package ownership

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/validate/content"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Store holds the records of one kind of owner. The record NAME is the ConfigMap kubewright-STORE-NAME, which has the
// label kubewright.dev/STORE-record. A write replaces a record, so steps that run concurrently must not share one.
type Store string

// The stores.
const (
	Components Store = "component"
	Manifests  Store = "manifest"
	Releases   Store = "release"
)

const dataKey = "record.json"

// Ref returns the ConfigMap of a record.
func (s Store) Ref(name string) kube.Ref {
	return kube.Ref{APIVersion: "v1", Kind: "ConfigMap", Namespace: metav1.NamespaceSystem, Name: s.prefix() + name}
}

func (s Store) prefix() string { return "kubewright-" + string(s) + "-" }

func (s Store) label() string { return "kubewright.dev/" + string(s) + "-record" }

// labelValue returns a record's name, or its hash if the name is too long for a label.
func labelValue(name string) string {
	if len(name) > content.LabelValueMaxLength {
		return fmt.Sprintf("%.16x", sha256.Sum256([]byte(name)))
	}
	return name
}

// IsReserved reports whether an object has a name that is reserved for records.
func IsReserved(r kube.Ref) bool {
	return slices.ContainsFunc([]Store{Components, Manifests, Releases}, func(s Store) bool {
		return r == s.Ref(strings.TrimPrefix(r.Name, s.prefix()))
	})
}

// Read returns the text of a record, and reports whether the record exists.
func (s Store) Read(ctx context.Context, c *kube.Client, name string) (text string, found bool, err error) {
	m, err := c.ConfigMap(ctx, metav1.NamespaceSystem, s.Ref(name).Name)
	if kube.IsNotFound(err) {
		return "", false, nil
	}
	if err != nil {
		return "", false, kubeapi.MarkTransient(fmt.Errorf("reading %s: %w", s.Ref(name), err))
	}
	return m.Data[dataKey], true, nil
}

// List returns the text of all records by name. Callers with the same memo share one request, and must not modify the
// result.
func (s Store) List(ctx context.Context, memo *resource.Memo, c *kube.Client) (map[string]string, error) {
	type key struct {
		client *kube.Client
		store  Store
	}

	return memo.Memoize(key{c, s}, func() (map[string]string, error) {
		texts := map[string]string{}
		const anyName = ""
		err := c.Visit(ctx, s.Ref(anyName), kube.Query{Labels: s.label()}, func(m *corev1.ConfigMap) {
			// A copy under another name is not a record.
			if name, named := strings.CutPrefix(m.Name, s.prefix()); named && m.Labels[s.label()] == labelValue(name) {
				texts[name] = m.Data[dataKey]
			}
		})
		if err != nil {
			return nil, kubeapi.MarkTransient(fmt.Errorf("listing the records of %ss: %w", s, err))
		}
		return texts, nil
	})
}

// Write creates or replaces a record. The record must encode as a JSON object with the field "version".
func (s Store) Write(ctx context.Context, c *kube.Client, name string, record any) error {
	return s.write(ctx, c, name, record, false)
}

// Refusal returns the reason why admission control would reject a Write, or nil. Write itself reports other errors.
func (s Store) Refusal(ctx context.Context, c *kube.Client, name string, record any) *kube.Refusal {
	return kube.RefusalOf(s.write(ctx, c, name, record, true))
}

// write stores a record as JSON in its ConfigMap, with server-side apply.
func (s Store) write(ctx context.Context, c *kube.Client, name string, record any, dryRun bool) error {
	ref := s.Ref(name)
	text, err := json.Marshal(record)
	if err != nil {
		return fmt.Errorf("encoding %s: %w", ref, err)
	}

	_, err = c.Apply(ctx, &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": ref.APIVersion, "kind": ref.Kind,
		"metadata": map[string]any{"namespace": ref.Namespace, "name": ref.Name, "labels": map[string]any{
			s.label(): labelValue(name), kubeapi.ManagedByLabel: kubeapi.ManagedBy,
		}},
		"data": map[string]any{dataKey: string(text)},
	}}, dryRun)
	if err != nil {
		return kubeapi.MarkTransient(fmt.Errorf("writing %s: %w", ref, err))
	}
	return nil
}

// Delete deletes a record. A missing record is not an error.
func (s Store) Delete(ctx context.Context, c *kube.Client, name string) error {
	if err := c.Delete(ctx, s.Ref(name)); err != nil {
		return kubeapi.MarkTransient(fmt.Errorf("deleting %s: %w", s.Ref(name), err))
	}
	return nil
}

// Decode parses the text of a record. It refuses format versions above maxVersion.
func (s Store) Decode(name, text string, maxVersion int, into any) error {
	var head struct {
		Version int `json:"version"`
	}
	switch err := json.Unmarshal([]byte(text), &head); {
	case head.Version > maxVersion:
		return fmt.Errorf("%s has format version %d, which this version of Kubewright cannot read; update Kubewright",
			s.Ref(name), head.Version)
	case err != nil || head.Version < 1 || json.Unmarshal([]byte(text), into) != nil:
		return s.Corrupt(name)
	}
	return nil
}

// ErrCorrupt is wrapped by the errors of Corrupt.
var ErrCorrupt = errors.New("corrupt")

// Corrupt returns the error for a record with invalid content.
func (s Store) Corrupt(name string) error {
	return fmt.Errorf("the record of %s %s is %w. Delete it, which deletes no objects: "+
		"kubectl --namespace kube-system delete configmap %s", s, name, ErrCorrupt, s.Ref(name).Name)
}

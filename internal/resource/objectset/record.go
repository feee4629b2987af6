package objectset

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// The record of an entry is the ConfigMap recordPrefix+NAME in kube-system. It has the label recordLabel, and holds a
// storedRecord under recordKey.
const (
	recordPrefix  = "kubewright-manifest-"
	recordLabel   = "kubewright.dev/manifest-record"
	recordKey     = "record.json"
	recordVersion = 1
	// maxRecord is the size limit of a record in bytes. A ConfigMap holds 1 MiB, and the rest is left for Error.
	maxRecord = 1_000_000
	// maxError is the number of characters in Error.
	maxError = 2000
)

// record describes what was applied for an entry.
type record struct {
	// Entry is the entry's name. It is empty if the cluster has no record.
	Entry string `json:"-"`
	// Applied is false from the start of an apply until it has succeeded. Error is the reason if the apply failed.
	Applied bool   `json:"applied"`
	Error   string `json:"error,omitempty"`
	// CreateOnce marks an entry that is handed over once it is applied. Its record lists no objects.
	CreateOnce bool `json:"createOnce,omitempty"`
	// FinishedJobs holds the digests of the Jobs with a TTL that have completed.
	FinishedJobs []string `json:"finishedJobs,omitempty"`
	// Objects lists each object that the entry may have created, as in Object.Ref.
	Objects []kube.Ref `json:"-"`
}

// storedRecord is the stored format of a record.
type storedRecord struct {
	Version int `json:"version"`
	record
	// Rows holds the apiVersion, kind, namespace and name of each object.
	Rows [][4]string `json:"objects,omitempty"`
}

func recordRef(entry string) kube.Ref {
	return kube.Ref{APIVersion: "v1", Kind: "ConfigMap", Namespace: metav1.NamespaceSystem, Name: recordPrefix + entry}
}

func (r record) encode() string {
	stored := storedRecord{Version: recordVersion, record: r}
	for _, o := range r.Objects {
		stored.Rows = append(stored.Rows, [4]string{o.APIVersion, o.Kind, o.Namespace, o.Name})
	}
	text, _ := json.Marshal(stored) // it holds only strings, numbers and booleans
	return string(text)
}

func decodeRecord(entry, text string) (record, error) {
	var stored storedRecord
	err := json.Unmarshal([]byte(text), &stored)
	if stored.Version > recordVersion {
		return record{}, fmt.Errorf("%s has format version %d, which this version of Kubewright cannot read; update "+
			"Kubewright", recordRef(entry), stored.Version)
	}
	r := stored.record
	r.Entry = entry
	for _, row := range stored.Rows {
		r.Objects = append(r.Objects, kube.Ref{APIVersion: row[0], Kind: row[1], Namespace: row[2], Name: row[3]})
	}
	invalid := func(o kube.Ref) bool { return !addressable(o) }
	if err != nil || stored.Version < 1 || slices.ContainsFunc(r.Objects, invalid) {
		return record{}, fmt.Errorf("the record of manifest %s is corrupt. Delete it, which deletes no objects: "+
			"kubectl --namespace kube-system delete configmap %s", entry, recordRef(entry).Name)
	}
	return r, nil
}

// readRecord returns an entry's record, or the zero record if there is none.
func readRecord(ctx context.Context, c *kube.Client, entry string) (record, error) {
	m, err := c.ConfigMap(ctx, metav1.NamespaceSystem, recordRef(entry).Name)
	if kube.IsNotFound(err) {
		return record{}, nil
	}
	if err != nil {
		return record{}, kubeapi.MarkTransient(fmt.Errorf("reading %s: %w", recordRef(entry), err))
	}
	return decodeRecord(entry, m.Data[recordKey])
}

// readOtherRecords returns the records of all entries except the given ones, with one request.
func readOtherRecords(ctx context.Context, c *kube.Client, except []string) ([]record, error) {
	var maps []*corev1.ConfigMap
	all := kube.Ref{APIVersion: "v1", Kind: "ConfigMap", Namespace: metav1.NamespaceSystem}
	err := kube.Visit(ctx, c, all, kube.Query{Labels: recordLabel},
		func(m *corev1.ConfigMap) { maps = append(maps, m) })
	if err != nil {
		return nil, kubeapi.MarkTransient(fmt.Errorf("listing the records of manifests: %w", err))
	}
	var records []record
	for _, m := range maps {
		entry, named := strings.CutPrefix(m.Name, recordPrefix)
		// A copy under another name is not a record.
		if !named || m.Labels[recordLabel] != entry || slices.Contains(except, entry) {
			continue
		}
		r, err := decodeRecord(entry, m.Data[recordKey])
		if err != nil {
			return nil, err
		}
		records = append(records, r)
	}
	return records, nil
}

func (r record) write(ctx context.Context, c *kube.Client) error {
	ref := recordRef(r.Entry)
	_, err := c.Apply(ctx, &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": ref.APIVersion, "kind": ref.Kind,
		"metadata": map[string]any{"namespace": ref.Namespace, "name": ref.Name, "labels": map[string]any{
			recordLabel: r.Entry, kubeapi.ManagedByLabel: kubeapi.ManagedBy,
		}},
		"data": map[string]any{recordKey: r.encode()},
	}}, false)
	if err != nil {
		return kubeapi.MarkTransient(fmt.Errorf("writing %s: %w", ref, err))
	}
	return nil
}

// union returns the recorded objects followed by the listed ones that are new. A listed apiVersion replaces the
// recorded one.
func union(recorded, listed []kube.Ref) []kube.Ref {
	var all []kube.Ref
	index := map[identity]int{}
	for _, r := range slices.Concat(recorded, listed) {
		if i, known := index[identityOf(r)]; known {
			all[i] = r
			continue
		}
		index[identityOf(r)] = len(all)
		all = append(all, r)
	}
	return all
}

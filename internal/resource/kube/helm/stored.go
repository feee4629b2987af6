package helm

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/base/chartfiles"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// storedRelease holds the fields of a revision's content that Kubewright reads. It contains secrets.
type storedRelease struct {
	Entry
	Number int `json:"version"`
	Info   struct {
		Description   string      `json:"description"`
		FirstDeployed metav1.Time `json:"first_deployed"`
	} `json:"info"`
	Chart struct {
		Metadata metadata       `json:"metadata"`
		Defaults map[string]any `json:"values"`
	} `json:"chart"`
	Values   map[string]any `json:"config"`
	Manifest string         `json:"manifest"`
	Hooks    []struct {
		Name           string   `json:"name"`
		Kind           string   `json:"kind"`
		Events         []string `json:"events"`
		Weight         int      `json:"weight"`
		DeletePolicies []string `json:"delete_policies"`
		Path           string   `json:"path"`
		Manifest       string   `json:"manifest"`
		LastRun        struct {
			Phase string `json:"phase"`
		} `json:"last_run"`
	} `json:"hooks"`
	// otherValues holds the values of the other revisions that live objects may contain. Only readBase sets it.
	otherValues []map[string]any
}

// redactor returns a redactor for the revision's values.
func (s storedRelease) redactor() redactor { return newRedactor(s.Chart.Defaults, s.Values) }

// digest identifies the fields that determine what Helm creates and deletes. It omits those that Helm updates, such as
// the status. Records depend on it, so it must never change.
func (s storedRelease) digest() string {
	var hooks []string
	for _, h := range s.Hooks {
		if len(h.DeletePolicies) == 0 { // Helm stores this default when it runs the hook
			h.DeletePolicies = []string{"before-hook-creation"}
		}
		hooks = append(hooks, string(asJSON([]any{h.Name, h.Kind, h.Events, h.Weight, h.DeletePolicies, h.Manifest})))
	}
	slices.Sort(hooks) // "helm test --filter" reorders them
	return resource.DigestOf(asJSON([]any{s.Namespace, s.Name, s.Number, s.Manifest, hooks}))
}

// readStored reads the content of a revision. It fails if the content has changed since the revision was listed.
func readStored(ctx context.Context, c *kube.Client, r revision) (stored storedRelease, err error) {
	err = readContent(ctx, c, r, &stored)
	if err == nil && stored.digest() != r.digest {
		return storedRelease{}, r.changed()
	}
	return stored, err
}

// readBase reads the content of the revision that an upgrade would replace. The result is empty if there is none.
//
// It adds the values of the last successful revision and of all later ones as otherValues. A failed revision may have
// changed some objects, so live objects may contain those values too, and they must be hidden in plans.
func readBase(ctx context.Context, c *kube.Client, h history) (stored storedRelease, err error) {
	base, found := h.upgradeBase()
	if found {
		if stored, err = readStored(ctx, c, base); err != nil {
			return storedRelease{}, err
		}
	}

	success, _ := h.lastSuccess()
	for _, r := range h {
		if r.number() < success.number() || r.Name == base.Name {
			continue
		}
		other, err := readStored(ctx, c, r)
		if err != nil {
			return storedRelease{}, err
		}
		stored.otherValues = append(stored.otherValues, other.Values)
	}
	return stored, nil
}

func readContent(ctx context.Context, c *kube.Client, r revision, into any) error {
	s, err := c.Secret(ctx, r.Namespace, r.Name)
	if err != nil {
		return kubeapi.MarkTransient(fmt.Errorf("reading %s: %w", r.ref(), err))
	}
	if err := decodeContent(s.Data["release"], into); err != nil {
		return fmt.Errorf("%s is not a valid Helm release: %w", r.ref(), err)
	}
	return nil
}

// decodeContent decodes Helm's storage format, which is gzipped JSON in Base64.
func decodeContent(stored []byte, into any) error {
	z, err := gzip.NewReader(base64.NewDecoder(base64.StdEncoding, bytes.NewReader(stored)))
	if err != nil {
		return err
	}
	return json.NewDecoder(io.LimitReader(z, chartfiles.MaxUnpacked)).Decode(into)
}

func encodeContent(content any) ([]byte, error) {
	var b bytes.Buffer
	z, _ := gzip.NewWriterLevel(&b, gzip.BestCompression) // the level is valid
	if err := json.NewEncoder(z).Encode(content); err != nil {
		return nil, err
	}
	err := z.Close()
	return base64.StdEncoding.AppendEncode(nil, b.Bytes()), err
}

// edit describes a change to a stored revision. Zero fields are left unchanged.
type edit struct {
	labels map[string]string
	// failure marks the revision as failed, for this reason.
	failure  string
	manifest *string
}

// editRevision patches the Secret in which Helm stores a revision. The edit can set labels, mark the revision as
// failed, and replace its manifest. A changed manifest is also added to the ownership record. editRevision fails if the
// Secret has changed since it was listed.
func (s *releaseState) editRevision(ctx context.Context, c *kube.Client, r revision, change edit) error {
	var content, info map[string]json.RawMessage // raw, so that all other fields are preserved exactly
	if err := readContent(ctx, c, r, &content); err != nil {
		return err
	}
	if json.Unmarshal(content["info"], &info) != nil || info == nil {
		return fmt.Errorf("%s is not a valid Helm release: it has no status", r.ref())
	}

	labels := with(nil, change.labels) // a copy that is never nil
	if change.failure != "" {
		labels["status"] = string(failed)
		info["status"] = asJSON(failed)
		info["description"] = asJSON(change.failure)
		content["info"] = asJSON(info)
	}

	if change.manifest != nil {
		edited, err := readStored(ctx, c, r)
		if err != nil {
			return err
		}
		// Record the new digest before the Secret changes, so that the revision is never unrecorded.
		if edited.Manifest != *change.manifest {
			edited.Manifest = *change.manifest
			if err := s.addToRecord(ctx, c, revision{ObjectMeta: r.ObjectMeta, digest: edited.digest()}); err != nil {
				return err
			}
		}
		content["manifest"] = asJSON(*change.manifest)
	}

	encoded, err := encodeContent(content)
	if err == nil {
		_, err = c.Patch(ctx, r.ref(), types.MergePatchType, asJSON(map[string]any{
			"metadata": map[string]any{"resourceVersion": r.ResourceVersion, "labels": labels},
			"data":     map[string][]byte{"release": encoded}}))
	}
	if err != nil {
		return kubeapi.MarkTransient(fmt.Errorf("updating %s: %w", r.ref(), err))
	}
	return nil
}

// asJSON encodes strings, maps and decoded JSON, which cannot fail.
func asJSON(v any) json.RawMessage {
	b, _ := json.Marshal(v)
	return b
}

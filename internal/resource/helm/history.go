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
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// The labels of a release, which Helm keeps on the Secret of each revision and copies to the next revision.
const (
	// ChartLabel marks a release or a CRD as Kubewright's. Its value is the name of the entry in the cluster file.
	ChartLabel = "kubewright.dev/chart"
	// digestLabel identifies the chart and the values.
	digestLabel = "kubewright.dev/digest"
	// revisionLabel is the number of the last revision that Kubewright created. A later revision has only inherited
	// the labels.
	revisionLabel = "kubewright.dev/revision"
	// hostLabel identifies the host that ran helm last. deadlineLabel is the Unix time at which that helm is killed.
	hostLabel, deadlineLabel = "kubewright.dev/host", "kubewright.dev/deadline"
)

// status is the status of a revision. Those that start with "pending-" have no constants.
type status string

const (
	deployed     status = "deployed"
	superseded   status = "superseded"
	failed       status = "failed"
	uninstalling status = "uninstalling"
	uninstalled  status = "uninstalled"
)

// unfinished reports whether a helm is working on the revision, or was killed while it did.
func (s status) unfinished() bool {
	return s == uninstalling || strings.HasPrefix(string(s), "pending-")
}

// revision is the metadata of the Secret in which Helm stores one revision of a release.
type revision struct{ metav1.ObjectMeta }

func (r revision) release() string { return r.Labels["name"] }

func (r revision) status() status { return status(r.Labels["status"]) }

func (r revision) number() int {
	n, _ := strconv.Atoi(r.Labels["version"]) // Helm always sets a number
	return n
}

// managed reports whether the release belongs to Kubewright.
func (r revision) managed() bool { return r.Labels[ChartLabel] != "" }

// manual reports whether a user's own helm created the revision.
func (r revision) manual() bool { return r.Labels[revisionLabel] != r.Labels["version"] }

func (r revision) deadline() time.Time { return r.timeLabel(deadlineLabel) }

// modified returns the time at which Helm last changed the revision's status.
func (r revision) modified() time.Time { return r.timeLabel("modifiedAt") }

func (r revision) timeLabel(name string) time.Time {
	seconds, _ := strconv.ParseInt(r.Labels[name], 10, 64) // without the label, the time is long past
	return time.Unix(seconds, 0)
}

func (r revision) ref() kube.Ref {
	return kube.Ref{APIVersion: "v1", Kind: "Secret", Namespace: r.Namespace, Name: r.Name}
}

// history lists the revisions of a release, oldest first.
type history []revision

// latest returns the newest revision, or the zero revision if the release does not exist.
func (h history) latest() revision {
	if len(h) == 0 {
		return revision{}
	}
	return h[len(h)-1]
}

// lastSuccess returns the newest revision that was deployed successfully, unless the release was uninstalled since.
func (h history) lastSuccess() (r revision, found bool) {
	for _, r := range slices.Backward(h) {
		switch r.status() {
		case deployed, superseded:
			return r, true
		case uninstalled:
			return revision{}, false
		}
	}
	return revision{}, false
}

// upgradeBase returns the revision whose manifest an upgrade replaces. Helm uses the deployed revision, or the newest
// one if an interrupted operation has left none deployed. It reports false if the release needs an installation.
func (h history) upgradeBase() (r revision, found bool) {
	if r, found = h.lastSuccess(); found && r.status() != deployed {
		r = h.latest()
	}
	return r, found
}

// readHistory lists the revisions of a release without their content.
func readHistory(ctx context.Context, c *kube.Client, namespace, name string) (history, error) {
	return listRevisions(ctx, c, namespace, "name="+name)
}

// managedReleases returns the newest labeled revision of each of Kubewright's releases in all namespaces. It makes one
// request for up to 500 revisions.
func managedReleases(ctx context.Context, c *kube.Client) ([]revision, error) {
	all, err := listRevisions(ctx, c, "", ChartLabel)
	slices.Reverse(all)
	key := func(r revision) string { return r.release() + " " + r.Namespace }
	slices.SortStableFunc(all, func(a, b revision) int { return strings.Compare(key(a), key(b)) })
	return slices.CompactFunc(all, func(a, b revision) bool { return key(a) == key(b) }), err
}

func listRevisions(ctx context.Context, c *kube.Client, namespace, selector string) ([]revision, error) {
	secrets, err := c.ListMetadata(ctx, kube.Ref{APIVersion: "v1", Kind: "Secret", Namespace: namespace},
		kube.Query{Labels: "owner=helm," + selector})
	if err != nil {
		return nil, kubeapi.MarkTransient(fmt.Errorf("listing Helm releases: %w", err))
	}
	var all []revision
	for _, s := range secrets {
		all = append(all, revision{s})
	}
	slices.SortStableFunc(all, func(a, b revision) int { return a.number() - b.number() })
	return all, nil
}

// record holds the fields of a revision's content that Kubewright reads. It contains secrets.
type record struct {
	Info struct {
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
		Path     string `json:"path"`
		Manifest string `json:"manifest"`
		LastRun  struct {
			Phase string `json:"phase"`
		} `json:"last_run"`
	} `json:"hooks"`
	// otherValues holds the values of the other revisions that live objects may contain. Only readBase sets it.
	otherValues []map[string]any
}

// redactor returns a redactor for the record's values.
func (r record) redactor() redactor { return newRedactor(r.Chart.Defaults, r.Values) }

// readRecord reads the content of a revision.
func readRecord(ctx context.Context, c *kube.Client, r revision) (rec record, err error) {
	err = readContent(ctx, c, r, &rec)
	return rec, err
}

// readBase reads the content of the upgrade base, which is empty if there is none. It adds the values of the other
// revisions since the last success, because a failed revision may have changed some objects.
func readBase(ctx context.Context, c *kube.Client, h history) (rec record, err error) {
	base, found := h.upgradeBase()
	if found {
		if rec, err = readRecord(ctx, c, base); err != nil {
			return record{}, err
		}
	}
	success, _ := h.lastSuccess()
	for _, r := range h {
		if r.number() < success.number() || r.Name == base.Name {
			continue
		}
		other, err := readRecord(ctx, c, r)
		if err != nil {
			return record{}, err
		}
		rec.otherValues = append(rec.otherValues, other.Values)
	}
	return rec, nil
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
	return json.NewDecoder(io.LimitReader(z, maxUnpacked)).Decode(into)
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

// editRevision changes a stored revision. It fails if the revision has changed since it was listed.
func editRevision(ctx context.Context, c *kube.Client, r revision, e edit) error {
	var content, info map[string]json.RawMessage // raw, so that all other fields are preserved exactly
	if err := readContent(ctx, c, r, &content); err != nil {
		return err
	}
	if json.Unmarshal(content["info"], &info) != nil || info == nil {
		return fmt.Errorf("%s is not a valid Helm release: it has no status", r.ref())
	}
	labels := with(nil, e.labels)
	if e.failure != "" {
		labels["status"], info["status"], info["description"] = string(failed), asJSON(failed), asJSON(e.failure)
		content["info"] = asJSON(info)
	}
	if e.manifest != nil {
		content["manifest"] = asJSON(*e.manifest)
	}
	stored, err := encodeContent(content)
	if err == nil {
		_, err = c.Patch(ctx, r.ref(), types.MergePatchType, asJSON(map[string]any{
			"metadata": map[string]any{"resourceVersion": r.ResourceVersion, "labels": labels},
			"data":     map[string][]byte{"release": stored}}))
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

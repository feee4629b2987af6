package helm

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// The labels of a release, which Helm keeps on the Secret of each revision and copies to the next revision.
const (
	// ChartLabel marks a release or a CRD as Kubewright's. Its value is the name of the entry in the cluster file. Only
	// the record proves ownership.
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
type revision struct {
	metav1.ObjectMeta
	// digest identifies the content; see storedRelease.digest.
	digest string
}

func (r revision) status() status { return status(r.Labels["status"]) }

func (r revision) number() int {
	n, _ := strconv.Atoi(r.Labels["version"]) // Helm always sets a number
	return n
}

// managed reports whether the revision has Kubewright's label. Removing it hands the release over to the user.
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
	r, found = h.lastSuccess()
	if found && r.status() != deployed {
		r = h.latest()
	}
	return r, found
}

const (
	// helmSelector selects the Secrets in which Helm stores releases.
	helmSelector = "owner=helm"
	// maxRevisions limits the Secrets of one release. They are read in small pages, because each can hold 1 MiB.
	maxRevisions, revisionsPerPage = 1000, 20
)

// readHistory returns the revisions of a release, and the names of the other Secrets that have its labels.
func readHistory(ctx context.Context, c *kube.Client, e Entry) (h history, ignored []string, err error) {
	err = e.visitSecrets(ctx, c, helmSelector+",name="+e.Name, func(s *corev1.Secret) {
		if r, _, valid := e.parseRevision(s); valid {
			h = append(h, r)
		} else {
			ignored = append(ignored, s.Name)
		}
	})
	slices.SortFunc(h, func(a, b revision) int { return cmp.Compare(a.number(), b.number()) })
	return h, ignored, err
}

func (e Entry) visitSecrets(ctx context.Context, c *kube.Client, selector string, do func(*corev1.Secret)) error {
	err := c.Visit(ctx, kube.Ref{APIVersion: "v1", Kind: "Secret", Namespace: e.Namespace},
		kube.Query{Labels: selector, Limit: maxRevisions, PageSize: revisionsPerPage}, do)
	if err != nil {
		return kubeapi.MarkTransient(fmt.Errorf("listing the Secrets of Helm release %s: %w", e.path(), err))
	}
	return nil
}

// parseRevision decodes a Secret. It reports false if the Secret is unreadable, or a copy from another namespace or
// under another name. Helm would follow such a copy to the objects of the original.
func (e Entry) parseRevision(s *corev1.Secret) (r revision, stored storedRelease, valid bool) {
	if decodeContent(s.Data["release"], &stored) != nil || stored.Entry != e ||
		s.Name != fmt.Sprintf("sh.helm.release.v1.%s.v%d", e.Name, stored.Number) ||
		s.Labels["version"] != strconv.Itoa(stored.Number) {
		return revision{}, storedRelease{}, false
	}
	return revision{ObjectMeta: s.ObjectMeta, digest: stored.digest()}, stored, true
}

// changed returns the error for a revision that was created or edited after the release was compared with its record.
func (r revision) changed() error {
	return fmt.Errorf(`another program has just written %s. Run "kubewright plan" to review the release`, r.ref())
}

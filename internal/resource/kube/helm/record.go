package helm

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/ownership"
)

const recordVersion = 1

// record proves which revisions of a release Kubewright created. The Secrets themselves prove nothing, because the
// users of their namespace can create and edit them.
type record struct {
	Version int `json:"version"`
	// Revisions holds the fingerprint of each revision.
	Revisions []string `json:"revisions"`
	// Latest is the number of the last revision that Kubewright created. No other revision is used for a repair.
	Latest int `json:"latest,omitempty"`
}

// fingerprint identifies the UID and the content of a revision. The UID is not stored separately, so that a reader of
// the record cannot verify guesses of a password in the content.
func (r revision) fingerprint() string { return labelDigest([]byte(string(r.UID) + " " + r.digest)) }

func (h history) fingerprints() []string {
	return lists.Map(h, revision.fingerprint)
}

// lacks reports whether a revision is not in the record. A new revision is recorded before its Secret has a UID, and
// again when helm has ended.
func (rec record) lacks(r revision) bool {
	return !slices.Contains(rec.Revisions, r.fingerprint()) &&
		!slices.Contains(rec.Revisions, revision{digest: r.digest}.fingerprint())
}

// recordName is unambiguous, because the name of a namespace has no dots.
func (e Entry) recordName() string { return e.Namespace + "." + e.Name }

// path returns the namespace and the name: "default/web".
func (e Entry) path() string { return e.Namespace + "/" + e.Name }

// proof is the reason why the revisions of a release count as Kubewright's.
type proof int

const (
	unproven proof = iota
	// recorded means that the record has all revisions, of which there may be none.
	recorded
	// inherited means that the release predates records, and that the stored cluster file declares it.
	inherited
	// adopted means that an administrator has approved exactly these revisions.
	adopted
)

// releaseState is a release as found in the cluster, with its record.
type releaseState struct {
	Entry
	history history
	// ignored names the Secrets that have the release's labels, but are not valid revisions of it.
	ignored []string
	// record includes inherited and adopted revisions, even before they are saved.
	record record
	proof  proof
}

// knownReleases returns the releases that have a record or may inherit one. Other releases are never read.
func (r Runner) knownReleases(ctx context.Context, env *resource.Env, c *kube.Client) ([]Entry, error) {
	records, err := ownership.Releases.List(ctx, env.Memo, c)
	entries := slices.Clone(r.Inherited)
	for _, key := range slices.Sorted(maps.Keys(records)) {
		namespace, name, valid := strings.Cut(key, ".")
		if e := (Entry{Name: name, Namespace: namespace}); valid && !slices.Contains(entries, e) {
			entries = append(entries, e)
		}
	}
	return entries, err
}

// readState reads the revisions of a release and its ownership record. It sets s.proof to the reason why the revisions
// count as Kubewright's: they are recorded, inherited or adopted. If none of these applies, s.proof is unproven.
func (r Runner) readState(ctx context.Context, c *kube.Client, e Entry) (s *releaseState, err error) {
	s = &releaseState{Entry: e}
	// A revision is recorded before it is created, so the record must be read last.
	if s.history, s.ignored, err = readHistory(ctx, c, e); err != nil {
		return nil, err
	}

	text, found, err := ownership.Releases.Read(ctx, c, e.recordName())
	if found {
		err = ownership.Releases.Decode(e.recordName(), text, recordVersion, &s.record)
	}
	switch latest := s.history.latest(); {
	case err != nil:
		return nil, err
	case !slices.ContainsFunc(s.history, s.record.lacks): // the record has every revision
		s.proof = recorded
	case !found && latest.managed() && slices.Contains(r.Inherited, e):
		// The release predates records, and the stored cluster file declares it.
		s.proof = inherited
		s.record = record{Revisions: s.history.fingerprints(), Latest: latest.number()}
	default:
		// An administrator adopts unrecorded revisions by creating a ConfigMap.
		if _, err := c.Get(ctx, s.approval()); err == nil {
			s.proof = adopted
			s.record = record{Revisions: s.history.fingerprints()}
		} else if !kube.IsNotFound(err) {
			return nil, kubeapi.MarkTransient(fmt.Errorf("reading %s: %w", s.approval(), err))
		}
	}
	return s, nil
}

// approval returns the ConfigMap with which an administrator adopts the revisions. Its name changes with each of them,
// so it does not cover what is written after the review.
func (s *releaseState) approval() kube.Ref {
	return kube.Ref{APIVersion: "v1", Kind: "ConfigMap", Namespace: metav1.NamespaceSystem,
		Name: "kubewright-adopt-" + labelDigest(asJSON(s.history.fingerprints()))}
}

// save replaces the record with the existing revisions. It does nothing without a proof.
func (s *releaseState) save(ctx context.Context, c *kube.Client) error {
	if s.proof == unproven || (s.proof == recorded && slices.Equal(s.record.Revisions, s.history.fingerprints())) {
		return nil
	}
	s.record.Revisions = nil
	if err := s.addToRecord(ctx, c, s.history...); err != nil || s.proof != adopted {
		return err
	}
	if err := c.Delete(ctx, s.approval()); err != nil {
		return kubeapi.MarkTransient(fmt.Errorf("deleting %s: %w", s.approval(), err))
	}
	return nil
}

// addToRecord writes the record with more revisions.
func (s *releaseState) addToRecord(ctx context.Context, c *kube.Client, more ...revision) error {
	s.record.Version = recordVersion
	s.record.Revisions = append(s.record.Revisions, history(more).fingerprints()...)
	return ownership.Releases.Write(ctx, c, s.recordName(), s.record)
}

// forget deletes the record of a release. It leaves an empty one if new Secrets could otherwise count as inherited.
func (r Runner) forget(ctx context.Context, c *kube.Client, e Entry) error {
	if slices.Contains(r.Inherited, e) {
		return ownership.Releases.Write(ctx, c, e.recordName(), record{Version: recordVersion})
	}
	return ownership.Releases.Delete(ctx, c, e.recordName())
}

package objectset

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Pruner deletes the recorded objects that the cluster file no longer declares, and updates their records. The
// resources that embed it differ only in the records that they observe.
type Pruner struct {
	kubeapi.API `json:"api"`
	// Wait limits the wait for finalizers and webhooks. The default is one minute.
	Wait time.Duration `json:"wait,omitempty"`
	// Planned, if not nil, names the only objects that may be deleted. Others stay in their records for the next plan.
	Planned map[string]bool `json:"planned,omitzero"`
}

// deletionsIn returns the value of Pruner.Planned for the changes of a plan.
func deletionsIn(planned []resource.Change) map[string]bool {
	names := map[string]bool{}
	for _, c := range planned {
		if c.Action == resource.Delete {
			names[c.What] = true
		}
	}
	return names
}

// work holds the details of a Pruner's observation. Apply does this and nothing else.
type work struct {
	Changes []resource.Change `json:"changes,omitempty"`
	Delete  []leftover        `json:"delete,omitempty"`
	Release []leftover        `json:"release,omitempty"`
	Write   []ownedRecord     `json:"write,omitempty"`
}

// leftover is an object that its owner no longer declares, with its live apiVersion, namespace and UID.
type leftover struct {
	Owner  owner  `json:"owner"`
	Member member `json:"member"`
}

type ownedRecord struct {
	Owner  owner  `json:"owner"`
	Record record `json:"record"`
}

func refsOfLeftovers(objects []leftover) []kube.Ref {
	return lists.Map(objects, func(o leftover) kube.Ref { return o.Member.Ref })
}

// observe decides the fate of each recorded object, and finds the volume claims that the deletions affect.
func (p Pruner) observe(ctx context.Context, c *kube.Client, sets []set) (resource.Observed, error) {
	var planned work
	var warnings []string
	for _, s := range sets {
		members := s.current.Members
		decisions := make([]decision, len(members))
		err := concurrently(len(members), func(i int) (err error) {
			if decisions[i], err = s.decide(ctx, c, members[i]); err != nil {
				return s.owner.readError(members[i].Ref, err)
			}
			// A deletion that the plan did not show is left for the next plan.
			if d := &decisions[i]; d.fate == deleted && p.Planned != nil && !p.Planned[describe(kube.RefOf(d.live))] {
				d.fate = retained
			}
			return nil
		})
		if err != nil {
			return resource.Observed{}, err
		}

		// If only the record changes, and admission control would reject it, the write is dropped with a warning.
		withoutSet := planned
		if onlyRecord := planned.add(s, decisions); onlyRecord {
			newRecord := planned.Write[len(planned.Write)-1].Record
			if refusal := s.owner.refusal(ctx, p.API, c, newRecord); refusal != nil {
				planned = withoutSet
				warnings = append(warnings, fmt.Sprintf("the record of %s is not updated, because it is rejected by %s",
					s.owner, refusal.By()))
			}
		}
		setHasDeletions := len(planned.Delete) > len(withoutSet.Delete)
		if setHasDeletions && s.warning != "" {
			warnings = append(warnings, s.warning)
		}
	}

	claims, err := findClaims(ctx, c, refsOfLeftovers(planned.Delete))
	if err != nil {
		return resource.Observed{}, err
	}
	return resource.Observed{State: resource.Present, Remedy: claims.remedy(),
		Warning: strings.Join(append(warnings, claims.warnings()...), ". ")}.WithDetails(planned), nil
}

// readError bounds the text of a failed request. A manifest's object may belong to a broken API, so only a lost
// connection is worth the engine's retries for it.
func (o owner) readError(r kube.Ref, err error) error {
	err = fmt.Errorf("reading %s of %s: %w", describe(r), o, err)
	if isDisconnected(err) || o.isComponent() {
		return kubeapi.MarkTransient(err)
	}
	return errors.New(kube.OneLine(err.Error()))
}

// add adds the deletions, the releases and the record write that a set needs, given the decision for each of its
// current members. It reports whether the record changes although no object does.
func (w *work) add(s set, decisions []decision) (onlyRecord bool) {
	final := s.current
	changesBefore := len(w.Changes)
	final.Members = nil
	for i, d := range decisions {
		if d.fate == retained {
			final.Members = append(final.Members, s.current.Members[i])
		}
		if d.fate == retained || d.fate == forgotten {
			continue
		}

		object := leftover{Owner: s.owner, Member: member{Ref: kube.RefOf(d.live), UID: d.live.GetUID()}}
		change := resource.Change{What: describe(object.Member.Ref), Old: "managed", New: "left behind", Why: d.why}
		switch d.fate {
		case deleted:
			w.Delete = append(w.Delete, object)
			change = s.deletion(object.Member.Ref)
		case released:
			w.Release = append(w.Release, object)
		case replaced: // the object is only named in the plan
		}
		w.Changes = append(w.Changes, change)
	}

	change := s.owner.recordChange()
	if s.removed && len(final.Members) == 0 {
		final = record{} // writing the zero record deletes it
		change.Old = "present"
		change.New = "absent"
	}
	recordUnchanged := final.exists() == s.stored.exists() && slices.Equal(final.Members, s.stored.Members)
	if recordUnchanged {
		return false
	}

	w.Write = append(w.Write, ownedRecord{Owner: s.owner, Record: final})
	onlyRecord = len(w.Changes) == changesBefore
	if onlyRecord {
		w.Changes = append(w.Changes, change)
	}
	return onlyRecord
}

// deletion describes the deletion of one of the set's objects.
func (s set) deletion(r kube.Ref) resource.Change {
	c := resource.Change{What: describe(r), Old: "present", New: "deleted", Why: s.why, Disturbs: true,
		Action: resource.Delete}
	subject := resource.Subject{Kind: resource.SubjectManifest, Name: s.owner.Name}
	if s.owner.isComponent() {
		c.New = "absent"
		c.Disturbs = false
		subject.Kind = resource.SubjectAddon
	}
	if s.removed {
		c.Removes = []resource.Subject{subject}
	}
	return c
}

// Diff lists each object that is deleted or left behind, and each record that changes for another reason.
func (Pruner) Diff(o resource.Observed) []resource.Change { return resource.DetailsOf[work](o).Changes }

// Apply does the observed work. It writes the records last, so that the next run resumes an interrupted one.
func (p Pruner) Apply(ctx context.Context, env *resource.Env, before resource.Observed) error {
	c, err := p.Open(ctx, env)
	if err != nil {
		return err
	}
	if before.State == resource.Absent { // the API server was not ready during Observe
		return errNotObserved()
	}

	w := resource.DetailsOf[work](before)
	isManifestCRD := func(o leftover) bool { return kindName(o.Member.Ref) == crdKind && !o.Owner.isComponent() }
	releaseWhere := func(selects func(leftover) bool) error {
		return concurrently(len(w.Release), func(i int) error {
			if o := w.Release[i]; selects(o) {
				return release(ctx, c, o)
			}
			return nil
		})
	}

	// Releasing a CustomResourceDefinition is slow, because the API server processes its whole schema to remove a
	// label. No deletion depends on the label of a manifest's definition, so those are released during the deletions.
	var definitions errgroup.Group
	definitions.Go(func() error { return releaseWhere(isManifestCRD) })
	err = p.deleteAll(ctx, env, c, w.Delete)
	if err == nil {
		err = releaseWhere(func(o leftover) bool { return !isManifestCRD(o) })
	}
	if err := cmp.Or(err, definitions.Wait()); err != nil {
		return err
	}

	return concurrently(len(w.Write), func(i int) error {
		return w.Write[i].Owner.writeRecord(ctx, c, w.Write[i].Record)
	})
}

package objectset

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/volume"
)

// maxLines is the number of lines of text differences that are shown for one entry.
const maxLines = 10_000

// examination compares the objects of an entry with the cluster, using only reads and dry runs.
type examination struct {
	Entry
	client *kube.Client
	stored record

	webhooks deadWebhooks
	// namespaces caches whether a namespace exists.
	namespaces sync.Map
	// redefined holds the kinds whose CustomResourceDefinitions the entry creates or changes.
	redefined map[schema.GroupKind]bool
}

// verdict is the result for one object. It has no changes if the object is up to date.
type verdict struct {
	changes []resource.Change
	// problem explains why the object is invalid.
	problem string
	// lacksNamespace is set if the object's namespace does not exist.
	lacksNamespace bool
	// uid is the UID to record.
	uid types.UID
	// scaledDown lists the volume claims that the changes delete.
	scaledDown []kube.Ref
}

// run compares all objects with the cluster. It returns the difference, and the reason if the entry is blocked.
func (x *examination) run(ctx context.Context) (d difference, blocked string, err error) {
	clusterScoped, err := x.clusterScoped(ctx)
	blocked = x.duplicates(clusterScoped)
	if blocked != "" || err != nil {
		return d, blocked, err
	}

	verdicts := make([]verdict, len(x.Objects))
	members := x.stored.lookUp(refsOf(x.Objects))
	examineWhere := func(selects func(kube.Ref) bool) error {
		return concurrently(len(x.Objects), func(i int) (err error) {
			if selects(x.Objects[i].Ref) {
				verdicts[i], err = x.examine(ctx, x.Objects[i], members[i])
			}
			return err
		})
	}

	// Definitions go first, because the verdict on a custom resource depends on whether its definition changes.
	if err := examineWhere(isDefinition); err != nil {
		return d, "", err
	}

	x.redefined = map[schema.GroupKind]bool{}
	for i, o := range x.Objects {
		if kindName(o.Ref) == crdKind && len(verdicts[i].changes) > 0 {
			x.redefined[definedKind(o)] = true
		}
	}

	if err := examineWhere(func(r kube.Ref) bool { return !isDefinition(r) }); err != nil {
		return d, "", err
	}
	d, blocked = x.conclude(verdicts, members)
	return d, blocked, nil
}

// conclude combines the verdicts of all objects into a difference, and into the reason why the entry is blocked if any
// object is invalid. verdicts and recorded have the same order as x.Objects.
func (x *examination) conclude(verdicts []verdict, recorded []member) (d difference, blocked string) {
	var problems []string
	refs := refsOf(x.Objects)
	diffLines := 0
	d.UIDs = map[int]types.UID{}
	for i, v := range verdicts {
		if v.uid != recorded[i].UID {
			d.UIDs[i] = v.uid
		}
		o := x.Objects[i]
		problems = append(problems, v.problem)
		if len(v.changes) == 0 {
			continue
		}

		d.Pending = append(d.Pending, i)
		d.ScaledDown = append(d.ScaledDown, v.scaledDown...)
		if x.redefined[groupKind(o.Ref)] {
			d.Redefined = append(d.Redefined, i)
		}
		// A missing namespace is an obstacle unless the entry itself creates it. Only the first is reported.
		if v.lacksNamespace && d.Obstacle == "" && !slices.Contains(refs, kube.NamespaceRef(o.Ref.Namespace)) {
			v.changes[0].Why = "its namespace does not exist yet"
			d.Obstacle = kube.OneLine(fmt.Sprintf("%s: %s: namespace %s does not exist; add the Namespace to the "+
				"manifest, or list the entry that creates it in after", o.Source, o.Ref, o.Ref.Namespace))
		}

		for _, c := range v.changes {
			diffLines += len(c.Lines)
			if diffLines > maxLines && len(c.Lines) > 0 {
				c.Lines = nil
				c.Why = "the difference is not shown, because too much changes"
			}
			d.Changes = append(d.Changes, c)
		}
	}
	return d, summarize(problems)
}

// clusterScoped returns the entry's kinds that are known to have no namespace.
func (x *examination) clusterScoped(ctx context.Context) (map[schema.GroupKind]bool, error) {
	kinds := map[schema.GroupKind]bool{}
	for _, o := range x.Objects {
		if _, known := kinds[groupKind(o.Ref)]; known {
			continue
		}
		k, err := x.client.Kind(ctx, o.Ref.APIVersion, o.Ref.Kind)
		if isDisconnected(err) {
			return nil, err
		}
		kinds[groupKind(o.Ref)] = err == nil && !k.Namespaced
	}
	return kinds, nil
}

// definedKind returns the kind that a CustomResourceDefinition defines.
func definedKind(crd Object) schema.GroupKind {
	var d struct {
		Spec struct {
			Group string `json:"group"`
			Names struct {
				Kind string `json:"kind"`
			} `json:"names"`
		} `json:"spec"`
	}
	_ = json.Unmarshal(crd.JSON, &d) // the dry run rejects an invalid definition
	return schema.GroupKind{Group: d.Spec.Group, Kind: d.Spec.Names.Kind}
}

// examine compares one object, and determines the UID to record.
func (x *examination) examine(ctx context.Context, o Object, recorded member) (verdict, error) {
	t, prepareErr := x.prepare(ctx, x.client, o)
	v, err := x.compare(ctx, t, prepareErr)
	v.uid = recorded.UID // it stays if the object is unreadable or an expired Job
	if prepareErr == nil && (t.live != nil || len(v.changes) > 0) {
		v.uid = x.owner().uidToRecord(recorded, t.live)
	}
	if err == nil && t.live != nil && len(v.changes) > 0 {
		v.scaledDown, err = volume.ScaledDown(ctx, x.client, t.want)
	}
	return v, err
}

// compare returns the verdict on an object. t and err are the results of prepare. If the comparison fails for a reason
// that applying the entry may remove, such as a webhook that is down or an outdated CustomResourceDefinition, the
// object counts as changed.
func (x *examination) compare(ctx context.Context, t target, err error) (verdict, error) {
	var v verdict
	switch {
	case kube.IsUnserved(err):
		v, err = x.examineUnserved(ctx, t)
	case err != nil: // classified below
	case t.live == nil:
		v, err = x.examineAbsent(ctx, t)
	case !x.CreateOnce: // with CreateOnce, an existing object never changes
		v, err = x.examinePresent(ctx, t)
	}

	_, refused := errors.AsType[refusal](err)
	switch {
	case err == nil || isDisconnected(err):
		return v, err
	// An invalid object is no problem yet if the entry changes its definition, because the new schema may accept it.
	case refused || (isInvalid(err) && !x.redefined[groupKind(t.Ref)]):
		return verdict{problem: t.explain(err)}, nil
	case len(v.changes) > 0: // the object must be applied whatever the failed request would have shown
		return v, nil
	}

	why := t.message(err)
	if isInvalid(err) {
		why = definitionChanges
	}
	return notCompared(t.Ref, why), nil
}

const definitionChanges = "its CustomResourceDefinition changes first"

// notCompared returns the verdict for an object whose changes cannot be previewed.
func notCompared(r kube.Ref, why string) verdict {
	return verdict{changes: []resource.Change{{What: describe(r), Old: "not compared", New: "applied", Why: why}}}
}

// examineUnserved examines an object whose kind the API server does not have in the object's version. It refuses an
// apiVersion or kind that must be wrong. Otherwise it assumes that a CustomResourceDefinition will provide the kind.
func (x *examination) examineUnserved(ctx context.Context, t target) (verdict, error) {
	served, err := x.client.KindInAnyVersion(ctx, t.Ref.APIVersion, t.Ref.Kind)
	unserved := &kube.UnservedError{APIVersion: t.Ref.APIVersion, Kind: t.Ref.Kind}
	switch redefined := x.redefined[groupKind(t.Ref)]; {
	case err == nil && redefined: // the object may exist under the other version
		return notCompared(t.Ref, definitionChanges), nil
	case err == nil:
		return verdict{}, refusal(unserved.Error() + "; use apiVersion " + served.APIVersion)
	case !kube.IsUnserved(err):
		return verdict{}, err
	case !strings.Contains(groupKind(t.Ref).Group, "."): // the group of a CustomResourceDefinition has a dot
		return verdict{}, refusal(unserved.Error() + "; correct apiVersion or kind")
	case redefined:
		return verdict{changes: []resource.Change{creation(t.Ref, noReason)}}, nil
	}
	return verdict{changes: []resource.Change{creation(t.Ref, "the cluster does not have this kind yet")}}, nil
}

// examineAbsent returns the creation of a missing object, and checks with a dry run that it would succeed. A Job that
// has finished and expired is not created again.
func (x *examination) examineAbsent(ctx context.Context, t target) (verdict, error) {
	if kindName(t.Ref) == jobKind && slices.Contains(x.stored.FinishedJobs, t.digest()) {
		return verdict{}, nil
	}
	v := verdict{changes: []resource.Change{creation(t.Ref, noReason)}}
	namespaceExists, err := x.namespaceExists(ctx, t.Ref.Namespace)
	if err != nil {
		return v, err
	}

	trial := t.want
	if !namespaceExists {
		// A dry run in another namespace finds the same mistakes. kube-public always exists, and rarely has limits.
		v.lacksNamespace = true
		trial = t.want.DeepCopy()
		trial.SetNamespace(metav1.NamespacePublic)
	}

	err = x.webhooks.try(kube.RefOf(trial), func() error {
		const dryRun = true
		_, err := x.client.ApplyStrict(ctx, trial, fieldManager, dryRun)
		return err
	})
	// A rejection by admission control, or a conflict with an object in kube-public, may not occur in the object's own
	// namespace.
	if !namespaceExists && (kube.RefusalOf(err) != nil || changesImmutableField(err)) {
		return v, nil
	}
	return v, err
}

func (x *examination) namespaceExists(ctx context.Context, name string) (bool, error) {
	if name == "" {
		return true, nil
	}
	if exists, known := x.namespaces.Load(name); known {
		return exists.(bool), nil
	}
	_, err := x.client.Get(ctx, kube.NamespaceRef(name))
	if err != nil && !kube.IsNotFound(err) {
		return false, err
	}
	x.namespaces.Store(name, err == nil)
	return err == nil, nil
}

// examinePresent finds the fields of an existing object that would change.
func (x *examination) examinePresent(ctx context.Context, t target) (verdict, error) {
	name := describe(t.Ref)
	if t.live.GetDeletionTimestamp() != nil {
		if kindName(t.Ref) == jobKind && slices.Contains(x.stored.FinishedJobs, t.digest()) {
			return verdict{}, nil // the Job has finished and is expiring, so it must not run again
		}
		return verdict{changes: []resource.Change{{What: name, Old: "being deleted", New: "present"}}}, nil
	}

	var v verdict
	if adopts(t.live) {
		v.changes = []resource.Change{{What: name, Old: "unmanaged", New: "adopted",
			Why: "it already exists, so Kubewright updates it but never deletes it"}}
	}
	if kubeapi.AppliedBy(fieldManager, t.live, t.want) {
		return v, nil // it is up to date, so no dry run is needed
	}

	var compared kubeapi.Comparison
	err := x.webhooks.try(t.Ref, func() (err error) {
		compared, err = kubeapi.Compare(ctx, x.client, t.want, fieldManager)
		return err
	})
	if err == nil && compared.Live == nil { // it was deleted a moment ago
		return x.examineAbsent(ctx, t)
	}

	for _, c := range compared.Changes {
		if adopts(t.live) && (strings.Contains(c.What, Label) || strings.Contains(c.What, AdoptedAnnotation)) {
			continue // the change "adopted" covers these marks
		}
		if t.Encrypted {
			c.Old = resource.Hidden
			c.New = "(changed, not shown)"
			c.Lines = nil
		}
		c.What = name + ": " + c.What
		c.Disturbs = false // replacing a user's Pods disrupts no cluster service
		v.changes = append(v.changes, c)
	}
	return v, err
}

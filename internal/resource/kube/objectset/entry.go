package objectset

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/ownership"
	"github.com/kubewright/kubewright/internal/resource/kube/volume"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

// Entry applies the objects of one entry of manifests with forced server-side apply. Fields that the objects do not set
// are left to other managers. It deletes nothing, and is blocked if any object is known to be invalid.
type Entry struct {
	kubeapi.API `json:"api"`
	Name        string   `json:"name"`
	Objects     []Object `json:"objects"`
	// Namesakes lists the objects of other entries that have the kind and name of one of Objects, without their JSON.
	Namesakes []Object `json:"namesakes,omitempty"`
	// CreateOnce only creates missing objects, and does nothing once that has succeeded.
	CreateOnce bool `json:"createOnce,omitempty"`
	// Wait limits each wait for webhooks, kinds and workloads.
	Wait time.Duration `json:"wait"`
	// Scope selects the objects that must become ready.
	Scope workload.Scope `json:"scope,omitzero"`
}

// ID is named after the entry.
func (e Entry) ID() resource.ID { return resource.ID{Kind: "manifest", Name: e.Name} }

func (e Entry) owner() owner { return manifestOwner(e.Name) }

// difference holds the details of an Entry's observation.
type difference struct {
	Changes []resource.Change `json:"changes,omitempty"`
	// Pending lists the objects to apply, and Redefined those of them whose CustomResourceDefinition is also pending.
	// Both hold indexes of Entry.Objects.
	Pending   []int `json:"pending,omitempty"`
	Redefined []int `json:"redefined,omitempty"`
	// UIDs holds the UIDs that differ from the record, by index. That of an object to create or take over is empty.
	UIDs map[int]types.UID `json:"uids,omitempty"`
	// ScaledDown lists the volume claims that the changes to StatefulSets delete.
	ScaledDown []kube.Ref `json:"scaledDown,omitempty"`
	// Obstacle explains why Apply must not start. It does not block the plan, because earlier steps may remove it.
	Obstacle string `json:"obstacle,omitempty"`
}

// observeTime limits the comparison of an entry, so that slow webhooks cannot hold up a plan indefinitely.
const observeTime = 3 * time.Minute

// Observe compares the objects and the record with the cluster.
func (e Entry) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	var clusterScoped map[schema.GroupKind]bool // unknown until the API server is queried
	if problem := e.duplicates(clusterScoped); problem != "" {
		return resource.Observed{State: resource.Present, Blocked: problem}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, observeTime)
	defer cancel()

	c, err := e.Open(ctx, env)
	if e.NotCreatedYet(err) {
		return e.observeWithoutCluster(), nil
	}
	if err != nil {
		return resource.Observed{}, err
	}

	stored, err := e.owner().readRecord(ctx, c)
	if err != nil {
		return resource.Observed{}, err
	}
	o := resource.Observed{State: resource.Present}
	if !stored.exists() {
		o.State = resource.Absent
	}

	var diff difference
	if !e.handedOver(stored) { // an entry with createOnce no longer touches its objects once it has been applied
		exam := examination{Entry: e, client: c, stored: stored}
		diff, o.Blocked, err = exam.run(ctx)
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return resource.Observed{}, fmt.Errorf("the comparison did not finish within %s; check for slow webhooks",
				observeTime)
		}
		if err != nil {
			return resource.Observed{}, kubeapi.MarkTransient(err)
		}
	}

	claims, err := volume.Find(ctx, c, diff.ScaledDown)
	if err != nil {
		return resource.Observed{}, err
	}
	if len(claims) > 0 {
		o.Warning = "scaling down deletes " + claims.String()
		o.Remedy = claims.Remedy()
	}

	if final := e.finalRecord(stored, e.members(stored, diff)); final.fits() {
		diff.Changes = e.withRecordChange(diff.Changes, stored, final)
	} else {
		o.Blocked = "its objects have too many names for one ConfigMap of 1 MiB; split it into several entries"
	}
	return o.WithDetails(diff), nil
}

// observeWithoutCluster returns the observation for a cluster that does not exist yet, in which all objects are new.
func (e Entry) observeWithoutCluster() resource.Observed {
	if problem := e.Check(); problem != "" {
		return resource.Observed{State: resource.Present, Blocked: problem}
	}

	var d difference
	for _, o := range e.Objects {
		d.Changes = append(d.Changes, creation(o.Ref, noReason))
	}
	return resource.Observed{State: resource.Absent}.WithDetails(d)
}

// withRecordChange adds the change from the stored to the final record, if it hands the objects over or is the only
// change.
func (e Entry) withRecordChange(changes []resource.Change, stored, final record) []resource.Change {
	if e.CreateOnce && !stored.CreateOnce && stored.exists() {
		return append(changes, resource.Change{What: "objects", Old: "managed", New: "handed over",
			Why: "createOnce is set, so they are no longer changed or deleted"})
	}
	if len(changes) > 0 || final.encode() == stored.encode() {
		return changes
	}

	change := e.owner().recordChange()
	if stored.exists() && !stored.Applied {
		change.Why = "the last apply did not finish"
	}
	return []resource.Change{change}
}

// Diff lists the objects to create or adopt, and the fields that change.
func (e Entry) Diff(o resource.Observed) []resource.Change {
	return resource.DetailsOf[difference](o).Changes
}

// WhyNot explains the usual reason why an object differs right after it was applied.
func (e Entry) WhyNot(context.Context, *resource.Env) string {
	return "a controller or webhook changes it again; remove the field from the manifest"
}

// noReason is the reason for a creation that needs no explanation.
const noReason = ""

func creation(r kube.Ref, why string) resource.Change {
	return resource.Change{What: describe(r), Old: "absent", New: "present", Why: why, Action: resource.Create}
}

// members returns the entry's objects with their observed UIDs.
func (e Entry) members(stored record, d difference) []member {
	members := stored.lookUp(refsOf(e.Objects))
	for i, uid := range d.UIDs {
		members[i].UID = uid
	}
	return members
}

// handedOver reports whether the entry must no longer touch any object.
func (e Entry) handedOver(stored record) bool { return e.CreateOnce && stored.Applied }

// finalRecord returns the record after a successful apply. It keeps the objects that are still to be pruned.
func (e Entry) finalRecord(stored record, members []member) record {
	r := record{Version: recordVersion, Applied: true, CreateOnce: e.CreateOnce}
	if !e.CreateOnce {
		r.Members = stored.with(members).Members
		for _, o := range e.expiringJobs() {
			r.FinishedJobs = append(r.FinishedJobs, o.digest())
		}
	}
	return r
}

// expiringJobs returns the Jobs that Kubernetes deletes after they have finished.
func (e Entry) expiringJobs() []Object {
	return slices.DeleteFunc(slices.Clone(e.Objects), func(o Object) bool {
		if kindName(o.Ref) != jobKind {
			return true
		}
		u, err := kubeapi.UserObject(o.JSON)
		if err != nil {
			return true
		}
		_, expires, _ := unstructured.NestedInt64(u.Object, "spec", "ttlSecondsAfterFinished")
		return !expires
	})
}

// digest identifies the object's content and namespace.
func (o Object) digest() string {
	sum := sha256.Sum256(slices.Concat([]byte(o.Ref.Namespace), o.JSON))
	return hex.EncodeToString(sum[:16])
}

// duplicates names the entry's objects that are listed twice, here or in another entry. It ignores the namespace of the
// kinds in clusterScoped, which may be nil.
func (e Entry) duplicates(clusterScoped map[schema.GroupKind]bool) string {
	var problems []string
	sources := map[identity]string{}
	// Namesakes holds the objects of other entries that have the same kind and name as an object of this entry.
	for i, o := range slices.Concat(e.Namesakes, e.Objects) {
		if clusterScoped[groupKind(o.Ref)] {
			o.Ref.Namespace = ""
		}
		inThisEntry := i >= len(e.Namesakes)
		if first, twice := sources[identityOf(o.Ref)]; twice && inThisEntry {
			problems = append(problems, kube.OneLine(fmt.Sprintf("%s: %s is also listed at %s; remove one of them",
				o.Source, o.Ref, first)))
		}
		sources[identityOf(o.Ref)] = o.Source
	}
	return summarize(problems)
}

// Check returns the mistakes in the entry that need no cluster to find, or "".
func (e Entry) Check() string {
	problems := []string{e.duplicates(nil)}
	for _, o := range e.Objects {
		if t, err := decode(o); err != nil {
			problems = append(problems, t.explain(err))
		}
	}
	return summarize(problems)
}

// decode decodes an object, and refuses it if no cluster could accept it from a manifest.
func decode(o Object) (target, error) {
	t := target{Object: o}
	want, err := kubeapi.UserObject(o.JSON)
	if err != nil {
		return t, refusal(err.Error())
	}
	t.want = want
	if ownership.IsReserved(o.Ref) {
		return t, refusal("its name is reserved for Kubewright; rename it")
	}
	if _, labelled := want.GetLabels()[kubeapi.ComponentLabel]; labelled {
		return t, refusal("the label " + kubeapi.ComponentLabel + " is reserved for Kubewright; remove it")
	}
	return t, nil
}

// prepare decodes and labels an object, reads its live version, and checks that the entry may apply it. The result is
// filled in as far as possible even if there is an error.
func (e Entry) prepare(ctx context.Context, c *kube.Client, o Object) (target, error) {
	t, err := decode(o)
	if err != nil {
		return t, err
	}
	want := t.want
	kind, err := c.Kind(ctx, o.Ref.APIVersion, o.Ref.Kind)
	if err != nil {
		return t, err
	}
	if !kind.Namespaced {
		t.Ref.Namespace = ""
	}

	want.SetNamespace(t.Ref.Namespace)
	setMetadata(want, "labels", Label, e.Name)
	t.live, err = c.Get(ctx, t.Ref)
	if kube.IsNotFound(err) {
		return t, checkOwnersExist(ctx, c, want)
	}
	if err != nil || e.CreateOnce { // an existing object stays untouched, so its owner is irrelevant
		return t, err
	}

	// The annotation must be part of every later apply too, or server-side apply would remove it.
	if adopts(t.live) || wasAdopted(t.live) {
		setMetadata(want, "annotations", AdoptedAnnotation, "true")
	}
	otherOwner, err := e.owner().otherOwner(ctx, c, t.live)
	if otherOwner != "" {
		return t, refusal("it belongs to " + otherOwner + "; remove it from the manifest, or rename it")
	}
	if err != nil {
		return t, err
	}
	return t, checkOwnersExist(ctx, c, want)
}

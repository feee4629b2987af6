package objectset

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/ownership"
)

// Component describes the objects of one of Kubewright's own components or add-ons. Each is applied by a resource of
// its own, after Recorded and before Pruned. These two write the record, so their steps must not run concurrently.
type Component struct {
	// Name is the value of kubeapi.ComponentLabel: "dns".
	Name string `json:"name"`
	// Declared lists the desired objects. It is empty if the component is turned off.
	Declared []kube.Ref `json:"declared,omitempty"`
	// Inherited lists the objects that an earlier release may have created. They stand in for a missing record.
	Inherited []kube.Ref `json:"inherited,omitempty"`
	// Warning describes what stops working when the component is removed.
	Warning string `json:"warning,omitempty"`
}

// Around returns the resources that make the component consist of exactly its declared objects, given those that apply
// them. The last one prunes.
func (k Component) Around(api kubeapi.API, appliers ...resource.Resource) []resource.Resource {
	var list []resource.Resource
	if len(k.Declared) > 0 {
		list = append(list, Recorded{api, k})
	}
	return append(append(list, appliers...), Pruned{Pruner{API: api}, k})
}

func (k Component) owner() owner { return owner{ownership.Components, k.Name} }

// load returns the component's set, given the texts of all records by name. The set's current record lists the stored
// objects, or the inherited ones if there is no record, and the declared objects.
func (k Component) load(records map[string]string) (set, error) {
	declaresNothing := Listing{}.contains()
	s := set{owner: k.owner(), removed: len(k.Declared) == 0, why: "no longer needed", warning: k.Warning,
		declaredByOwner: listingOf(k.Declared).contains(), handedOver: declaresNothing,
		declaredByOthers: declaresNothing}
	if text, found := records[k.Name]; found {
		var err error
		// A corrupt record is replaced, because it must not keep a broken cluster from being repaired.
		s.stored, err = s.owner.decodeRecord(text)
		if err != nil && !errors.Is(err, ownership.ErrCorrupt) {
			return set{}, err
		}
	}

	s.current = s.stored
	if !s.stored.exists() {
		s.current.Members = s.stored.lookUp(k.Inherited)
	}
	s.current = s.current.with(s.stored.lookUp(k.Declared))
	return s, nil
}

// Recorded adds the names of a component's objects to its record before they are created, so that the objects of an
// interrupted run can be pruned later.
type Recorded struct {
	kubeapi.API `json:"api"`
	Component   Component `json:"component"`
}

// ID is named after the component.
func (k Recorded) ID() resource.ID { return resource.ID{Kind: "object-record", Name: k.Component.Name} }

// refusal returns the reason why a component's record cannot be written now, or nil. Such a write is postponed, because
// a webhook that rejects it may need the component, or a chart that waits for the component, in order to recover.
func (o owner) refusal(ctx context.Context, api kubeapi.API, c *kube.Client, r record) *kube.Refusal {
	if !o.isComponent() || api.New || !r.exists() {
		return nil
	}
	return o.Store.Refusal(ctx, c, o.Name, r)
}

// Observe returns Absent, with the record to write, if a declared object is not recorded yet. It returns Present while
// admission control would reject the record, which postpones the write.
func (k Recorded) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	c, err := k.Open(ctx, env)
	if k.NotCreatedYet(err) {
		return resource.Observed{State: resource.Absent}, nil
	}
	if err != nil {
		return resource.Observed{}, err
	}

	records, err := ownership.Components.List(ctx, env.Memo, c)
	if err != nil {
		return resource.Observed{}, err
	}
	s, err := k.Component.load(records)
	if err != nil {
		return resource.Observed{State: resource.Present}, err
	}

	recordedCount := len(s.stored.Members)
	if !s.stored.exists() { // the inherited objects stand in for a missing record
		recordedCount = len(k.Component.Inherited)
	}
	hasUnrecorded := len(s.current.Members) > recordedCount // current adds the declared objects to the recorded ones
	if hasUnrecorded && s.owner.refusal(ctx, k.API, c, s.current) == nil {
		return resource.Observed{State: resource.Absent}.WithDetails(s.current), nil
	}
	return resource.Observed{State: resource.Present}, nil
}

// Diff reports whether names are added to the record.
func (k Recorded) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.State == resource.Absent, resource.Creation())
}

// Apply writes the record.
func (k Recorded) Apply(ctx context.Context, env *resource.Env, before resource.Observed) error {
	c, err := k.Open(ctx, env)
	if err != nil {
		return err
	}
	r := resource.DetailsOf[record](before)
	if !r.exists() {
		return errNotObserved()
	}
	return k.Component.owner().writeRecord(ctx, c, r)
}

// errNotObserved makes the engine retry a step whose API server became ready between Observe and Apply.
func errNotObserved() error {
	return resource.TransientError{Err: errors.New("the record could not be read before the API server was ready")}
}

// Pruned records the UIDs of a component's declared objects, and prunes all others.
type Pruned struct {
	Pruner    `json:"pruner"`
	Component Component `json:"component"`
}

// ID is named after the component.
func (k Pruned) ID() resource.ID { return resource.ID{Kind: "objects", Name: k.Component.Name} }

// Observe finds the objects to prune.
func (k Pruned) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	return k.observeComponents(ctx, env, k.Component)
}

// Bound limits the deletions to the planned ones.
func (k Pruned) Bound(planned []resource.Change) resource.Resource {
	k.Planned = deletionsIn(planned)
	return k
}

// RemovedAddons prunes all objects of the optional add-ons that are turned off.
type RemovedAddons struct {
	Pruner `json:"pruner"`
	Addons []Component `json:"addons"`
}

// ID is the same in every cluster.
func (RemovedAddons) ID() resource.ID { return resource.ID{Kind: "add-ons", Name: "turned off"} }

// Observe finds the objects to prune, and warns about the effects.
func (k RemovedAddons) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o, err := k.observeComponents(ctx, env, k.Addons...)
	if o.Warning != "" {
		o.Remedy = strings.TrimSpace("To keep an add-on, restore its field in the cluster file\n" + o.Remedy)
	}
	return o, err
}

// Bound limits the deletions to the planned ones.
func (k RemovedAddons) Bound(planned []resource.Change) resource.Resource {
	k.Planned = deletionsIn(planned)
	return k
}

// observeComponents returns the work that prunes the components' obsolete objects and updates their records. If the
// cluster does not exist yet, it returns Absent, and only announces the records.
func (p Pruner) observeComponents(ctx context.Context, env *resource.Env, all ...Component) (resource.Observed, error) {
	c, err := p.Open(ctx, env)
	if p.NotCreatedYet(err) {
		var w work
		for _, k := range all {
			if len(k.Declared) > 0 {
				w.Changes = append(w.Changes, k.owner().recordChange())
			}
		}
		return resource.Observed{State: resource.Absent}.WithDetails(w), nil
	}
	if err != nil {
		return resource.Observed{}, err
	}

	records, err := ownership.Components.List(ctx, env.Memo, c)
	if err != nil {
		return resource.Observed{}, err
	}

	sets := make([]set, len(all))
	for i, k := range all {
		if sets[i], err = k.load(records); err != nil {
			return resource.Observed{}, err
		}
		if err := p.readUIDs(ctx, env, c, &sets[i]); err != nil {
			return resource.Observed{}, err
		}
	}
	return p.observe(ctx, c, sets)
}

// readUIDs updates the UIDs of a component's declared objects. A plan takes most from the lists that it compares.
func (p Pruner) readUIDs(ctx context.Context, env *resource.Env, c *kube.Client, s *set) error {
	return concurrently(len(s.current.Members), func(i int) error {
		m := &s.current.Members[i]
		// Known UIDs are not read again in a new cluster: every request delays API servers that have just started.
		if !s.declaredByOwner(m.Ref) || (p.New && m.UID != "") {
			return nil
		}
		live, err := p.ReadComponentObject(ctx, env.Memo, c, m.Ref)
		if err != nil && !kube.IsNotFound(err) {
			return kubeapi.MarkTransient(fmt.Errorf("reading %s: %w", m.Ref, err))
		}
		m.UID = s.owner.uidToRecord(*m, live)
		return nil
	})
}

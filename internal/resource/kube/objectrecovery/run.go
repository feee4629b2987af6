package objectrecovery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

const (
	fieldManager = "kubewright-recover"
	// bytesPerSecond limits the writes to the live cluster. etcd must sync each of them to disk, between the heartbeats
	// and leader elections that keep the control plane running.
	bytesPerSecond = 10 << 20
	// harmlessBytes can be written without a check of the memory, so that a busy host can recover small objects.
	harmlessBytes = 8 << 20
	// progressInterval is the time between two progress messages.
	progressInterval = 5 * time.Second
	// recordTimeout limits the update of the ownership records, which also follows an interruption.
	recordTimeout = 30 * time.Second
)

// Host connects Run to the control plane host on which it runs. Its functions are called from several goroutines.
type Host struct {
	Progress func(message string)
	// CheckMemory returns an error if the control plane has no memory for further objects.
	CheckMemory func() error
}

// Run creates the fetched objects. An object that is rejected stops only those that depend on it. Run returns an error
// if it could not try all objects. In any case, Report then has the outcome of each.
func (r *Recovery) Run(ctx context.Context, host Host) error {
	pending := r.pending()
	err := r.createAll(ctx, pending, host)

	created := lists.Filter(pending, func(s *step) bool { return s.uid != "" })
	for _, s := range pending {
		if s.uid == "" && s.skip == "" && s.failure == "" {
			s.failure = "not attempted, because the recovery stopped"
		}
	}

	// Owners are linked last, because some are created after their dependents.
	if err == nil {
		err = concurrently(ctx, created, func(ctx context.Context, s *step) error {
			return s.note("it was created without its owner references", r.restoreOwners(ctx, s))
		})
	}
	return errors.Join(err, r.updateRecords(ctx, created))
}

// createAll creates objects stage by stage.
func (r *Recovery) createAll(ctx context.Context, pending []*step, host Host) error {
	pace := rate.NewLimiter(bytesPerSecond, bytesPerSecond)
	sometimes := rate.Sometimes{Interval: progressInterval}
	memory := memoryWait{host: host}
	var started, written atomic.Int64

	for rest := pending; len(rest) > 0; {
		stage := rest
		if end := slices.IndexFunc(rest, func(s *step) bool { return compareStages(rest[0], s) != 0 }); end > 0 {
			stage = rest[:end]
		}
		rest = rest[len(stage):]

		if err := concurrently(ctx, stage, func(ctx context.Context, s *step) error {
			if written.Add(s.content.Size()) > harmlessBytes {
				if err := memory.wait(ctx); err != nil {
					return fmt.Errorf("the recovery stopped: %w", err)
				}
			}

			n := started.Add(1)
			sometimes.Do(func() { host.Progress(fmt.Sprintf("creating object %d of %d", n, len(pending))) })
			return s.note("it was not created", r.create(ctx, s, pace))
		}); err != nil {
			return err
		}
		if first := stage[0]; first.is(namespaceKind) && first.failure != "" {
			return nil // its contents would all fail for the same reason
		}
	}
	return nil
}

// note records an error as the step's failure. It returns the error only if no other step can succeed.
func (s *step) note(consequence string, err error) error {
	if err == nil {
		return nil
	}
	if s.failure == "" && !errors.Is(err, context.Canceled) { // Run reports those that another error has stopped
		s.failure = consequence + ": " + err.Error()
	}
	if isDisconnected(err) {
		return err
	}
	return nil
}

// create creates one object in the live cluster.
func (r *Recovery) create(ctx context.Context, s *step, pace *rate.Limiter) error {
	if claim, missing := lists.Find(s.claims, func(claim *step) bool { return claim.uid == "" }); missing {
		return errors.New("it would create an empty claim in place of " + claim.ref.Name)
	}
	object, err := s.load()
	if err != nil {
		return err
	}
	managedFields := appliedFields(object)
	s.clean(object)

	written := int(s.content.Size())
	if managedFields != nil {
		written *= 2 // etcd stores the whole object for each write
	}
	if err := pace.WaitN(ctx, min(written, pace.Burst())); err != nil {
		return err
	}

	// An interruption must not leave an object without its field managers. Each request has its own time limit.
	ctx = context.WithoutCancel(ctx)
	if s.is(claimKind) && volumeOf(object) != "" {
		if obstacle, err := r.reserveVolume(ctx, s); err != nil {
			return fmt.Errorf("reserving its volume: %w", err)
		} else if obstacle != "" {
			return errors.New(obstacle)
		}
	}
	if err := r.write(ctx, s, object); err != nil || s.uid == "" || managedFields == nil {
		return hideSecrets(err, object)
	}

	// A create request makes its sender the manager of all fields, whatever the object says.
	err = r.patch(ctx, s.ref, map[string]any{"metadata": map[string]any{"uid": s.uid, "managedFields": managedFields}})
	return s.note("it was created without its field managers", hideSecrets(err, object))
}

// write creates a cleaned object, and sets the step's UID. It skips an object that has appeared since the preview.
func (r *Recovery) write(ctx context.Context, s *step, object *unstructured.Unstructured) error {
	created, err := r.live.Create(ctx, object, fieldManager)
	switch {
	case !apierrors.IsAlreadyExists(err):
	case s.isDefaultAccount(): // Kubernetes creates a blank one in each namespace
		var patch []byte
		if patch, err = object.MarshalJSON(); err == nil {
			created, err = r.live.Patch(ctx, s.ref, types.MergePatchType, patch)
		}
	case s.is(claimKind):
		return errors.New(claimAppeared)
	default:
		s.skip = Exists
		s.message = ""
		return nil
	}

	if err == nil {
		s.uid = created.GetUID()
	}
	return err
}

// hideSecrets removes an object's secret values from the error of a request that wrote it.
func hideSecrets(err error, object *unstructured.Unstructured) error {
	if err == nil || isDisconnected(err) {
		return err
	}
	return errors.New(kubeapi.SafeMessage(err, object))
}

// patch sends a JSON merge patch to the live cluster.
func (r *Recovery) patch(ctx context.Context, ref kube.Ref, patch map[string]any) error {
	encoded, err := json.Marshal(patch)
	if err == nil {
		_, err = r.live.Patch(ctx, ref, types.MergePatchType, encoded)
	}
	return err
}

// updateRecords writes the new UIDs to the records that prove which objects and releases Kubewright manages.
func (r *Recovery) updateRecords(ctx context.Context, created []*step) error {
	if len(created) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()

	newUIDs := map[types.UID]types.UID{}
	for _, s := range created {
		newUIDs[s.saved.GetUID()] = s.uid
	}

	var err error
	for _, proof := range r.proofs {
		err = errors.Join(err, proof.RecordRecovered(ctx, r.live, newUIDs))
	}
	if err != nil {
		return fmt.Errorf("the objects were not recorded as managed by their manifests and charts: %w; "+
			"\"kubewright plan\" shows what is left to do", err)
	}
	return nil
}

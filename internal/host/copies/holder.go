package copies

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/docker/go-units"

	"github.com/kubewright/kubewright/internal/client/backup"
)

// holder is a worker that holds copies.
type holder struct {
	dir     backup.Directory
	servers []server
	// room returns the free space of the disk.
	room func() (room, error)
}

// room is the free space of a disk, in bytes.
type room struct {
	// beforeEviction is the free space above the kubelet's eviction threshold. It may be negative.
	beforeEviction int64
	// margin is the part of it that a new copy must leave free.
	margin int64
}

// spare returns the number of bytes that new copies may take. It is negative if the copies take up the margin.
func (r room) spare() int64 { return r.beforeEviction - r.margin }

// offer is the newest backup of one control plane node.
type offer struct {
	backup.Info
	from server
}

// update copies the newest backup of all control plane nodes, and deletes the copies that are surplus or that take up
// the disk's reserve.
func (h holder) update(ctx context.Context) error {
	offers, err := h.offers(ctx)
	if err != nil || len(offers) == 0 {
		// The newest copy stays even on a full disk, because it may be all that is left of the cluster.
		_, _, shedErr := h.shed(ctx, 0)
		return errors.Join(err, shedErr)
	}

	var failures []error
	for _, o := range offers {
		err := h.fetch(ctx, o)
		if err == nil {
			return h.prune(ctx)
		}
		if errors.As(err, &fullError{}) {
			return err
		}
		failures = append(failures, fmt.Errorf("downloading %s from %s: %w", o.Name, o.from.address, err))
	}
	return errors.Join(failures...)
}

// offers returns the newest backup of each control plane node, newest first. It fails only if no node answers.
func (h holder) offers(ctx context.Context) ([]offer, error) {
	answers := make([]response, len(h.servers))
	errs := make([]error, len(h.servers))
	var asking sync.WaitGroup
	for i, s := range h.servers { // at the same time, because a firewall makes each request wait for its time limit
		asking.Go(func() { answers[i], errs[i] = s.exchange(ctx, request{}, nil /* file */) })
	}
	asking.Wait()

	var offers []offer
	var failures []string
	for i, s := range h.servers {
		switch newest := answers[i].Newest; {
		case errs[i] != nil:
			failures = append(failures, fmt.Sprintf("%s: %v", s.address, errs[i]))
		case newest != nil && newest.Plausible():
			offers = append(offers, offer{Info: *newest, from: s})
		}
	}

	if len(failures) == len(h.servers) {
		return nil, fmt.Errorf("no control plane node sent a backup: %s", strings.Join(failures, "; "))
	}
	slices.SortStableFunc(offers, func(a, b offer) int { return backup.Newer(a.Info, b.Info) })
	return offers, nil
}

// fullError reports the number of bytes that are missing for a copy.
type fullError struct{ missing int64 }

func (e fullError) Error() string {
	return fmt.Sprintf("the disk is too full: a copy needs %s more free space to stay clear of the kubelet's eviction "+
		"threshold", units.BytesSize(float64(e.missing)))
}

// fetch makes sure that the worker has the offered backup or a newer one, if that fits on the disk.
func (h holder) fetch(ctx context.Context, o offer) error {
	held, err := h.dir.List(ctx)
	if err != nil {
		return err
	}
	needed := o.Size
	if slices.ContainsFunc(held, func(i backup.Info) bool { return backup.Newer(i, o.Info) <= 0 }) {
		needed = 0
	}
	free, last, err := h.shed(ctx, needed)
	if err != nil {
		return err
	}

	// The control plane still has its backups, so the last copy may go too. It does only if that makes room for the new
	// one, or if its own size could decide whether Pods are evicted.
	makesRoom := needed > 0 && free.spare() < needed && free.spare()+last.Size >= needed
	mayEvict := free.beforeEviction < last.Size
	if last.Name != "" && (makesRoom || mayEvict) {
		if err := h.dir.Delete(ctx, last.Name); err != nil {
			return err
		}
		free.beforeEviction += last.Size
		needed = o.Size
	}

	switch {
	case needed == 0:
		return nil
	case free.spare() < needed:
		return fullError{missing: needed - free.spare()}
	}
	return h.dir.Receive(ctx, o.Info, func(w io.Writer) error {
		_, err := o.from.exchange(ctx, request{Name: o.Name}, w)
		return err
	})
}

// shed deletes the oldest copies until needed bytes are spare. It keeps the newest, and returns it if there is one.
func (h holder) shed(ctx context.Context, needed int64) (free room, newest backup.Info, err error) {
	held, err := h.dir.List(ctx)
	if err != nil {
		return free, newest, err
	}
	if held = backup.Newest(held); len(held) > 0 {
		newest = held[0]
	}

	for ; ; held = held[:len(held)-1] {
		free, err = h.room()
		if err != nil || free.spare() >= needed || len(held) <= 1 {
			return free, newest, err
		}
		if err := h.dir.Delete(ctx, held[len(held)-1].Name); err != nil {
			return free, newest, err
		}
	}
}

// prune deletes the surplus copies.
func (h holder) prune(ctx context.Context) error {
	held, err := h.dir.List(ctx)
	for _, surplus := range backup.SurplusCopies(held) {
		err = errors.Join(err, h.dir.Delete(ctx, surplus.Name))
	}
	return err
}

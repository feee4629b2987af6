package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/etcd"
)

// testEvery is how old the last good test of a store may be before the host's own timer tests it again: a little less
// than the week between two.
const testEvery = 6 * 24 * time.Hour

// place is a store with its name; that of the host's own directory is empty.
type place struct {
	name string
	Store
}

func (h Host) places() []place {
	list := []place{{"", Directory(h.Directory)}}
	for _, s := range h.Stores {
		list = append(list, place{s.Called, s})
	}
	return list
}

// Test restores the newest backup of each place from there, into a cluster of its own that lives for seconds: etcd and
// an API server, which count what there is and read the Secret that was written just before the backup. The result is
// written beside the backup. Places that were tested of late are left out, unless all says otherwise: then it is an
// error, too, if there is none.
func (h Host) Test(ctx context.Context, all bool) error {
	return h.alone(ctx, func(ctx context.Context) error {
		var failed []error
		tested := false
		for _, p := range h.places() {
			found, err := h.testNewest(ctx, p, all)
			tested, failed = tested || found, append(failed, err)
		}
		if err := errors.Join(failed...); err != nil || tested || !all {
			return err
		}
		missing := "backup"
		if h.Signing {
			missing = "signed backup"
		}
		return fmt.Errorf("there is no %s to test, here or in a store; \"kubewright backup now\" takes one", missing)
	})
}

// alone does something under the lock of the cluster. One that is down takes no backups, and its own want to be tested
// all the more.
func (h Host) alone(ctx context.Context, do func(ctx context.Context) error) error {
	config, err := h.Etcd.credentials()
	if err != nil {
		return err
	}
	members, _ := h.Etcd.members(ctx, config)
	if can := led(members); len(can) > 0 {
		return etcd.Locked(ctx, config, can[0].URL, lockKey, h.Settings.Host, do)
	}
	return do(ctx)
}

// BadError is that a backup cannot be restored, by its own fault.
type BadError struct{ error }

func (e BadError) Unwrap() error { return e.error }

// hinderedError is that a test could not be done, which says nothing of the backup.
type hinderedError struct{ error }

func (e hinderedError) Unwrap() error { return e.error }

// testNewest tests the newest backup of a place, if there is one.
func (h Host) testNewest(ctx context.Context, p place, always bool) (tested bool, err error) {
	found, err := h.selectable(ctx, p)
	if err != nil {
		return false, err
	}
	now := time.Now()
	for _, i := range found {
		if !always && i.Good() && now.Sub(i.Test.Time) < testEvery {
			return false, nil
		}
	}
	if len(found) == 0 {
		return false, nil
	}
	return true, h.testOne(ctx, p, Newest(found)[0])
}

// testOne tests a backup of a place.
func (h Host) testOne(ctx context.Context, p place, i Info) error {
	from := p.name
	if from == "" {
		from = h.Directory
	}
	h.say("testing %s from %s", i.Name, from)
	objects, err := h.drill(ctx, p, i)
	if ctx.Err() != nil {
		return ctx.Err() // that says nothing of the backup
	}
	test := Test{Time: time.Now().UTC().Truncate(time.Second), Host: h.Settings.Host, Objects: int(objects)}
	var noted error
	if errors.As(err, &hinderedError{}) {
		err = fmt.Errorf("the backup %s in %s could not be tested: %w", i.Name, from, err)
	} else {
		if err != nil {
			err = BadError{fmt.Errorf("the backup %s in %s cannot be restored: %w", i.Name, from, err)}
			test.Failed = err.Error()
		}
		noted = h.noteTest(ctx, p, i, test)
	}
	return errors.Join(err, noted,
		h.remember(func(r *Record) { r.Tested = Run{Time: test.Time, Backup: i.Name}.failed(err) }))
}

// drill starts the cluster of a backup, and looks at it.
func (h Host) drill(ctx context.Context, p place, i Info) (objects int64, err error) {
	past, err := h.revive(ctx, p, i)
	if err != nil {
		return 0, err
	}
	defer past.Close()
	if i.Marker == "" {
		return past.Objects, nil // the API did not answer when it was taken
	}
	switch found, err := marked(ctx, past.client); {
	case err != nil:
		return past.Objects, fmt.Errorf("reading the Secret that was written before it: %w", err)
	case found != i.Marker:
		return past.Objects, errors.New("it lacks what was written just before it was taken")
	}
	return past.Objects, nil
}

// named finds a backup by its name, in a store or, without one, in the host's own directory. It refuses a backup
// with an invalid signature.
func (h Host) named(ctx context.Context, store, name string) (place, Info, error) {
	trust, err := h.trust()
	if err != nil {
		return place{}, Info{}, err
	}
	for _, p := range h.places() {
		if p.name != store {
			continue
		}
		all, err := p.List(ctx)
		if err != nil {
			return p, Info{}, err
		}
		if i := slices.IndexFunc(all, func(i Info) bool { return i.Name == name }); i >= 0 {
			if trust.Verify(all[i]) == Invalid {
				return p, Info{}, InvalidSignature(name)
			}
			return p, all[i], nil
		}
		return p, Info{}, fmt.Errorf("there is no backup %s in %s", name, cmp.Or(store, h.Directory))
	}
	return place{}, Info{}, fmt.Errorf("%s knows no store %s; \"kubewright apply\" tells it what the cluster file says",
		h.Settings.Host, store)
}

// TestNamed tests one backup.
func (h Host) TestNamed(ctx context.Context, store, name string) error {
	return h.alone(ctx, func(ctx context.Context) error { // or it might be deleted meanwhile
		p, i, err := h.named(ctx, store, name)
		if err != nil {
			return err
		}
		return h.testOne(ctx, p, i)
	})
}

// OpenNamed starts the cluster of one backup.
func (h Host) OpenNamed(ctx context.Context, store, name string) (*Past, error) {
	p, i, err := h.named(ctx, store, name)
	if err != nil {
		return nil, err
	}
	return h.revive(ctx, p, i)
}

// File is that of one backup, encrypted as it is.
func (h Host) File(ctx context.Context, store, name string) (io.ReadCloser, error) {
	p, _, err := h.named(ctx, store, name)
	if err != nil {
		return nil, err
	}
	return p.Open(ctx, name)
}

// revive starts the cluster of a backup on this host, by the cluster's own key.
func (h Host) revive(ctx context.Context, p place, i Info) (*Past, error) {
	own, err := h.own()
	if err != nil {
		return nil, err
	}
	trust, err := h.trust()
	if err != nil {
		return nil, err
	}
	r, err := p.Open(ctx, i.Name)
	if err != nil {
		return nil, hinderedError{err}
	}
	defer func() { _ = r.Close() }()
	came := &arriving{from: r}
	past, err := func() (*Past, error) {
		a, err := Open(came, own)
		if err != nil {
			return nil, err
		}
		defer a.Close()
		warning, err := trust.CheckListed(a, i)
		if err != nil {
			return nil, err
		}
		if warning != "" {
			h.say("Warning: %s", warning)
		}
		return revive(ctx, a, h.Directory, h.say)
	}()
	if err != nil && came.failed {
		err = hinderedError{err} // it did not come whole, and may be
	}
	return past, err
}

// arriving is what is read, and whether that failed.
type arriving struct {
	from   io.Reader
	failed bool
}

func (a *arriving) Read(b []byte) (int, error) {
	n, err := a.from.Read(b)
	a.failed = a.failed || err != nil && !errors.Is(err, io.EOF)
	return n, err
}

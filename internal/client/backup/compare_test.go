package backup

import (
	"errors"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/client/etcd"
)

func keysOf(list ...etcd.Key) iter.Seq2[etcd.Key, error] {
	return func(yield func(etcd.Key, error) bool) {
		for _, k := range list {
			if !yield(k, nil) {
				return
			}
		}
	}
}

func TestCompareKeys(t *testing.T) {
	then := keysOf(etcd.Key{Name: "/registry/configmaps/a/x", Revision: 3}, etcd.Key{Name: "/registry/namespaces/old",
		Revision: 3}, etcd.Key{Name: "/registry/pods/a/gone", Revision: 4})
	now := keysOf(etcd.Key{Name: "/registry/configmaps/a/x", Revision: 12},
		etcd.Key{Name: "/registry/deployments/a/web", Revision: 13}, etcd.Key{Name: "/registry/leases/a/b",
			Revision: 14},
		etcd.Key{Name: "/registry/persistentvolumeclaims/a/data", Revision: 15})
	d, err := compareKeys(then, now, 10)
	if err != nil || d.Changed != 1 || d.Lost.Count != 2 || d.Back.Count != 1 ||
		!slices.Equal(d.Lost.Named, []string{"PersistentVolumeClaim a/data", "Deployment a/web"}) ||
		!slices.Equal(d.Back.Named, []string{"Namespace old"}) {
		t.Errorf("compareKeys returned %+v, %v", d, err)
	}

	broken := errors.New("the member went away")
	if _, err := compareKeys(then, func(yield func(etcd.Key, error) bool) { yield(etcd.Key{}, broken) },
		10); !errors.Is(err, broken) {
		t.Errorf("a failing member is reported as %v", err)
	}
}

// TestCompareKeysAtRandom checks compareKeys against a set-based model on random input.
func TestCompareKeysAtRandom(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 1))
		var then, now []etcd.Key
		want := Difference{}
		for i := range 50 {
			k := etcd.Key{Name: "/registry/configmaps/" + string(rune('0'+i)), Revision: int64(r.IntN(20))}
			was := r.IntN(3) > 0
			is := r.IntN(3) > 0
			if was {
				then = append(then, k)
			}
			if is {
				now = append(now, k)
			}

			switch {
			case was && is && k.Revision > 10:
				want.Changed++
			case was && !is:
				want.Back.Count++
			case is && !was:
				want.Lost.Count++
			}
		}

		if got, err := compareKeys(keysOf(then...), keysOf(now...), 10); err != nil || got.Changed != want.Changed ||
			got.Lost.Count != want.Lost.Count || got.Back.Count != want.Back.Count {
			t.Fatalf("seed %d: %+v, %v; want %+v", seed, got, err, want)
		}
	}
}

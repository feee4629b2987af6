package etcd_test

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/client/etcd/etcdtest"
)

const firstSegment = "0000000000000000-0000000000000000.wal"

// The segment in testdata was written by a real etcd. The IDs and the index are those that etcd itself logged.
func TestRealSegment(t *testing.T) {
	segment, err := os.ReadFile("testdata/" + firstSegment)
	if err != nil {
		t.Fatal(err)
	}

	want := etcd.Owner{Member: "b5cfb4b33a06ff1", Cluster: "23f6d5027f66ce15"}
	if got, err := etcd.ReadOwner(bytes.NewReader(segment)); got != want || err != nil {
		t.Errorf("ReadOwner = %v, %v; want %v", got, err, want)
	}
	if got, err := etcd.ReadLastIndex(firstSegment, bytes.NewReader(segment)); got != 9 || err != nil {
		t.Errorf("ReadLastIndex = %d, %v; want 9", got, err)
	}

	// A damaged log must never look like the log of another member.
	for i := range 64 {
		for bit := range 8 {
			damaged := bytes.Clone(segment)
			damaged[i] ^= 1 << bit
			if got, err := etcd.ReadOwner(bytes.NewReader(damaged)); err == nil && got != want {
				t.Errorf("with bit %d of byte %d flipped, the owner is %v", bit, i, got)
			}
		}
		if got, err := etcd.ReadOwner(bytes.NewReader(segment[:i])); err == nil && got != want {
			t.Errorf("truncated after %d bytes, the owner is %v", i, got)
		}
	}
}

func TestReadLastIndex(t *testing.T) {
	for _, c := range []struct {
		name, file string
		entries    []uint64
		want       uint64
	}{
		{"overwritten entries", firstSegment, []uint64{1, 2, 3, 2}, 2},
		{"a later segment without entries", "0000000000000003-0000000000000100.wal", nil, 255},
	} {
		got, err := etcd.ReadLastIndex(c.file, strings.NewReader(etcdtest.Segment("a", "c", c.entries...)))
		if got != c.want || err != nil {
			t.Errorf("%s: got %d, %v; want %d", c.name, got, err, c.want)
		}
	}
}

func TestNewestSegment(t *testing.T) {
	const second = "0000000000000001-0000000000000100.wal"
	if got := etcd.NewestSegment([]string{"0.tmp", firstSegment, second, second + ".broken", "1.tmp"}); got != second {
		t.Errorf("got %q; want %q", got, second)
	}
}

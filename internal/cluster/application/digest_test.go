package application

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"path/filepath"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// storedSet loads a chart from testdata/stored, which has the directory shop, and its archives as earlier releases
// packed them with the compressors of Go 1.26 and 1.27.
func storedSet(t *testing.T, chart string) Set {
	t.Helper()
	c := loadChart(v1alpha1.Chart{Name: "shop", Chart: chart},
		func(path string) string { return filepath.Join("testdata/stored", path) })
	if c.Err != nil {
		t.Fatal(c.Err)
	}
	return Set{Charts: []Chart{c}}
}

func recompress(t *testing.T, archive []byte, level int) []byte {
	t.Helper()
	r, err := gzip.NewReader(bytes.NewReader(archive))
	if err != nil {
		t.Fatal(err)
	}
	var result bytes.Buffer
	w, _ := gzip.NewWriterLevel(&result, level) // the level is valid
	if _, err := io.Copy(w, r); errors.Join(err, w.Close()) != nil {
		t.Fatal("cannot compress the archive")
	}
	return result.Bytes()
}

func TestDigestIgnoresCompression(t *testing.T) {
	const want = "files-sha256:bc587c453894264d0e9478b33fa863cf967562ad7ce66dc74c1d1d3cff548cb5"
	for _, chart := range []string{"shop", "shop-go1.26.tgz", "shop-go1.27.tgz"} {
		s := storedSet(t, chart)
		if got := s.Digest(); got != want {
			t.Errorf("%s: Digest() = %s; want %s", chart, got, want)
		}
		for _, level := range []int{gzip.NoCompression, gzip.BestCompression} {
			s.Charts[0].Archive = recompress(t, s.Charts[0].Archive, level)
			if got := s.Compare(want); got != Unchanged {
				t.Errorf("%s at level %d: Compare() = %v; want Unchanged", chart, level, got)
			}
		}
	}

	edited := storedSet(t, "shop")
	edited.Charts[0].Archive = packed(t, tree{"shop/Chart.yaml": shopChart}.write(t))
	if got := edited.Compare(want); got != Changed {
		t.Errorf("without a template: Compare() = %v; want Changed", got)
	}
}

func TestCompareWithEarlierReleases(t *testing.T) {
	// Earlier releases stored these digests for the directory shop.
	const (
		go126 = "sha256:3a93e7ccb67dc15c7e892aa7c031abdf7779e6e4378029362475978482c081df"
		go127 = "sha256:74eb937240d743977cc92426a566230fc5b6195acaa3e1209acb9b5c527f561d"
	)
	directory := storedSet(t, "shop-go1.27.tgz") // fixed bytes, so that the test survives another compressor
	directory.Charts[0].FromDirectory = true

	for _, c := range []struct {
		name   string
		set    Set
		stored string
		want   Comparison
	}{
		{"same archive", storedSet(t, "shop-go1.26.tgz"), go126, Unchanged},
		{"replaced archive", storedSet(t, "shop-go1.27.tgz"), go126, Changed},
		{"directory, same compressor", directory, go127, Unchanged},
		{"directory, other compressor", storedSet(t, "shop"), go126, Unverifiable},
		{"unreadable manifest", Set{Charts: directory.Charts, Manifests: []Manifest{{Err: io.EOF}}}, go126, Changed},
		{"added chart", directory, "", Changed},
		{"removed chart", Set{}, go126, Changed},
		{"no entries", Set{}, "", Unchanged},
	} {
		if got := c.set.Compare(c.stored); got != c.want {
			t.Errorf("%s: Compare(%q) = %v; want %v", c.name, c.stored, got, c.want)
		}
	}
}

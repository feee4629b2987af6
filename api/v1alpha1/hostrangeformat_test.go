package v1alpha1

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/base/hostrange"
)

func TestFormattedRangesExpandToTheSameNames(t *testing.T) {
	forms := []string{"m%d", "m%02d", "m%03d", "m%d.dc1", "m1.dc%d", "%d", "m%x", "m99999999%d"}
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		names := []string{"m"}
		for range random.IntN(12) {
			form, first := forms[random.IntN(len(forms))], random.IntN(105)
			for i := range random.IntN(15) {
				names = append(names, fmt.Sprintf(form, first+i))
			}
		}

		random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		text := hostrange.Format(names)
		var got []string
		for item := range strings.SplitSeq(text, ", ") {
			expanded, err := Names(item)
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			got = append(got, expanded...)
		}

		slices.Sort(got)
		slices.Sort(names)
		if want := slices.Compact(names); !slices.Equal(got, want) {
			t.Fatalf("seed %d: %s expands to %v, want %v", seed, text, got, want)
		}
	}
}

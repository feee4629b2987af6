package resource_test

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
)

func TestDetailsSurviveEncoding(t *testing.T) {
	want := []string{"a,b", "c\nd", ""}
	b, err := json.Marshal(resource.Observed{State: resource.Present}.WithDetails(want))
	if err != nil {
		t.Fatal(err)
	}
	var o resource.Observed
	if err := json.Unmarshal(b, &o); err != nil {
		t.Fatal(err)
	}
	if got := resource.DetailsOf[[]string](o); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Hosts store observations in the format of earlier releases.
func TestObservationWithoutDetails(t *testing.T) {
	o := resource.Observed{State: resource.Absent}
	if b, err := json.Marshal(o); err != nil || string(b) != `{"state":"absent"}` {
		t.Errorf("encoded as %s, %v", b, err)
	}
	if got := resource.DetailsOf[[]string](o); got != nil {
		t.Errorf("details = %q", got)
	}
}

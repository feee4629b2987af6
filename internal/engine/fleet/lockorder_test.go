package fleet

import (
	"slices"
	"strings"
	"testing"
)

func TestLocksAreTakenInTheOrderOfAddresses(t *testing.T) {
	all := []string{"b.example", "10.0.0.10", "10.0.0.9", "a.example", "fd00::1"}
	slices.SortFunc(all, compareAddresses)
	if got := strings.Join(all, " "); got != "10.0.0.9 10.0.0.10 fd00::1 a.example b.example" {
		t.Errorf("the locking order is %s; want IP addresses in numeric order, then names", got)
	}
}

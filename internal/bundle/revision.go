package bundle

import (
	"fmt"
	"strconv"
)

// The range of Bundle.Revision.
const (
	FirstRevision = 1
	MaxRevision   = 1_000_000
)

// parseRevision returns the revision that a BundleRevisionAnnotation states. The annotation may be absent.
func parseRevision(annotation string) (int, error) {
	if annotation == "" {
		return FirstRevision, nil
	}
	revision, err := strconv.Atoi(annotation)
	if err != nil || revision < FirstRevision || revision > MaxRevision {
		return 0, fmt.Errorf("invalid bundle revision %.20q: expected a number from %d to %d", annotation,
			FirstRevision, MaxRevision)
	}
	return revision, nil
}

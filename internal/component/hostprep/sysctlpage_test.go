package hostprep

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// The manual lists every kernel parameter with its value, and states whether it is optional.
func TestKernelParametersPage(t *testing.T) {
	const path = "docs/reference/kernel-parameters.md"
	page, err := os.ReadFile("../../../" + path)
	if err != nil {
		t.Fatal(err)
	}

	for _, p := range parameters {
		value := p.value
		optional := "no"
		if p.limit {
			value = "at least " + value
		}
		if p.harmless != "" {
			optional = "yes"
		}
		if row := fmt.Sprintf("| `%s` | %s | %s |", p.name, value, optional); !strings.Contains(string(page), row) {
			t.Errorf("%s has no row %s", path, row)
		}
	}

	// The additional row is fs.nr_open, whose value depends on the cluster file.
	set, _, _ := strings.Cut(string(page), "## Parameters from other guides")
	if got, want := strings.Count(set, "\n| `"), len(parameters)+1; got != want {
		t.Errorf("%s lists %d parameters, want %d", path, got, want)
	}
}

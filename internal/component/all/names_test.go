package all

import "testing"

func TestComponentsHaveUniqueNames(t *testing.T) {
	seen := map[string]bool{}
	for i, one := range Declared() {
		if one.Name == "" || seen[one.Name] {
			t.Errorf("component %d has the name %q, which is empty or taken", i, one.Name)
		}
		seen[one.Name] = true
	}
}

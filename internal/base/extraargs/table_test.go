package extraargs

import "testing"

// Lookup finds only the first row of a name, and a reason without a program would never be shown.
func TestEveryFieldTakesEffect(t *testing.T) {
	seen := map[string]bool{}
	for _, f := range table {
		if seen[f.Name] && (f.List || f.Repeated || f.Off != nil || f.Files != nil) {
			t.Errorf("%s: move List, Repeated, Off and Files to the flag's first row", f.Name)
		}
		if f.RefusedFor == 0 && f.Instead+f.Why != "" {
			t.Errorf("%s has Instead or Why, but no RefusedFor", f.Name)
		}
		seen[f.Name] = true
	}
}

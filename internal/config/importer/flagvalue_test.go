package importer

import "testing"

func TestOnlyAFlagWithoutAValueMeansTrue(t *testing.T) {
	for flag, want := range map[string]string{"--profiling": "true", "--profiling=": "", "--profiling=false": "false"} {
		item := &node{kind: scalar, raw: flag}
		nameFlag(item)
		if got := item.kids[0].raw; got != want {
			t.Errorf("nameFlag(%q) gives the value %q; want %q", flag, got, want)
		}
	}
}

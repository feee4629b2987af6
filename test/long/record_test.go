package main

import (
	"maps"
	"strings"
	"testing"
)

func TestInvalidRecord(t *testing.T) {
	for _, line := range []string{"<<<<<<< HEAD", "a\t--output=x\t1", "a\tabcdef0\t-1", "a abcdef0 1"} {
		if _, err := parseRecord(recordHeader + line + "\n"); err == nil || !strings.Contains(err.Error(), "line 2") {
			t.Errorf("%q: got %v, want an error at line 2", line, err)
		}
	}
}

func FuzzRecord(f *testing.F) {
	f.Add(recordHeader + "TestA\tabcdef012345\t90\r\nrace\tFAILED\t3\n")
	f.Fuzz(func(t *testing.T, text string) {
		r, err := parseRecord(text)
		if err != nil {
			return
		}
		var tests []test
		for name := range r {
			tests = append(tests, test{Name: name})
		}
		if again, err := parseRecord(r.format(tests)); err != nil || !maps.Equal(r, again) {
			t.Errorf("%v was written and read as %v: %v", r, again, err)
		}
	})
}

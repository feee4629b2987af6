package main

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// checkEvidence returns an error unless the output of a command that succeeded shows that its tests ran. The go command
// also succeeds if a test is skipped, or if a pattern matches nothing.
func checkEvidence(t test, output string) error {
	skipped := regexp.MustCompile(`(?m)^ *--- SKIP: (\S+)`).FindStringSubmatch(output)
	if skipped != nil && !t.MaySkip {
		return fmt.Errorf("%s was skipped", skipped[1])
	}
	passes := regexp.MustCompile(`(?m)^--- PASS: \S+ |^Benchmark\S+\s+\d+\s`).FindAllString(output, -1)
	if len(passes) == 0 {
		return errors.New(`the output shows no passed test; check the pattern, and that "go test" has the flag -v`)
	}

	// An end-to-end test must pass under its exact name. For a shell command, each test or benchmark that its -run and
	// -bench flags name must pass.
	expected := []string{t.Name + " "} // the space prevents a match with a longer name
	if t.Run != "" {                   // a shell command
		selectorFlags := regexp.MustCompile(`[-.](run|bench)[ =]\S+`).FindAllString(t.Run, -1)
		expected = regexp.MustCompile(`(Test|Benchmark)\w+`).FindAllString(strings.Join(selectorFlags, " "), -1)
	}

	for _, name := range expected {
		if !strings.Contains(strings.Join(passes, "\n"), name) {
			return fmt.Errorf("no passed test matches %s", strings.TrimSpace(name))
		}
	}
	return nil
}

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	// logDir holds the output of the last two runs of each test.
	logDir = "bin/long"
	// journalDir holds the journals of the machines of failed tests.
	journalDir = "bin/journals"
	// failureLines is the number of lines that are printed from the log of a failed test. They include the
	// first failure, which an end-to-end test repeats last.
	failureLines = 50
)

// runner runs tests one at a time, because two clusters on one computer starve each other's etcd.
type runner struct {
	repo    repository
	catalog catalog
	out     io.Writer
}

// summary lists test names by result.
type summary struct{ passed, failed, notRun []string }

// run runs the tests that fit before the context's deadline, and continues after a failure. It tests a clone of HEAD,
// so a recorded commit is exactly what passed, and the work tree can be edited meanwhile.
func (r runner) run(ctx context.Context, tests []assessment) (err error) {
	dirty, err := r.repo.hasUncommittedChanges(ctx)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(r.repo.path(logDir), 0o755); err != nil {
		return err
	}
	clone, err := newCheckout(ctx, r.repo, r.catalog.Setups)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, clone.remove()) }()
	fmt.Fprintf(r.out, "Testing commit %s. Logs are in %s.\n", clone.commit, logDir)
	if dirty {
		fmt.Fprintln(r.out, "Warning: uncommitted changes are not tested.")
	}

	var results summary
	start := time.Now()
	for _, t := range runOrder(tests) {
		deadline, hasDeadline := ctx.Deadline()
		tooLong := hasDeadline && t.expectedTime() > time.Until(deadline)
		if ctx.Err() != nil || tooLong {
			results.notRun = append(results.notRun, t.Name)
			continue
		}
		if err := r.runAndRecord(ctx, clone, t.test, &results); err != nil {
			return err
		}
	}
	fmt.Fprintf(r.out, "\n%d passed, %d failed, %d not run, in %s.\n", len(results.passed), len(results.failed),
		len(results.notRun), time.Since(start).Round(time.Second))
	switch {
	case len(results.failed) > 0:
		return fmt.Errorf("these tests failed: %s", strings.Join(results.failed, " "))
	case errors.Is(ctx.Err(), context.Canceled):
		return errors.New("interrupted")
	}
	return nil
}

// buildBundles builds the bundles of the gate and of the weekly tests, so that other computers can copy the store.
func (r runner) buildBundles(ctx context.Context) (err error) {
	c, err := newCheckout(ctx, r.repo, r.catalog.Setups)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.remove()) }()

	for _, t := range r.catalog.Tests {
		if t.Bundle != "" && (t.Gate || t.Weekly) {
			if err := c.setUp(ctx, t.Bundle, r.out); err != nil {
				return fmt.Errorf("setup %s failed: %w", t.Bundle, err)
			}
		}
	}
	return nil
}

// runAndRecord runs one test, and adds its result to the record and to the summary. A failed test is not an error.
func (r runner) runAndRecord(ctx context.Context, c *checkout, t test, s *summary) error {
	logFile := r.repo.path(filepath.Join(logDir, t.Name+".log"))
	// Keep the previous log. Failed tests run first, so a new run would otherwise overwrite their logs at once.
	if err := os.Rename(logFile, logFile+".previous"); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	log, err := os.Create(logFile)
	if err != nil {
		return err
	}

	fmt.Fprintf(r.out, "%s RUN   %s\n", time.Now().Format(time.TimeOnly), t.Name)
	took, failure := c.run(ctx, t, log)
	if err := log.Close(); err != nil {
		return err
	}

	now := time.Now().Format(time.TimeOnly)
	// Record at least a second, because a duration of zero means that the test has never passed.
	result := row{commit: c.commit, duration: max(took.Round(time.Second), time.Second)}
	switch {
	case failure == nil:
		s.passed = append(s.passed, t.Name)
		fmt.Fprintf(r.out, "%s PASS  %s (%s)\n", now, t.Name, result.duration)
	case ctx.Err() != nil:
		// The test was cut short, which proves neither success nor failure.
		s.notRun = append(s.notRun, t.Name)
		fmt.Fprintf(r.out, "%s STOP  %s (%v)\n", now, t.Name, ctx.Err())
		return nil
	default:
		s.failed = append(s.failed, t.Name)
		result.commit = failedMark
		fmt.Fprintf(r.out, "%s FAIL  %s (%s): %v\n", now, t.Name, result.duration, failure)
		if err := printTail(r.out, logFile); err != nil {
			return err
		}
	}
	return updateRecord(r.repo.path(recordFile), r.catalog.Tests, t.Name, result)
}

func printTail(out io.Writer, file string) error {
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	lines := strings.Split(strings.TrimSpace(string(data)), "\n")
	for _, line := range lines[max(0, len(lines)-failureLines):] {
		fmt.Fprintf(out, "    %.300s\n", line)
	}
	return nil
}

// Command long runs the long tests that test/long.yaml lists, and records the results in test/passed.tsv. The Makefile
// calls it from the root of the repository. See docs/development/long-tests.md.
//
//	long status          print the failures, and the age of each pass
//	long gate            run the gate's tests that have not passed with this code
//	long gate 2/4        run all tests in the second of four shards of the gate
//	long weekly          run the weekly tests
//	long bundles         build the bundles of the gate and of the weekly tests
//	long stale MINUTES   run the failed tests and then the oldest, within a time budget
//	long run [TEST...]   run the named tests, or all
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"syscall"
	"time"
)

// maxMinutes limits the budget to one week.
const maxMinutes = 7 * 24 * 60

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := execute(ctx, repository{dir: "."}, os.Args[1:], os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "Error:", err)
		os.Exit(1)
	}
}

// execute reads the catalog of tests and their last results, and runs the subcommand that args select. The gate is the
// set of tests that the catalog marks as required for a release.
func execute(ctx context.Context, repo repository, args []string, out io.Writer) error {
	list, err := readCatalog(repo.path(catalogFile))
	if err != nil {
		return err
	}

	rows, err := readRecord(repo.path(recordFile))
	if err != nil {
		return err
	}
	commits, err := repo.describeCommits(ctx, rows)
	if err != nil {
		return err
	}

	tests := assess(list.Tests, rows, commits)
	r := runner{repo: repo, catalog: list, out: out}
	switch {
	case len(args) == 1 && args[0] == "status":
		return printStatus(out, tests, time.Now())
	case len(args) == 1 && args[0] == "gate":
		done, left := selectGate(tests)
		fmt.Fprintln(out, gateProgress(done, left))
		return r.run(ctx, left)
	case len(args) == 2 && args[0] == "gate":
		done, left := selectGate(tests)
		wholeGate := slices.Concat(done, left)
		tests, err = selectShard(ctx, repo, wholeGate, args[1])
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "Shard %s of the gate takes %s.\n", args[1], totalTime(tests))
		return r.run(ctx, tests)
	case len(args) == 1 && args[0] == "weekly":
		weekly, _ := partition(tests, func(a assessment) bool { return a.Weekly })
		return r.run(ctx, weekly)
	case len(args) == 1 && args[0] == "bundles":
		return r.buildBundles(ctx)
	case len(args) == 2 && args[0] == "stale":
		minutes, err := strconv.Atoi(args[1])
		if err != nil || minutes < 1 || minutes > maxMinutes {
			return fmt.Errorf("MINUTES is %q; use a number from 1 to %d", args[1], maxMinutes)
		}
		budget := time.Duration(minutes) * time.Minute
		ctx, cancel := context.WithTimeout(ctx, budget)
		defer cancel()
		return r.run(ctx, selectWithin(tests, budget))
	case len(args) > 0 && args[0] == "run":
		if tests, err = selectNamed(tests, args[1:]); err != nil {
			return err
		}
		return r.run(ctx, tests)
	}
	return errors.New("usage: long status | gate [SHARD] | weekly | bundles | stale MINUTES | run [TEST...]")
}

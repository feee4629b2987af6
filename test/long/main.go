// Command long runs the long tests that test/long.yaml lists, and records the results in test/passed.tsv. The Makefile
// calls it from the root of the repository. See docs/development/long-tests.md.
//
//	long status          print the failures, and the age of each pass
//	long gate            run the gate's tests that have not passed with this code
//	long weekly          run the weekly tests
//	long bundles         build the bundles of the gate and of the weekly tests
//	long stale MINUTES   run the failed tests and then the oldest, within a time budget
//	long run [TEST...]   run the named tests, or all
//
// With "-shard 2/4" before gate, weekly, stale or run, it divides that subcommand's tests among four computers, and
// runs the second part.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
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

	shard := ""
	if len(args) > 2 && args[0] == "-shard" {
		shard = args[1]
		args = args[2:]
	}
	tests := assess(list.Tests, rows, commits)
	r := runner{repo: repo, catalog: list, out: out}
	switch {
	case len(args) == 1 && args[0] == "status" && shard == "":
		return printStatus(out, tests, time.Now())
	case len(args) == 1 && args[0] == "bundles" && shard == "":
		return r.buildBundles(ctx)
	case len(args) == 1 && args[0] == "gate" && shard == "":
		done, left := selectGate(tests)
		fmt.Fprintln(out, gateProgress(done, left))
		return r.run(ctx, left)
	}

	tests, budget, err := selectCandidates(tests, args)
	if err != nil {
		return err
	}
	if shard != "" {
		if tests, err = selectShard(ctx, repo, tests, shard); err != nil {
			return err
		}
		fmt.Fprintf(out, "The tests of shard %s take %s.\n", shard, totalTime(tests))
	}
	if budget == 0 {
		return r.run(ctx, tests)
	}
	ctx, cancel := context.WithTimeout(ctx, budget)
	defer cancel()
	return r.run(ctx, selectWithin(tests, budget))
}

// selectCandidates returns all tests of the subcommand in args, whatever their last results, so that every computer
// divides the same tests into shards. budget is the subcommand's time limit, or 0 if it has none.
func selectCandidates(tests []assessment, args []string) (candidates []assessment, budget time.Duration, err error) {
	switch {
	case len(args) == 1 && args[0] == "gate":
		candidates, _ = partition(tests, func(a assessment) bool { return a.Gate })
		return candidates, 0, nil
	case len(args) == 1 && args[0] == "weekly":
		candidates, _ = partition(tests, func(a assessment) bool { return a.Weekly })
		return candidates, 0, nil
	case len(args) == 2 && args[0] == "stale":
		minutes, err := strconv.Atoi(args[1])
		if err != nil || minutes < 1 || minutes > maxMinutes {
			return nil, 0, fmt.Errorf("MINUTES is %q; use a number from 1 to %d", args[1], maxMinutes)
		}
		return tests, time.Duration(minutes) * time.Minute, nil
	case len(args) > 0 && args[0] == "run":
		candidates, err = selectNamed(tests, args[1:])
		return candidates, 0, err
	}
	return nil, 0, errors.New("usage: long status | bundles | [-shard 2/4] (gate | weekly | stale MINUTES | run [TEST...])")
}

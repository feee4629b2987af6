package main

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"testing"
)

func TestWorkflowRunsEachGateTestOnceInBalancedShards(t *testing.T) {
	c, err := readCatalog(filepath.Join(root, catalogFile))
	if err != nil {
		t.Fatal(err)
	}
	rows, err := readRecord(filepath.Join(root, recordFile))
	if err != nil {
		t.Fatal(err)
	}

	workflow, err := os.ReadFile(filepath.Join(root, ".github/workflows/weekly.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	jobs := regexp.MustCompile(`test-gate SHARD=(\S+)`).FindAllStringSubmatch(string(workflow), -1)
	if len(jobs) == 0 {
		t.Fatal("the workflow does not run the gate")
	}

	_, gate := selectGate(assess(c.Tests, rows, nil))
	shards := divide(gate, rows, len(jobs))
	runs := map[string]int{}
	for i, shard := range shards {
		if want := fmt.Sprintf("%d/%d", i+1, len(jobs)); jobs[i][1] != want {
			t.Errorf("the workflow runs shard %s, want %s", jobs[i][1], want)
		}
		if len(shard) > 1 && totalTime(shard).Seconds() > 1.05*totalTime(gate).Seconds()/float64(len(jobs)) {
			t.Errorf("shard %s takes %s of %s", jobs[i][1], totalTime(shard), totalTime(gate))
		}
		for _, a := range shard {
			runs[a.Name]++
		}
	}

	for _, a := range gate {
		if runs[a.Name] != 1 {
			t.Errorf("%s runs %d times", a.Name, runs[a.Name])
		}
	}

	if slices.Reverse(gate); !reflect.DeepEqual(divide(gate, rows, len(jobs)), shards) {
		t.Error("the shards depend on the order of the tests")
	}
}

func TestShardsIgnoreLocalResults(t *testing.T) {
	p := newProject(t, `tests:
- {name: a, run: sh pass, gate: true}
- {name: b, run: sh pass, gate: true}
- {name: new, run: sh pass, gate: true}
- {name: other, run: "false"}`)
	p.write(recordFile, "a\t0123456789ab\t200\nb\t0123456789ab\t300\n")
	p.commit()
	for range 2 {
		p.expect("-shard 1/2 gate", true, "PASS  new.*1 passed")
		p.expect("-shard 2/2 gate", true, "PASS  a.*PASS  b.*2 passed")
	}

	for _, shard := range []string{"0/2", "3/2", "1/4", "1", "a/b", "1/2/3", "1/99999999999999999999"} {
		p.expect("-shard "+shard+" gate", false, "use 2/4.*at most 3")
	}
}

func TestEverySelectionCanBeSharded(t *testing.T) {
	p := newProject(t, `tests:
- {name: a, run: sh pass, weekly: true}
- {name: b, run: sh pass, weekly: true}
- {name: c, run: sh pass}`)
	p.write(recordFile, "a\t0123456789ab\t10\nb\t0123456789ab\t20\nc\t0123456789ab\t40\n")
	p.commit()
	p.expect("-shard 1/2 run", true, "PASS  c.*1 passed")
	p.expect("-shard 2/2 run", true, "PASS  a.*PASS  b.*2 passed")
	p.expect("-shard 2/2 run a c", true, "PASS  a.*1 passed")
	p.expect("-shard 1/2 weekly", true, "PASS  b.*1 passed")
	p.expect("-shard 1/2 stale 1", true, "PASS  c.*1 passed")
	p.expect("-shard 1/2 status", false, "usage")
}

func TestBundlesOfScheduledTestsAreBuiltOnce(t *testing.T) {
	p := newProject(t, `
setups: {one: mkdir made, two: test ! -e broken, unused: "false"}
tests:
- {name: a, run: "false", gate: true, bundle: one, needs: [unused]}
- {name: b, run: "false", gate: true, bundle: one}
- {name: c, run: sh pass, weekly: true, bundle: two}
- {name: d, run: "false", bundle: unused}`)
	p.commit()
	p.expect("bundles", true, "^=== SETUP one\n=== SETUP two\n$")
	p.expect("weekly", true, "PASS  c.*1 passed, 0 failed")
	p.write("broken", "")
	p.commit()
	p.expect("bundles", false, "setup two failed")
}

package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	recordFile   = "test/passed.tsv"
	recordHeader = "test\tcommit\tseconds\n"

	// failedMark and neverMark take the place of the commit in a row.
	failedMark = "FAILED"
	neverMark  = "NEVER"
)

// row is the last result of a test.
type row struct {
	commit   string
	duration time.Duration
}

func (r row) failed() bool { return r.commit == failedMark }
func (r row) passed() bool { return r.commit != failedMark && r.commit != neverMark }

// record holds the rows of test/passed.tsv by test name.
type record map[string]row

// row returns the row of a test, even if the test has never run.
func (r record) row(name string) row {
	if found, ok := r[name]; ok {
		return found
	}
	return row{commit: neverMark}
}

func readRecord(path string) (record, error) {
	data, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	r, err := parseRecord(string(data))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return r, nil
}

// parseRecord parses the content of test/passed.tsv. After the header, each line has a test's name, the commit at which
// it passed or a mark, and its duration in seconds.
func parseRecord(text string) (record, error) {
	rowPattern := regexp.MustCompile(`^([-\w]+)\t([0-9a-f]{7,64}|` + failedMark + `|` + neverMark + `)\t(\d{1,7})$`)
	r := record{}
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSuffix(line, "\r")
		if line == "" || line+"\n" == recordHeader {
			continue
		}
		fields := rowPattern.FindStringSubmatch(line)
		if fields == nil {
			return nil, fmt.Errorf("line %d is not a name, a commit and seconds, separated by tabs: %.80q", i+1, line)
		}
		seconds, _ := strconv.Atoi(fields[3]) // The pattern allows only digits.
		r[fields[1]] = row{commit: fields[2], duration: time.Duration(seconds) * time.Second}
	}
	return r, nil
}

// format returns one row for each test, in the catalog's order. Rows of deleted tests are dropped.
func (r record) format(tests []test) string {
	var b strings.Builder
	b.WriteString(recordHeader)
	for _, t := range tests {
		fmt.Fprintf(&b, "%s\t%s\t%.0f\n", t.Name, r.row(t.Name).commit, r.row(t.Name).duration.Seconds())
	}
	return b.String()
}

// updateRecord replaces one row. It reads the file again, because a merge may have changed it while the test ran.
func updateRecord(path string, tests []test, name string, result row) error {
	r, err := readRecord(path)
	if err != nil {
		return err
	}

	if !result.passed() {
		// Keep the recorded duration: neither an early failure nor a timeout tells how long the test needs to pass.
		result.duration = r.row(name).duration
	}
	r[name] = result
	if err := os.WriteFile(path+".new", []byte(r.format(tests)), 0o644); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

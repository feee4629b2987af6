package main

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// repository is a Git work tree.
type repository struct{ dir string }

func (r repository) path(file string) string { return filepath.Join(r.dir, file) }

func (r repository) git(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "git", args...)
	var stderr bytes.Buffer
	cmd.Dir = r.dir
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(stderr.Bytes()))
	}
	return strings.TrimSpace(string(out)), nil
}

// commitInfo describes a commit at which a test passed.
type commitInfo struct {
	committed time.Time
	// sameCode is set if HEAD differs from the commit at most in the record, in Markdown pages and in their pictures.
	sameCode bool
}

// describeCommits describes each commit in rows. It omits commits that the repository does not contain, such as those
// that a rebase replaced.
func (r repository) describeCommits(ctx context.Context, rows record) (map[string]commitInfo, error) {
	commits := map[string]commitInfo{}
	for _, row := range rows {
		if _, done := commits[row.commit]; done || !row.passed() {
			continue
		}
		date, err := r.git(ctx, "log", "-1", "--ignore-missing", "--format=%cI", row.commit)
		if err != nil {
			return nil, err
		}
		if date == "" { // the repository does not contain the commit
			continue
		}

		committed, err := time.Parse(time.RFC3339, date)
		if err != nil {
			return nil, fmt.Errorf("reading the date of commit %s: %w", row.commit, err)
		}

		// Changes to the record and to the documentation do not invalidate a pass.
		changedFiles, err := r.git(ctx, "diff", "--name-only", "--no-renames", row.commit, "HEAD", "--",
			":!"+recordFile, ":!*.md", ":!docs/pictures")
		if err != nil {
			return nil, err
		}
		commits[row.commit] = commitInfo{committed: committed, sameCode: changedFiles == ""}
	}
	return commits, nil
}

// hasUncommittedChanges reports whether the work tree differs from HEAD, apart from the record.
func (r repository) hasUncommittedChanges(ctx context.Context) (bool, error) {
	out, err := r.git(ctx, "status", "--porcelain", "--", ".", ":!"+recordFile)
	return out != "", err
}

// cloneHead checks out HEAD in dir, and returns the commit.
func (r repository) cloneHead(ctx context.Context, dir string) (string, error) {
	commit, err := r.git(ctx, "rev-parse", "--short=12", "HEAD")
	if err != nil {
		return "", err
	}
	if _, err := r.git(ctx, "clone", "--quiet", "--shared", "--no-checkout", ".", dir); err != nil {
		return "", err
	}
	_, err = repository{dir}.git(ctx, "checkout", "--quiet", "--detach", commit)
	return commit, err
}

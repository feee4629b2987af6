package files

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"
)

// countedTree counts how often each file is opened.
type countedTree struct {
	tree
	mu     sync.Mutex
	opened map[string]int
}

func (c *countedTree) OpenFile(name string, flag int, mode fs.FileMode) (*os.File, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.opened[name]++
	return c.tree.OpenFile(name, flag, mode)
}

// The passwd file is read once, even by concurrent callers, and again after any kind of change.
func TestLocalOwnersAreReadOnce(t *testing.T) {
	root := t.TempDir()
	passwd := filepath.Join(root, "etc/passwd")
	me := strconv.Itoa(os.Getuid())
	then := time.Now().Add(-time.Hour)
	write := func(file, text string, at time.Time) {
		t.Helper()
		// File timestamps have a granularity of up to 10 ms, so set them explicitly. Real changes are not that fast.
		if err := errors.Join(os.WriteFile(file, []byte(text), 0o644), os.Chtimes(file, at, at)); err != nil {
			t.Fatal(err)
		}
	}

	if err := os.Mkdir(filepath.Join(root, "etc"), 0o755); err != nil {
		t.Fatal(err)
	}
	write(passwd, "anna:x:"+me+":\n", then)
	l, err := NewLocal(root)
	if err != nil {
		t.Fatal(err)
	}
	counted := &countedTree{tree: l.tree, opened: map[string]int{}}
	l.tree = counted
	defer func() { _ = l.tree.Close() }()

	is := func(what, owner string, opened int) {
		t.Helper()
		var all sync.WaitGroup
		for range 3 {
			all.Go(func() {
				if i, err := l.Stat("/etc"); err != nil || i.Owner != owner {
					t.Errorf("%s: the owner is %s, %v; want %s", what, i.Owner, err, owner)
				}
				if id, err := l.ownerID("/etc/passwd", owner); err != nil || strconv.Itoa(id) != me {
					t.Errorf("%s: the ID of %s is %d, %v", what, owner, id, err)
				}
			})
		}

		all.Wait()
		if got := counted.opened["etc/passwd"]; got != opened {
			t.Errorf("%s: the file was opened %d times, want %d", what, got, opened)
		}
	}

	is("first read", "anna", 1)
	write(passwd, "anne:x:"+me+":\n", then.Add(time.Second))
	is("changed mtime", "anne", 2)
	write(passwd+"-", "otto:x:"+me+":\n", then.Add(time.Second))
	if err := os.Rename(passwd+"-", passwd); err != nil {
		t.Fatal(err)
	}
	is("replaced file", "otto", 3)
	write(passwd, "ottilie:x:"+me+":\n", then.Add(time.Second))
	is("changed size", "ottilie", 4)

	// A symlink's target can change while the link does not.
	if err := os.Rename(passwd, passwd+".real"); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("passwd.real", passwd); err != nil {
		t.Fatal(err)
	}

	is("a link", "ottilie", 10)
	if err := os.Remove(passwd); err != nil {
		t.Fatal(err)
	}

	if id, err := l.ownerID("/etc/passwd", "ottilie"); err == nil {
		t.Errorf("without a passwd file, ottilie has ID %d", id)
	}
	if id, err := l.ownerID("/etc/passwd", "root"); err != nil || id != 0 {
		t.Errorf("without a passwd file, root has ID %d, %v", id, err)
	}
}

func TestParseOwners(t *testing.T) {
	got := parseOwners(
		"root:x:0:0:root:/root:/bin/sh\n\nbroken\n+::::\nshort:x:7\nmuch:x:4294967296:\nroot:x:5:\nlast:x:8:a,b")
	want := []localOwner{{"root", 0}, {"short", 7}, {"root", 5}, {"last", 8}}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

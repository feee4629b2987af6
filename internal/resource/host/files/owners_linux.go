package files

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/kubewright/kubewright/internal/base/limited"
)

// localOwners caches the users and groups from passwd(5) and group(5), because every Stat looks up one of each. It is
// safe for concurrent use.
type localOwners struct {
	mu     sync.Mutex
	byPath map[string]cachedOwners
}

// cachedOwners is the parsed content of one of the two files.
type cachedOwners struct {
	file   fileState
	owners []localOwner
}

// localOwner is a user or a group.
type localOwner struct {
	name string
	id   uint32
}

// fileState is the metadata that reveals whether a file has changed.
type fileState struct {
	device, inode uint64
	size          int64
	mtime, ctime  syscall.Timespec
}

// statFileState extracts the fileState from fi. It returns false if fi does not describe a real file.
func statFileState(fi fs.FileInfo) (s fileState, ok bool) {
	st, ok := fi.Sys().(*syscall.Stat_t)
	if !ok {
		return fileState{}, false
	}
	return fileState{device: uint64(st.Dev), inode: st.Ino, size: st.Size, mtime: st.Mtim, ctime: st.Ctim}, true
}

// readOwners returns the entries of passwd(5) or group(5) in order. Users and groups from a network directory are not
// included and must be given by numeric ID.
func (l Local) readOwners(file string) ([]localOwner, error) {
	l.owners.mu.Lock()
	defer l.owners.mu.Unlock()

	// Use the cached entries if the file is unchanged. For a symlink, Lstat returns the state of the link, which never
	// matches the cached file, so the file is read every time.
	if fi, err := l.tree.Lstat(l.treePath(file)); err == nil {
		cached, isCached := l.owners.byPath[file]
		if current, ok := statFileState(fi); ok && isCached && current == cached.file {
			return cached.owners, nil
		}
	}

	f, err := l.tree.OpenFile(l.treePath(file), os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return []localOwner{{name: "root", id: 0}}, nil
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()

	// Take the state before reading. If the file changes during the read, the cached state is then outdated and the
	// next call reads the file again.
	fi, err := f.Stat()
	if err != nil {
		return nil, err
	}

	b, err := limited.ReadAll(f, limited.Records)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", file, err)
	}
	owners := parseOwners(string(b))
	if state, ok := statFileState(fi); ok {
		if l.owners.byPath == nil {
			l.owners.byPath = map[string]cachedOwners{}
		}
		l.owners.byPath[file] = cachedOwners{file: state, owners: owners}
	}
	return owners, nil
}

// parseOwners parses passwd(5) or group(5). It skips malformed lines.
func parseOwners(text string) []localOwner {
	var owners []localOwner
	for line := range strings.Lines(text) {
		fields := strings.SplitN(strings.TrimRight(line, "\r\n"), ":", 4)
		if len(fields) < 3 {
			continue
		}
		if id, err := strconv.ParseUint(fields[2], 10, 32); err == nil {
			owners = append(owners, localOwner{name: fields[0], id: uint32(id)})
		}
	}
	return owners
}

// ownerName returns the name for a numeric ID, or the number itself if the ID has no name.
func (l Local) ownerName(file string, id uint32) (string, error) {
	owners, err := l.readOwners(file)
	for _, o := range owners {
		if o.id == id {
			return o.name, nil
		}
	}
	return strconv.FormatUint(uint64(id), 10), err
}

// ownerID returns the numeric ID that file, which is /etc/passwd or /etc/group, has for a name. An empty name means
// root, and a number stands for itself.
func (l Local) ownerID(file, name string) (int, error) {
	name = cmp.Or(name, "root")
	if id, err := strconv.ParseUint(name, 10, 31); err == nil {
		return int(id), nil
	}

	owners, err := l.readOwners(file)
	if err != nil {
		return -1, err
	}
	for _, o := range owners {
		if o.name == name {
			return int(o.id), nil
		}
	}
	return -1, fmt.Errorf("%s has no entry for %s; create one, or use a numeric ID", file, name)
}

// Package owned keeps a host's records of the resources that Kubewright installed, the files that they replaced, and
// the restarts that are pending.
package owned

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/records"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

// The files below resource.Dir in which the agent keeps its records.
const (
	// ListFile holds the entries.
	ListFile  = records.OwnedFile
	keptDir   = resource.Dir + "/kept" // contents of replaced files, by digest
	marksFile = records.PendingFile
)

// Entry records a resource that Kubewright manages on the host.
type Entry struct {
	ID       resource.ID       `json:"id"`
	Resource resource.Encoded  `json:"resource"`
	Previous resource.Observed `json:"previous"`
	// Confirmed is a later specification that was in effect without being applied. Removal still uses Resource.
	Confirmed *resource.Encoded `json:"confirmed,omitempty"`
	// Found is true if the resource was already in the desired state before Kubewright touched it. Removal leaves such
	// a resource in place.
	Found bool `json:"found,omitempty"`
	// Directories lists the directories created for the resource, deepest first. They are removed with it if they are
	// empty.
	Directories []string `json:"directories,omitempty"`
}

// mark records a pending restart: the resources in By changed during the boot named by Boot, and the change takes
// effect when the resource ID is applied.
type mark struct {
	ID   resource.ID   `json:"id"`
	By   []resource.ID `json:"by"`
	Boot string        `json:"boot"`
}

// List is the host's record of the resources that Kubewright installed, in order, with their previous state. Each
// entry is written before its resource is applied. If the list is lost, the resources are merely forgotten, so nothing
// is removed by mistake.
type List struct {
	files resource.Files

	mu      sync.Mutex
	loaded  bool
	entries []Entry
	marks   []mark
}

// NewList returns the list of a host. It is read on first use.
func NewList(files resource.Files) *List { return &List{files: files} }

// private makes a file readable only by root, because replaced content may be secret.
var private = resource.Attributes{Mode: 0o600}

func (l *List) load() error {
	if l.loaded {
		return nil
	}
	if err := l.read(ListFile, &l.entries); err != nil {
		return err
	}
	// Lost restarts must not block repairs, renewals or a reset. The plan and status warn about the damaged file.
	if l.read(marksFile, &l.marks) != nil {
		l.marks = nil
	}
	l.loaded = true
	return nil
}

// read decodes a JSON file of the records into v. If the file does not exist, it leaves v unchanged.
func (l *List) read(file string, v any) error {
	r, err := l.files.Open(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }()

	b, err := limited.ReadAll(r, limited.Records)
	if err != nil {
		return fmt.Errorf("reading %s: %w", file, err)
	}
	if err := json.Unmarshal(b, v); err != nil {
		return fmt.Errorf(
			"cannot parse %s: %w. If you cannot repair it, move it away; what Kubewright has installed so far then "+
				"stays on the host, even after a reset", file, err)
	}
	return nil
}

func (l *List) write(file string, v any) error {
	b, err := json.Marshal(v) // compact, so that the data compares equal when it is read back
	if err != nil {
		return err
	}
	if err := l.files.Mkdir(resource.Dir, resource.Attributes{Mode: 0o755}); err != nil {
		return err
	}
	return l.files.Write(file, private, bytes.NewReader(b))
}

func (l *List) find(id resource.ID) int {
	return slices.IndexFunc(l.entries, func(e Entry) bool { return e.ID == id })
}

// Add records a resource before it is applied: its current specification, and its state before Kubewright first changed
// it.
func (l *List) Add(r resource.Resource, before resource.Observed) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.load(); err != nil {
		return err
	}
	encoded, err := resource.Encode(r)
	if err != nil {
		return err
	}

	i := l.find(r.ID())
	recorded := i >= 0
	if recorded && bytes.Equal(l.entries[i].Resource.Spec, encoded.Spec) {
		// Only drift is being repaired, so keep the original previous state.
		if !l.entries[i].confirm(encoded) {
			return nil
		}
		return l.write(ListFile, l.entries)
	}
	if recorded && !l.entries[i].Found { // changed before, so the original state is already saved
		l.entries[i].Resource = encoded
		l.entries[i].Confirmed = nil
		return l.write(ListFile, l.entries)
	}

	entry := Entry{ID: r.ID(), Resource: encoded, Previous: remembered(before)}
	// Save the files that the resource replaces, and note the directories that it creates, so that it can be undone.
	if keeper, ok := r.(resource.Keeper); ok {
		for _, file := range keeper.Keeps() {
			if err := l.saveCopy(file); err != nil {
				return err
			}
			if entry.Directories, err = l.missingParents(file, entry.Directories); err != nil {
				return err
			}
		}
	}

	if recorded {
		l.entries[i] = entry // the resource was adopted unchanged, and is now modified for the first time
	} else {
		l.entries = append(l.entries, entry)
	}
	return l.write(ListFile, l.entries)
}

// remembered returns the part of an observation that is stored.
func remembered(o resource.Observed) resource.Observed {
	o.Text = ""
	o.Note = ""
	o.Warning = ""
	o.Remedy = ""
	o.Pending = nil
	return o
}

// missingParents returns the parent directories of file that do not exist, deepest first, followed by known.
func (l *List) missingParents(file string, known []string) ([]string, error) {
	var missingDirs []string
	for dir := path.Dir(file); dir != "/" && !strings.HasPrefix(dir+"/", resource.Dir+"/"); dir = path.Dir(dir) {
		_, err := l.files.Stat(dir)
		if err == nil || slices.Contains(known, dir) {
			break
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		missingDirs = append(missingDirs, dir)
	}
	return append(missingDirs, known...), nil
}

// Found is a resource that was already in the desired state, with its observation.
type Found struct {
	resource.Resource
	Observed resource.Observed
}

// Adopt records resources that were already in the desired state. In an existing record, it only sets Confirmed or,
// for a Pod resource (UndoFirst), the specification.
func (l *List) Adopt(found []Found) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.load(); err != nil {
		return err
	}

	dirty := false
	for _, r := range found {
		encoded, err := resource.Encode(r.Resource)
		if err != nil {
			return err
		}

		i := l.find(r.ID())
		recorded := i >= 0
		isPodResource := kinds.TraitsOf(r.ID()).UndoOrder == resource.UndoFirst
		if recorded && !isPodResource {
			changed := l.entries[i].confirm(encoded)
			dirty = dirty || changed
			continue
		}
		if recorded {
			// A Pod resource never differs from the desired state, so Add never updates its record. Its specification
			// must still be current, because the way to stop the Pods changes with the runtime.
			l.entries[i].Resource = encoded
			dirty = true
			continue
		}

		l.entries = append(l.entries, Entry{ID: r.ID(), Resource: encoded, Previous: remembered(r.Observed),
			Found: true})
		dirty = true
	}

	if !dirty {
		return nil
	}
	return l.write(ListFile, l.entries)
}

// saveCopy saves a copy of a regular file, from which Kept can read it. It does nothing for a missing file or another
// type of file.
func (l *List) saveCopy(file string) error {
	info, err := l.files.Stat(file)
	if errors.Is(err, fs.ErrNotExist) || (err == nil && !info.Type.IsRegular()) {
		return nil
	}
	if err != nil {
		return err
	}

	// The file is read twice, because a binary may be too large for memory.
	sum := sha256.New()
	if err := l.withFile(file, func(r io.Reader) error {
		_, err := io.Copy(sum, r)
		return err
	}); err != nil {
		return err
	}
	if err := l.files.Mkdir(keptDir, resource.Attributes{Mode: 0o700}); err != nil {
		return err
	}
	saved := keptPath(resource.HashDigest(sum))
	return l.withFile(file, func(r io.Reader) error { return l.files.Write(saved, private, r) })
}

func (l *List) withFile(file string, use func(io.Reader) error) error {
	r, err := l.files.Open(file)
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }()
	return use(r)
}

// ReadFile reads a file of any size, unlike resource.ReadFile.
func ReadFile(files resource.Files, file string) ([]byte, error) {
	r, err := files.Open(file)
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }()
	content, err := limited.ReadAll(r, limited.Records)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", file, err)
	}
	return content, nil
}

func keptPath(digest string) string { return path.Join(keptDir, strings.TrimPrefix(digest, "sha256:")) }

// Kept opens the saved content of a replaced file.
func (l *List) Kept(digest string) (io.ReadCloser, error) { return l.files.Open(keptPath(digest)) }

// IDs returns the IDs of all recorded resources. If the records are damaged, it returns the IDs that it could read, and
// an error.
func (l *List) IDs() ([]resource.ID, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	err := l.load()
	ids := lists.Map(l.entries, func(e Entry) resource.ID { return e.ID })
	return ids, err
}

// Entry returns the record of a resource, or nil if there is none.
func (l *List) Entry(id resource.ID) (*Entry, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.load(); err != nil {
		return nil, err
	}
	if i := l.find(id); i >= 0 {
		return new(l.entries[i]), nil
	}
	return nil, nil
}

// Drop deletes the record of a removed resource. Each directory in leftDirs, which could not be removed, is handed over
// to another resource that has files in it.
func (l *List) Drop(id resource.ID, leftDirs []string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.load(); err != nil {
		return err
	}

	for i := range l.entries {
		e := &l.entries[i]
		if e.ID == id || len(leftDirs) == 0 {
			continue
		}
		r, err := kinds.Decode(e.Resource)
		keeper, ok := r.(resource.Keeper)
		if err != nil || !ok {
			continue // no files of this resource are known
		}

		// Move the directories in which this resource has files from leftDirs to its own record.
		leftDirs = slices.DeleteFunc(leftDirs, func(dir string) bool {
			hasFilesInDir := slices.ContainsFunc(keeper.Keeps(), func(p string) bool {
				return strings.HasPrefix(p, dir+"/")
			})
			if hasFilesInDir && !slices.Contains(e.Directories, dir) {
				e.Directories = append(e.Directories, dir)
			}
			return hasFilesInDir
		})

		// Deepest first: a directory has a longer path than its parent.
		slices.SortFunc(e.Directories,
			func(a, b string) int { return cmp.Or(cmp.Compare(len(b), len(a)), cmp.Compare(a, b)) })
	}
	l.entries = slices.DeleteFunc(l.entries, func(e Entry) bool { return e.ID == id })
	return l.write(ListFile, l.entries)
}

// Unwanted returns the recorded resources that are not wanted, in removal order. Resources that run on top of others
// (UndoFirst) come first, and those that other removals may need (UndoLast) come last. The rest are in
// reverse order of installation, except that a service which ran before Kubewright follows the resources that it reads.
func (l *List) Unwanted(wanted map[resource.ID]bool) ([]resource.ID, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.load(); err != nil {
		return nil, err
	}

	var first, middle, final []resource.ID
	after := map[resource.ID][]resource.ID{} // resources to remove right after the key
	for _, e := range slices.Backward(l.entries) {
		if wanted[e.ID] {
			continue
		}

		switch kinds.TraitsOf(e.ID).UndoOrder {
		case resource.UndoFirst:
			first = append(first, e.ID)
			continue
		case resource.UndoLast:
			final = append(append(final, e.ID), after[e.ID]...)
			continue
		}

		if trigger := l.lastTrigger(e, wanted); trigger != (resource.ID{}) {
			after[trigger] = append(after[trigger], e.ID)
			continue
		}
		middle = append(middle, e.ID)
		middle = append(middle, after[e.ID]...)
	}
	return slices.Concat(first, middle, final), nil
}

// lastTrigger returns the resource after which the service e must be undone, so that the service restarts with all of
// its inputs restored. Among the unwanted resources that the service reads, that is the one which is removed last. It
// returns the zero ID if there is none, or if e is not a service that ran before Kubewright managed it.
func (l *List) lastTrigger(e Entry, wanted map[resource.ID]bool) resource.ID {
	r, err := kinds.Decode(e.Resource)
	service, ok := r.(resource.Triggered)
	if err != nil || !ok || !service.Ran(e.Previous) {
		return resource.ID{}
	}

	// Entries are removed in reverse order, so the first match is removed last.
	for _, other := range l.entries {
		if other.ID == e.ID {
			break // later entries are removed before e anyway
		}
		if !wanted[other.ID] && slices.Contains(service.TriggeredBy(), other.ID) {
			return other.ID
		}
	}
	return resource.ID{}
}

// Mark records a pending restart for each of readers that depends on the resource with the ID changing. It is called
// before the change, so that an interruption cannot lose the restart. boot is the current boot ID.
func (l *List) Mark(changing resource.ID, readers []resource.Resource, boot string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.load(); err != nil {
		return err
	}

	dirty := false
	for _, r := range readers {
		triggered, ok := r.(resource.Triggered)
		if !ok || (!slices.Contains(triggered.TriggeredBy(), changing) && !resource.Reads(r, changing)) {
			continue
		}

		i := slices.IndexFunc(l.marks, func(m mark) bool { return m.ID == r.ID() })
		if i < 0 {
			l.marks = append(l.marks, mark{ID: r.ID()})
			i = len(l.marks) - 1
		}
		m := &l.marks[i]
		if m.Boot != boot { // the reboot has completed the restarts that were pending before it
			m.Boot = boot
			m.By = nil
			dirty = true
		}
		if !slices.Contains(m.By, changing) {
			m.By = append(m.By, changing)
			dirty = true
		}
	}

	if !dirty {
		return nil
	}
	return l.write(marksFile, l.marks)
}

// Resources returns all recorded resources.
func (l *List) Resources() ([]resource.Resource, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.load(); err != nil {
		return nil, err
	}
	return lists.TryMap(l.entries, func(e Entry) (resource.Resource, error) { return kinds.Decode(e.Resource) })
}

// Unmark clears the pending restart of a resource.
func (l *List) Unmark(id resource.ID) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.load(); err != nil {
		return err
	}
	n := len(l.marks)
	l.marks = slices.DeleteFunc(l.marks, func(m mark) bool { return m.ID == id })
	if len(l.marks) == n {
		return nil
	}
	return l.write(marksFile, l.marks)
}

// Pending returns the resources that changed since r was last applied. Marks from an earlier boot do not count, because
// everything has been restarted since.
func (l *List) Pending(r resource.Resource, boot string) ([]resource.ID, error) {
	if _, ok := r.(resource.Triggered); !ok {
		return nil, nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.load(); err != nil {
		return nil, err
	}

	for _, m := range l.marks {
		if m.ID == r.ID() && m.Boot == boot {
			return m.By, nil
		}
	}
	return nil, nil
}

package agent

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

// The files below resource.Dir in which the agent keeps its records.
const (
	ownedFile = resource.Dir + "/owned.json"
	keptDir   = resource.Dir + "/kept"         // contents of replaced files, by digest
	marksFile = resource.Dir + "/pending.json" // changes whose dependent services have not been restarted yet
)

// entry records a resource that Kubewright manages on the host.
type entry struct {
	ID       resource.ID       `json:"id"`
	Resource resource.Encoded  `json:"resource"`
	Previous resource.Observed `json:"previous"`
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

// ownedList is the host's record of the resources that Kubewright installed, in order, with their previous state. Each
// entry is written before its resource is applied. If the list is lost, the resources are merely forgotten, so nothing
// is removed by mistake.
type ownedList struct {
	files resource.Files

	mu      sync.Mutex
	loaded  bool
	entries []entry
	marks   []mark
}

// private makes a file readable only by root, because replaced content may be secret.
var private = resource.Attributes{Mode: 0o600}

func (l *ownedList) load() error {
	if l.loaded {
		return nil
	}
	if err := l.read(ownedFile, &l.entries); err != nil {
		return err
	}
	if err := l.read(marksFile, &l.marks); err != nil {
		return err
	}
	l.loaded = true
	return nil
}

func (l *ownedList) read(file string, v any) error {
	r, err := l.files.Open(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }()
	b, err := io.ReadAll(r)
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

func (l *ownedList) write(file string, v any) error {
	b, err := json.Marshal(v) // compact, so that the data compares equal when it is read back
	if err != nil {
		return err
	}
	if err := l.files.Mkdir(resource.Dir, resource.Attributes{Mode: 0o755}); err != nil {
		return err
	}
	return l.files.Write(file, private, bytes.NewReader(b))
}

func (l *ownedList) find(id resource.ID) int {
	return slices.IndexFunc(l.entries, func(e entry) bool { return e.ID == id })
}

// add records a resource before it is applied: its current specification, and its state before Kubewright first changed
// it.
func (l *ownedList) add(r resource.Resource, before resource.Observed) error {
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
	if i >= 0 && bytes.Equal(l.entries[i].Resource.Spec, encoded.Spec) {
		return nil // only drift is being repaired, so keep the original previous state
	}
	if i >= 0 && !l.entries[i].Found {
		l.entries[i].Resource = encoded
		return l.write(ownedFile, l.entries)
	}
	e := entry{ID: r.ID(), Resource: encoded, Previous: remembered(before)}
	if k, ok := r.(resource.Keeper); ok {
		for _, p := range k.Keeps() {
			if err := l.keep(p); err != nil {
				return err
			}
			if e.Directories, err = l.missing(p, e.Directories); err != nil {
				return err
			}
		}
	}
	if i >= 0 {
		l.entries[i] = e // the resource was adopted unchanged, and is now modified for the first time
	} else {
		l.entries = append(l.entries, e)
	}
	return l.write(ownedFile, l.entries)
}

// remembered returns the part of an observation that is stored.
func remembered(o resource.Observed) resource.Observed {
	o.Text, o.Note, o.Warning, o.Remedy, o.Pending = "", "", "", "", nil
	return o
}

// missing returns the parent directories of file that do not exist, deepest first, followed by known.
func (l *ownedList) missing(file string, known []string) ([]string, error) {
	var lower []string
	for dir := path.Dir(file); dir != "/" && !strings.HasPrefix(dir+"/", resource.Dir+"/"); dir = path.Dir(dir) {
		_, err := l.files.Stat(dir)
		if err == nil || slices.Contains(known, dir) {
			break
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		lower = append(lower, dir)
	}
	return append(lower, known...), nil
}

// foundResource is a resource that was already in the desired state, with its observation.
type foundResource struct {
	resource.Resource
	observed resource.Observed
}

// adopt records resources that were already in the desired state.
func (l *ownedList) adopt(found []foundResource) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.load(); err != nil {
		return err
	}
	added := false
	for _, r := range found {
		i := l.find(r.ID())
		if _, runs := r.Resource.(resource.Runs); i >= 0 && !runs {
			continue
		}
		encoded, err := resource.Encode(r.Resource)
		if err != nil {
			return err
		}
		if i >= 0 { // Pod resources never show a difference, but the way to stop them changes with the runtime
			l.entries[i].Resource, added = encoded, true
			continue
		}
		l.entries = append(l.entries, entry{ID: r.ID(), Resource: encoded, Previous: remembered(r.observed),
			Found: true})
		added = true
	}
	if !added {
		return nil
	}
	return l.write(ownedFile, l.entries)
}

// keep saves a copy of a regular file, from which kept can read it.
func (l *ownedList) keep(file string) error {
	i, err := l.files.Stat(file)
	if errors.Is(err, fs.ErrNotExist) || err == nil && i.Type != 0 {
		return nil
	}
	if err != nil {
		return err
	}
	content, err := l.content(file)
	if err != nil {
		return err
	}
	if err := l.files.Mkdir(keptDir, resource.Attributes{Mode: 0o700}); err != nil {
		return err
	}
	return l.files.Write(keptPath(resource.DigestOf(content)), private, bytes.NewReader(content))
}

func (l *ownedList) content(file string) ([]byte, error) {
	r, err := l.files.Open(file)
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }()
	return io.ReadAll(r)
}

func keptPath(digest string) string { return path.Join(keptDir, strings.TrimPrefix(digest, "sha256:")) }

// kept opens the saved content of a replaced file.
func (l *ownedList) kept(digest string) (io.ReadCloser, error) { return l.files.Open(keptPath(digest)) }

// entry returns the record of a resource, or nil if there is none.
func (l *ownedList) entry(id resource.ID) (*entry, error) {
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

// drop deletes the record of a removed resource. Each directory in left, which could not be removed, is handed over to
// another resource that has files in it.
func (l *ownedList) drop(id resource.ID, left []string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.load(); err != nil {
		return err
	}
	for i := range l.entries {
		e := &l.entries[i]
		if e.ID == id || len(left) == 0 {
			continue
		}
		r, err := kinds.Decode(e.Resource)
		k, ok := r.(resource.Keeper)
		if err != nil || !ok {
			continue
		}
		left = slices.DeleteFunc(left, func(dir string) bool {
			below := slices.ContainsFunc(k.Keeps(), func(p string) bool { return strings.HasPrefix(p, dir+"/") })
			if below && !slices.Contains(e.Directories, dir) {
				e.Directories = append(e.Directories, dir)
			}
			return below
		})
		// Deepest first.
		slices.SortFunc(e.Directories,
			func(a, b string) int { return cmp.Or(cmp.Compare(len(b), len(a)), cmp.Compare(a, b)) })
	}
	l.entries = slices.DeleteFunc(l.entries, func(e entry) bool { return e.ID == id })
	return l.write(ownedFile, l.entries)
}

// unwanted returns the recorded resources that are not wanted, in removal order. Resources that run on top of others
// (resource.Runs) come first, and those that other removals may need (resource.UndoneLast) come last. The rest are in
// reverse order of installation, except that a service which ran before Kubewright follows the resources that it reads.
func (l *ownedList) unwanted(wanted map[resource.ID]bool) ([]resource.ID, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.load(); err != nil {
		return nil, err
	}
	var first, ids, end []resource.ID
	after := map[resource.ID][]resource.ID{} // resources to remove right after the key
	for _, e := range slices.Backward(l.entries) {
		if wanted[e.ID] {
			continue
		}
		if r, err := kinds.Decode(e.Resource); err == nil {
			if _, ok := r.(resource.Runs); ok {
				first = append(first, e.ID)
				continue
			}
			if _, ok := r.(resource.UndoneLast); ok {
				end = append(append(end, e.ID), after[e.ID]...)
				continue
			}
		}
		if last := l.lastTrigger(e, wanted); last != (resource.ID{}) {
			after[last] = append(after[last], e.ID)
			continue
		}
		ids = append(ids, e.ID)
		ids = append(ids, after[e.ID]...)
	}
	return slices.Concat(first, ids, end), nil
}

// lastTrigger applies to a service that ran before Kubewright managed it. Among the unwanted resources that the service
// reads, it returns the one that is removed last. Otherwise it returns the zero ID.
func (l *ownedList) lastTrigger(e entry, wanted map[resource.ID]bool) resource.ID {
	r, err := kinds.Decode(e.Resource)
	t, ok := r.(resource.Triggered)
	if err != nil || !ok || !t.Ran(e.Previous) {
		return resource.ID{}
	}
	for _, other := range l.entries {
		if other.ID == e.ID {
			break // later entries are removed before e anyway
		}
		if !wanted[other.ID] && slices.Contains(t.TriggeredBy(), other.ID) {
			return other.ID
		}
	}
	return resource.ID{}
}

// mark records a pending restart for each of readers that depends on the resource about to change. It is called before
// the change, so that an interruption cannot lose the restart.
func (l *ownedList) mark(changes resource.ID, readers []resource.Resource, boot string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.load(); err != nil {
		return err
	}
	dirty := false
	for _, r := range readers {
		t, ok := r.(resource.Triggered)
		if !ok || !slices.Contains(t.TriggeredBy(), changes) && !resource.Reads(r, changes) {
			continue
		}
		i := slices.IndexFunc(l.marks, func(m mark) bool { return m.ID == r.ID() })
		if i < 0 {
			l.marks = append(l.marks, mark{ID: r.ID()})
			i = len(l.marks) - 1
		}
		m := &l.marks[i]
		if m.Boot != boot {
			m.Boot, m.By = boot, nil
			dirty = true
		}
		if !slices.Contains(m.By, changes) {
			m.By = append(m.By, changes)
			dirty = true
		}
	}
	if !dirty {
		return nil
	}
	return l.write(marksFile, l.marks)
}

// resources returns all recorded resources.
func (l *ownedList) resources() ([]resource.Resource, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.load(); err != nil {
		return nil, err
	}
	var all []resource.Resource
	for _, e := range l.entries {
		r, err := kinds.Decode(e.Resource)
		if err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	return all, nil
}

// unmark clears the pending restart of a resource.
func (l *ownedList) unmark(id resource.ID) error {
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

// pending returns the resources that changed since r was last applied. Marks from an earlier boot do not count, because
// everything has been restarted since.
func (l *ownedList) pending(r resource.Resource, boot string) ([]resource.ID, error) {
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

// bootFile holds the kernel's random boot ID. Containers share it with their host, so bootID adds the start time of
// process 1.
const bootFile = "/proc/sys/kernel/random/boot_id"

// bootID returns an ID that changes whenever the host restarts.
func bootID(env *resource.Env) (string, error) {
	l := &ownedList{files: env.Files}
	boot, err := l.content(bootFile)
	if err != nil {
		return "", fmt.Errorf("reading the boot ID: %w", err)
	}
	id := strings.TrimSpace(string(boot))
	// The start time is field 22 in proc(5). The name in field 2 may contain anything, but is in parentheses.
	if stat, err := l.content("/proc/1/stat"); err == nil {
		if _, rest, ok := strings.Cut(string(stat), ") "); ok {
			if fields := strings.Fields(rest); len(fields) > 19 {
				id += "-" + fields[19]
			}
		}
	}
	return id, nil
}

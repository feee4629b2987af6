package settings

import (
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// Shared describes Kubewright's settings in a file to which other programs write too.
type Shared struct {
	Format Format `json:"format"`
	// Text is the whole file as it is without additions. It contains no secrets.
	Text string `json:"text"`
	// DropIns lists the drop-ins from the cluster file, which may override settings on purpose.
	DropIns []string `json:"dropIns,omitempty"`
}

// record stores the keys that Kubewright wrote to a file. Comments cannot, because other programs drop them.
// Without the record, only the handlers that follow HandlerMark are Kubewright's.
func record(file string) resource.Record[[]key] {
	return resource.Record[[]key]{Path: resource.Dir + "/settings-" + path.Base(file) + ".json"}
}

// Forget deletes the record of Kubewright's keys in a file.
func Forget(env *resource.Env, file string) error { return env.Files.Remove(record(file).Path) }

// state is a shared file on a host.
type state struct {
	// current is nil if the file has to be replaced: it is missing or invalid, has another version of the format, or
	// Kubewright has not taken it over.
	current tree
	// former lists the keys that Kubewright wrote last. They are a guess unless isRecorded is true.
	former     []key
	isRecorded bool
}

func (f Format) read(env *resource.Env, file string) (state, error) {
	former, err := record(file).Read(env)
	if err != nil {
		return state{}, err
	}
	if info, err := env.Files.Stat(file); err != nil || info.Type != 0 || info.Size > maxFile {
		return state{}, nil // the caller observes and replaces such a file
	}
	content, err := resource.ReadIfExists(env, file)
	if err != nil {
		return state{}, err
	}

	current := f.parse(content)
	if !reflect.DeepEqual(current["version"], f.layout().version) { // its settings would be misread
		current = nil
	}

	switch {
	case former != nil:
		return state{current: current, former: former, isRecorded: true}, nil
	case f.IsKubewrights(content):
		return state{current: current, former: f.unrecordedKeys(content)}, nil
	}
	return state{}, nil
}

// maxFile is the size limit of a configuration file in bytes.
const maxFile = 1 << 20

// Comparison tells how a file on a host differs from the wanted settings.
type Comparison struct {
	// InPlace is true if the file has all wanted settings, and none that are no longer wanted.
	InPlace bool
	// Recorded is true if the host's record lists exactly the wanted keys.
	Recorded bool
	// HasAdditions is true if the file has settings of others, which are kept.
	HasAdditions bool
	// Merged is the content with both the wanted settings and the additions. It is set only if the file has
	// additions and must change.
	Merged []byte
	// Own lists the present values of Kubewright's settings, in the form of Shared.Listing.
	Own string
	// Warning names the drop-ins that override settings. Remedy describes the fix.
	Warning, Remedy string

	former []key
}

// Listing returns a line for each wanted setting, except the lists to which others may add.
func (s Shared) Listing() string {
	wanted := s.wanted()
	return describe(wanted, s.exclusiveKeys(wanted))
}

func (s Shared) wanted() tree { return s.Format.parse([]byte(s.Text)) }

func (s Shared) exclusiveKeys(wanted tree) []key {
	return slices.DeleteFunc(keysOf(wanted), func(k key) bool { return k.isIn(s.Format.layout().additive) })
}

// Compare reads a file and its drop-ins, and compares them with the wanted settings.
func (s Shared) Compare(env *resource.Env, file string) (Comparison, error) {
	wanted := s.wanted()
	onHost, err := s.Format.read(env, file)
	if err != nil {
		return Comparison{}, err
	}

	c := Comparison{Recorded: onHost.isRecorded && reflect.DeepEqual(onHost.former, keysOf(wanted))}
	merged := wanted
	var dropped []key
	if onHost.current != nil {
		merged = s.Format.merge(onHost.current, wanted, onHost.former)
		dropped = s.Format.dropped(wanted, onHost.former)
		dropped = slices.DeleteFunc(dropped, func(k key) bool { return get(onHost.current, k) == nil })
		c.former = onHost.former
		c.InPlace = reflect.DeepEqual(merged, onHost.current)
		c.Own = describe(onHost.current, slices.Concat(s.exclusiveKeys(wanted), dropped))
	}

	c.HasAdditions = !reflect.DeepEqual(merged, wanted)
	if c.HasAdditions && !c.InPlace {
		if c.Merged, err = s.withHeader(merged); err != nil {
			return Comparison{}, fmt.Errorf("merging the settings in %s: %w", file, err)
		}
	}
	c.Warning, c.Remedy = s.overrides(s.Format.dropIns(env, file, merged), wanted, dropped)
	return c, nil
}

// withHeader encodes settings, after the comment with which Text starts.
func (s Shared) withHeader(t tree) ([]byte, error) {
	content, err := s.Format.encode(t)
	if header, _, _ := strings.Cut(s.Text, "\n"); strings.HasPrefix(header, "#") {
		content = append([]byte(header+"\n"), content...)
	}
	return content, err
}

// Update calls write, which changes the file, and records the wanted keys. While write runs, the record lists the
// former keys too, so that an interruption turns none of them into an addition.
func (s Shared) Update(env *resource.Env, file string, c Comparison, write func() error) error {
	keys := keysOf(s.wanted())
	if c.former != nil {
		if err := record(file).Write(env, slices.Concat(c.former, keys)); err != nil {
			return err
		}
	}
	if err := write(); err != nil {
		return err
	}
	return record(file).Write(env, keys)
}

// AddedHandlers returns the handlers that remain whichever handlers Kubewright writes: those that others added to the
// file, and those in its drop-ins. It skips the drop-ins in ignored.
func (f Format) AddedHandlers(env *resource.Env, file string, ignored []string) ([]string, error) {
	onHost, err := f.read(env, file)
	if err != nil {
		return nil, err
	}
	names := slices.DeleteFunc(f.handlersIn(onHost.current), func(name string) bool {
		return slices.ContainsFunc(onHost.former, func(k key) bool { return f.handlerOf(k) == name })
	})

	for _, d := range f.dropInsOf(env, file, onHost) {
		if !slices.Contains(ignored, d.path) {
			names = append(names, f.handlersIn(d.settings)...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// dropInsOf returns the drop-ins that a runtime reads once Kubewright's settings are in its file.
func (f Format) dropInsOf(env *resource.Env, file string, onHost state) []dropIn {
	return f.dropIns(env, file, tree{"imports": union(onHost.current["imports"], []any{ContainerdDropIns + "/*.toml"})})
}

// AddedDefault returns the handler that others have made the default, or "". Pods use it without naming it.
func (f Format) AddedDefault(env *resource.Env, file string) (string, error) {
	onHost, err := f.read(env, file)
	if err != nil {
		return "", err
	}

	k := f.layout().defaultHandler
	name := ""
	if !k.isIn(onHost.former) {
		name, _ = get(onHost.current, k).(string)
	}
	for _, d := range f.dropInsOf(env, file, onHost) {
		if overriding, isSet := get(d.settings, k).(string); isSet {
			name = overriding
		}
	}
	return name, nil
}

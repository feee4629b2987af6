package importer

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// written is a rendered cluster file and the fields that it contains.
type written struct {
	text    string
	byPath  map[string]*field  // by field path, as reported by validation
	targets map[*node][]string // the field paths that each source key was copied to
	notes   []string
}

// write renders the fields as YAML. It uses the YAML encoder so that strings are quoted where necessary.
func write(file *field) (*written, error) {
	w := &written{byPath: map[string]*field{}, targets: map[*node][]string{}}
	var b strings.Builder
	encoder := yaml.NewEncoder(&b)
	encoder.SetIndent(2)
	encoder.CompactSeqIndent()
	if err := errors.Join(encoder.Encode(w.node(file, "")), encoder.Close()); err != nil {
		return nil, fmt.Errorf("internal error: please report it: writing YAML: %w", err)
	}
	w.text = b.String()
	return w, nil
}

// node returns the YAML for a field at path and its descendants. It also records their paths, notes and source keys in
// w.
func (w *written) node(f *field, path string) *yaml.Node {
	w.byPath[path] = f
	if f.note != "" {
		w.notes = append(w.notes, f.note)
	}
	for _, n := range f.from {
		w.targets[n] = append(w.targets[n], path)
	}

	if f.value != nil {
		return scalarNode(f.value)
	}

	kids := slices.DeleteFunc(slices.Clone(f.kids), func(k *field) bool { return !k.isSet() })
	slices.SortStableFunc(kids, func(a, b *field) int { return cmp.Compare(a.rank, b.rank) })
	y := &yaml.Node{Kind: yaml.MappingNode}
	var joined []string
	for i, k := range kids {
		switch {
		case f.typ.Kind() == reflect.String: // a list in a string field, such as a flag, is joined with commas
			joined = append(joined, w.node(k, path).Value)
		case f.isList:
			y.Kind = yaml.SequenceNode
			y.Content = append(y.Content, w.node(k, fmt.Sprintf("%s[%d]", path, i)))
		default:
			y.Content = append(y.Content, scalarNode(k.name), w.node(k, strings.TrimPrefix(path+"."+k.name, ".")))
		}
	}

	if joined != nil {
		w.byPath[path] = f // the path refers to the field, not to its items
		return scalarNode(strings.Join(joined, ","))
	}

	isListItem := f.parent != nil && f.parent.isList
	// Short list items, lists of scalars and ssh sections are written on one line.
	if width(y) <= 90 && (isListItem || (f.isList && kids[0].value != nil) || f.name == "ssh") {
		y.Style = yaml.FlowStyle
	}
	return y
}

// width estimates the length of a node when it is written on one line.
func width(y *yaml.Node) int {
	n := len(y.Value) + 2
	for _, c := range y.Content {
		n += width(c)
	}
	return n
}

func scalarNode(value any) *yaml.Node {
	y := &yaml.Node{Kind: yaml.ScalarNode, Value: fmt.Sprint(value)}
	if text, ok := value.(string); ok {
		y.Tag = "!!str"
		if _, isSwitch := parseBool(text); isSwitch || text == "<<" || printable(text) != text {
			y.Style = yaml.DoubleQuotedStyle
		}
	}
	return y
}

// printable replaces non-printable characters, so that source text is safe in a one-line comment or on a terminal.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return '?'
	}, text)
}

// maxRounds limits the iterations of removeInvalid. One removal may cause another, but such chains are short.
const maxRounds = 8

// removeInvalid repeatedly removes the fields that validation rejects or warns about, until the file is valid or only
// the user can fix it. This way the importer does not duplicate the validation rules and follows changes to them.
func (c *conversion) removeInvalid() (*written, error) {
	for round := 0; ; round++ {
		output, err := write(c.file)
		if err != nil {
			return nil, err
		}
		if round == maxRounds {
			return output, nil
		}

		problems, warnings := validate(c.Output, output.text)
		removed := false
		for _, p := range append(slices.DeleteFunc(problems, isDeliberate), warnings...) {
			if c.removeCulprit(output, p) {
				removed = true
			}
		}
		if !removed {
			return output, nil
		}
	}
}

// removeCulprit removes the field that causes a validation problem in output, and reports whether there was such a
// field. The report gives the cause of the problem if that is known, and otherwise the message of the validation.
func (c *conversion) removeCulprit(output *written, problem v1alpha1.Problem) bool {
	f, cause := output.culprit(problem.Field)
	if f == nil || !f.isSet() {
		return false
	}

	if problem.Ignored() { // the field is unknown
		cause = cmp.Or(cause, f.ifUnknown)
	}
	reason := cmp.Or(cause, withoutPosition(problem))
	partOfTaint := f.parent.parent != nil && f.parent.parent.name == "taints"
	if partOfTaint {
		f = f.parent // remove the whole taint, because a partial one has another meaning
	}

	if fromSource := f.remove(reason); !fromSource {
		c.note("A value implied by %s was omitted: %s.", c.Format, reason)
	}
	return true
}

func withoutPosition(p v1alpha1.Problem) string {
	return strings.TrimPrefix(p.String(), fmt.Sprintf("%s:%d:%d: ", p.File, p.Line, p.Column))
}

// isDeliberate reports whether a problem is a risky setting that works, and that workloads may rely on. It stays in the
// file, so that the user decides.
func isDeliberate(p v1alpha1.Problem) bool {
	return p.Risk() == v1alpha1.KubeletReadOnlyPort || p.Risk() == v1alpha1.HostPortsAsNodePorts
}

// validate returns the errors and the warnings for a cluster file.
func validate(name, text string) (problems, warnings []v1alpha1.Problem) {
	_, warnings, err := v1alpha1.ParseWithWarnings(name, []byte(text))
	var invalid v1alpha1.InvalidError
	errors.As(err, &invalid)
	return invalid.Problems, warnings
}

var (
	// essential matches fields that are never removed, because the file would then describe different hosts, CIDRs or
	// etcd. The user has to correct them.
	essential = lazyRegexp(`^(|name|hosts|hosts\[\d+\](\.(name|address|roles|internalAddresses).*)?|etcd\.external.*|` +
		`network\.(pod|service)Ranges.*)$`)
	// whole matches sections that are removed entirely if one of their required fields is missing.
	whole = lazyRegexp(`(\]|^endpoint|\.credentials|\.proxy)$`)
)

// culprit returns the field to remove to fix a problem at path, or nil if no removal would help. If the problem is only
// that an earlier removal left a section incomplete, cause is the reason for that removal.
func (w *written) culprit(path string) (f *field, cause string) {
	if essential().MatchString(path) { // only the user can correct hosts, CIDRs and an external etcd
		return nil, ""
	}
	if f := w.byPath[path]; f != nil {
		return f, ""
	}

	// The field was not written, so it is a required one that is missing. Removing its section may help.
	dot := max(0, strings.LastIndex(path, "."))
	parent := path[:dot]
	f = w.byPath[parent]
	removable := whole().MatchString(parent) && !essential().MatchString(parent) // such as a list item or the endpoint
	if f == nil || !removable {
		return nil, ""
	}
	if missing := f.byName[path[dot+1:]]; missing != nil {
		cause = missing.removedFor
	}
	return f, cause
}

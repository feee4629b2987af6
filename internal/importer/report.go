package importer

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// Outcome is what became of a key.
type Outcome string

// The outcomes.
const (
	Carried    Outcome = "carried"     // the cluster file has it
	NotCarried Outcome = "not-carried" // the new cluster lacks it
	NotNeeded  Outcome = "not-needed"  // it has no effect, or Kubewright does the same anyway
)

// Warning goes with every conversion.
const Warning = "This converts a file. It does not adopt a running cluster: \"kubewright apply\" builds a new, empty " +
	"one. The hosts named may still run the old cluster; use other hosts, or move its workloads and reset them first."

// Key is a key of the source. It never has the value, which may be a secret.
type Key struct {
	File    string   `json:"file"`
	Line    int      `json:"line"`
	Key     string   `json:"key"`
	Outcome Outcome  `json:"outcome"`
	Fields  []string `json:"fields,omitempty"` // of the cluster file
	Reason  string   `json:"reason,omitempty"` // with what to do instead
}

// Report is the result of a conversion.
type Report struct {
	Format   string             `json:"format"`
	Source   string             `json:"source"`
	File     string             `json:"file"`
	Warning  string             `json:"warning"`
	Notes    []string           `json:"notes"`    // decisions that were made, and what is left to do
	Problems []v1alpha1.Problem `json:"problems"` // what "kubewright validate" will say
	Keys     []Key              `json:"keys"`
	Content  string             `json:"content"` // of the cluster file
}

func (c *conversion) note(format string, a ...any) {
	c.notes = append(c.notes, fmt.Sprintf(format, a...))
}

func (c *conversion) report() (*Report, error) {
	w, err := c.settle()
	if err != nil {
		return nil, err
	}
	r := &Report{Format: c.Format, Source: c.File, File: c.Output, Warning: Warning, Notes: []string{}}
	said := map[string]bool{}
	for _, note := range append(w.notes, c.notes...) {
		if !said[note] {
			said[note], r.Notes = true, append(r.Notes, printable(note))
		}
	}
	aliased := map[place][]string{}
	for n, paths := range w.went {
		if n.copied {
			aliased[n.place] = append(aliased[n.place], paths...)
		}
	}
	for _, root := range c.roots {
		r.account(root, "", &node{outcome: NotCarried}, func(n *node) []string {
			if w.went[n] == nil && !n.copied && n.reason == "" { // an anchor is carried over where it is used
				return slices.Compact(slices.Sorted(slices.Values(aliased[n.place])))
			}
			return slices.Compact(slices.Clone(w.went[n]))
		})
	}
	r.Content = comment(wrap("", fmt.Sprintf("Made by \"kubewright import\" from %s (%s). The end of this file says "+
		"what was decided and what was not carried over.", printable(c.File), c.Format))+"\n"+wrap("", Warning)) +
		w.text + "\n" + comment(strings.TrimSuffix(r.Summary()+r.list("Not needed", NotNeeded), "\n"))
	r.Problems = append([]v1alpha1.Problem{}, validate(c.Output, r.Content)...)
	return r, nil
}

// account adds the keys in a node. above is the nearest node around it that has a reason.
func (r *Report) account(n *node, path string, above *node, fields func(*node) []string) {
	if n.reason != "" && !above.refused {
		above = n
	}
	if len(n.kids) > 0 && !(n.secret() && !anyCarried(n, fields)) {
		for i, k := range n.kids {
			step := "." + printable(k.name)
			if n.kind == list {
				step = "[" + strconv.Itoa(i) + "]"
			} else if len(step) > 200 || k.secretKey() {
				step = ".…"
			}
			r.account(k, strings.TrimPrefix(path+step, "."), above, fields)
		}
		return
	}
	key := Key{File: n.file, Line: n.line, Key: cmp.Or(path, "(all of it)"), Outcome: above.outcome, Fields: fields(n)}
	switch {
	case len(key.Fields) > 0 && !n.refused:
		key.Outcome = Carried
	case n.empty() && n != above && !n.refused:
		key.Outcome, key.Reason = NotNeeded, "it is empty"
	default:
		key.Reason = printable(cmp.Or(above.reason, n.withheld(), "the importer knows no field for it"))
	}
	r.Keys = append(r.Keys, key)
}

func anyCarried(n *node, fields func(*node) []string) bool {
	return len(fields(n)) > 0 || slices.ContainsFunc(n.kids, func(k *node) bool { return anyCarried(k, fields) })
}

// Count is how many keys had an outcome.
func (r *Report) Count(o Outcome) (n int) {
	for _, k := range r.Keys {
		if k.Outcome == o {
			n++
		}
	}
	return n
}

// Summary is the notes, and the keys that were not carried over.
func (r *Report) Summary() string {
	var b strings.Builder
	if len(r.Notes) > 0 {
		b.WriteString("Notes:\n")
		for _, note := range r.Notes {
			b.WriteString(wrap("- ", note))
		}
		b.WriteString("\n")
	}
	return b.String() + r.list("Not carried over", NotCarried)
}

var index = form(`\[\d+\]`)

// list groups keys by reason. Those that repeat in the items of a list share a line.
func (r *Report) list(title string, o Outcome) string {
	type row struct{ reason, file, key string }
	var reasons []string
	rows, lines := map[string][]row{}, map[row][]string{}
	for _, k := range r.Keys {
		if k.Outcome != o {
			continue
		}
		at := row{k.Reason, printable(k.File), index().ReplaceAllString(k.Key, "[]")}
		if rows[k.Reason] == nil {
			reasons = append(reasons, k.Reason)
		}
		if lines[at] == nil {
			rows[k.Reason] = append(rows[k.Reason], at)
		}
		lines[at] = append(lines[at], strconv.Itoa(k.Line))
	}
	if reasons == nil {
		return ""
	}
	var b strings.Builder
	b.WriteString(title + ":\n")
	for _, reason := range reasons {
		b.WriteString(wrap("- ", reason))
		for _, at := range rows[reason] {
			fmt.Fprintf(&b, "    %s:%s: %s\n", at.file, strings.Join(slices.Compact(lines[at]), ","), at.key)
		}
	}
	return b.String() + "\n"
}

// wrap breaks a text into lines that fit 80 columns as comments.
func wrap(bullet, text string) string {
	var b strings.Builder
	b.WriteString(bullet)
	column := len(bullet)
	for i, word := range strings.Fields(text) {
		if i > 0 && column+1+len(word) > 78 {
			b.WriteString("\n" + strings.Repeat(" ", len(bullet)))
			column = len(bullet)
		} else if i > 0 {
			word = " " + word
		}
		b.WriteString(word)
		column += len(word)
	}
	return b.String() + "\n"
}

func comment(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		b.WriteString(strings.TrimSpace("# "+line) + "\n")
	}
	return b.String()
}

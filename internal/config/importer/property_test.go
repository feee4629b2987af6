package importer

import (
	"bytes"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"go.yaml.in/yaml/v3"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// documents parses YAML independently of the importer's reader.
func documents(content []byte) (docs []*yaml.Node) {
	for decoder := yaml.NewDecoder(bytes.NewReader(content)); ; {
		var doc yaml.Node
		if decoder.Decode(&doc) != nil {
			return docs
		}
		docs = append(docs, doc.Content[0])
	}
}

// walk visits a value and all its descendants, with the path and line of each key. It does not follow aliases or merge
// keys.
func walk(y *yaml.Node, path string, line int, visit func(y *yaml.Node, path string, line int)) {
	visit(y, path, line)
	for i, k := range y.Content {
		if y.Kind == yaml.SequenceNode {
			walk(k, fmt.Sprintf("%s[%d]", path, i), k.Line, visit)
		} else if i%2 == 1 && y.Content[i-1].Value != "<<" {
			walk(k, strings.TrimPrefix(path+"."+y.Content[i-1].Value, "."), y.Content[i-1].Line, visit)
		}
	}
}

func within(path, outer string) bool {
	rest, ok := strings.CutPrefix(path, outer)
	return ok && (rest == "" || rest[0] == '.' || rest[0] == '[')
}

// keysAt returns the report entries that cover a leaf value: its own, those of its parts, or the entry of an enclosing
// secret or flag.
func keysAt(r *Report, file, path string, line int) []Key {
	flag := strings.TrimSuffix(strings.TrimSuffix(path, ".name"), ".value")
	return slices.DeleteFunc(slices.Clone(r.Keys), func(k Key) bool {
		return k.File != file || !((within(k.Key, path) && k.Line == line) ||
			(k.Key != path && within(path, k.Key) && k.Line <= line) ||
			(strings.Contains(flag, "xtraArgs[") && within(k.Key, flag) &&
				k.Key != flag+".value" && k.Key != flag+".name"))
	})
}

// checkReport checks the invariants of every report: each key has either a reason or fields that exist in the cluster
// file.
func checkReport(t *testing.T, r *Report) {
	t.Helper()
	docs := documents([]byte(r.Content))
	has := map[string]bool{}
	if len(docs) != 1 {
		t.Fatalf("the cluster file is not one document:\n%s", r.Content)
	}
	walk(docs[0], "", 0, func(_ *yaml.Node, path string, _ int) { has[path] = true })

	for _, k := range r.Keys {
		if (k.Outcome == Carried) != (k.Reason == "") ||
			k.Outcome == "" ||
			k.Line < 1 ||
			(k.Outcome == Carried && len(k.Fields) == 0) ||
			slices.ContainsFunc(k.Fields, func(f string) bool { return !has[f] }) {
			t.Errorf("%+v in\n%s", k, r.Content)
		}
	}

	if _, _, err := v1alpha1.Validate(nil, "", []byte(r.Content)); err != nil && len(r.Problems) == 0 {
		t.Errorf("the report has no problems, but the cluster file is invalid: %v", err)
	}
}

// mutations changes each value in each YAML sample in turn, converts the sample and passes the result to check.
func mutations(t *testing.T, change func(y *yaml.Node) bool, check func(r *Report, path string, keys []Key)) {
	checked := 0
	for _, in := range samples(t) {
		files := fstest.MapFS{}
		if err := fs.WalkDir(in.Beside, ".", func(name string, e fs.DirEntry, err error) error {
			if err == nil && !e.IsDir() {
				files[name] = &fstest.MapFile{}
				files[name].Data, err = fs.ReadFile(in.Beside, name)
			}
			return err
		}); err != nil {
			t.Fatal(err)
		}
		in.Beside = files

		for name, file := range files {
			if !strings.HasSuffix(name, "ml") || strings.Contains(name, "vault") {
				continue
			}

			original := file.Data
			docs := documents(original)
			for i, doc := range docs {
				walk(doc, "", 0, func(y *yaml.Node, path string, _ int) {
					before := *y
					defer func() { *y, file.Data = before, original }()
					if path == "apiVersion" || !change(y) {
						return
					}

					file.Data = nil
					for _, doc := range docs {
						text, err := yaml.Marshal(doc)
						if err != nil {
							t.Fatal(err)
						}
						file.Data = append(append(file.Data, "---\n"...), text...)
					}

					in.Content = files[in.File].Data
					r := convert(t, in)
					checkReport(t, r)
					walk(documents(file.Data)[i], "", 0, func(y *yaml.Node, leaf string, line int) {
						if len(y.Content) > 0 || (!within(leaf, path) && path != "") {
							return
						}
						keys := keysAt(r, name, leaf, line)
						if len(keys) == 0 {
							t.Errorf("%s:%d: %s is not in the report", name, line, leaf)
						} else if strings.Contains(leaf, canary) || strings.Contains(y.Value, canary) {
							checked++
							check(r, name+": "+leaf, keys)
						}
					})
				})
			}
		}
	}

	if checked == 0 {
		t.Errorf("no changed sample contains %q, so nothing was checked", canary)
	}
}

const canary = "canary"

func settings(r *Report) string {
	lines := slices.Collect(strings.Lines(r.Content))
	return strings.Join(slices.DeleteFunc(lines, func(line string) bool { return line[0] == '#' }), "")
}

func used(keys []Key) bool {
	return slices.ContainsFunc(keys, func(k Key) bool { return len(k.Fields) > 0 })
}

func replaceBy(text string) func(*yaml.Node) bool {
	return func(y *yaml.Node) bool {
		if y.Kind != yaml.ScalarNode || y.Tag == "!!null" {
			return false
		}
		y.Tag = "!!str"
		y.Value = text
		y.Style = yaml.DoubleQuotedStyle
		return true
	}
}

// A key that is added anywhere appears in the report, and is reported as carried over exactly if it is in the cluster
// file.
func TestEveryKeyIsCarriedOrNamed(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}

	seen := map[bool]int{}
	check := func(r *Report, path string, keys []Key) {
		written := strings.Contains(strings.ToLower(settings(r)), canary)
		seen[written]++
		if written != used(keys) && !strings.Contains(path, "x-plane") {
			t.Errorf("%s: in the file: %t, in the report: %+v", path, written, keys)
		}
	}

	mutations(t, func(y *yaml.Node) bool {
		y.Content = append(slices.Clip(y.Content), &yaml.Node{Kind: yaml.ScalarNode, Value: canary},
			&yaml.Node{Kind: yaml.ScalarNode, Value: "1"})
		return y.Kind == yaml.MappingNode
	}, check)
	mutations(t, replaceBy(canary), check)
	if seen[true] < 50 || seen[false] < 50 {
		t.Errorf("too few cases: %v", seen)
	}
}

// Each position is tested with only one of the texts, because the same function withholds all of them.
func TestSecretsAndTemplatesGoNowhere(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}

	texts := []string{"https://me:canary@example.com", "-----BEGIN PRIVATE KEY-----\ncanary",
		"{{ canary }}", "${canary}"}
	mutations(t, func(y *yaml.Node) bool { return replaceBy(texts[(y.Line+y.Column)%len(texts)])(y) },
		func(r *Report, path string, keys []Key) {
			if strings.Contains(strings.ToLower(shown(t, r)), canary) || used(keys) {
				t.Errorf("%s is used or shown: %+v", path, keys)
			}
		})

	r := convert(t, input("nodes:\n- {password:canary, token: {canary: 1}, labels: {secret:canary}}"))
	if strings.Contains(shown(t, r), canary) {
		t.Errorf("a secret that became a key is shown:\n%s", r.Content)
	}
}

func TestTextStaysText(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	const text = "canary\ninjected: 1\u2028injected: 2\u0085---\n\x1b[2J #'\""
	mutations(t, replaceBy(text), func(r *Report, path string, _ []Key) {
		if strings.ContainsAny(r.Content, "\x1b\u2028\u0085") || strings.Contains(r.Content, "\ninjected") {
			t.Errorf("control characters or a line break in %s reached the cluster file unescaped:\n%s",
				path, r.Content)
		}
	})

	in := input(fmt.Sprintf("nodes: []\n%q: 1\n", text))
	in.File = text
	if r := convert(t, in); strings.Contains(settings(r), "injected") || strings.Contains(r.Summary(), "\x1b") {
		t.Errorf("with the text as a key and as the file name:\n%s", r.Content)
	}
}

func FuzzConvert(f *testing.F) {
	for _, in := range samples(f) {
		f.Add(in.Content)
	}

	for _, c := range importCases {
		f.Add([]byte(c.source))
	}

	f.Fuzz(func(t *testing.T, content []byte) {
		r, err := Convert(input(string(content)))
		if err != nil {
			if strings.Contains(err.Error(), "internal error") {
				t.Error(err)
			}
			return
		}
		checkReport(t, r)
		checkWorks(t, r)
		if again := convert(t, input(string(content))); again.Content != r.Content {
			t.Errorf("the second conversion produced\n%s\ninstead of\n%s", again.Content, r.Content)
		}

		// Skip input whose keys may not match literally: the reader normalizes other characters, and the report
		// shortens long keys.
		if bytes.ContainsFunc(content, func(r rune) bool { return r != '\n' && (r < ' ' || r > '~' || r == '`') }) ||
			isINI(string(content)) {
			return
		}

		for _, doc := range documents(content) {
			walk(doc, "", 0, func(y *yaml.Node, path string, line int) {
				if y.Kind == yaml.ScalarNode && plainPath().MatchString(path) &&
					len(keysAt(r, "source", path, line)) == 0 {
					t.Errorf("line %d: %s is not in the report", line, path)
				}
			})
		}
	})
}

var plainPath = lazyRegexp(`^\w[\w-]{0,60}(\.\w[\w-]{0,14}|\[\d+\])*$`)

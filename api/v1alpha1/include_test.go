package v1alpha1

import (
	"fmt"
	"io/fs"
	"reflect"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

// includable holds the contents of files by their paths.
type includable map[string]string

func (files includable) read(path string) ([]byte, error) {
	if content, found := files[path]; found {
		return []byte(content), nil
	}
	return nil, fs.ErrNotExist
}

func (files includable) parse(text string) (*Cluster, error) {
	packed, err := Pack("prod/cluster.yaml", []byte(text), files.read)
	if err != nil {
		return nil, err
	}
	return Parse("prod/cluster.yaml", packed)
}

func TestIncludesEqualOneMergedFile(t *testing.T) {
	for name, c := range map[string]struct{ a, b, own, want string }{
		"later values win": {"ssh: {user: a, port: 1, bastion: a}", `{"ssh": {"user": "b", "port": 2}}`,
			"ssh: {port: 3}", "ssh: {user: b, port: 3, bastion: a}"},
		"false wins": {"deletionProtection: true", "name: b", "deletionProtection: false", "deletionProtection: false"},
		"lists are replaced": {"timeSync: {servers: [a, b]}", "timeSync: {servers: [c]}", "",
			"timeSync: {servers: [c]}"},
		"an empty field inherits": {"ssh: {user: a}", "name: b", "ssh:\n# user: c", "ssh: {user: a}"},
		"null removes": {"scheduler: {extraArgs: {v: 2, kube-api-qps: 9}}", "manifests: [{name: m, path: m}]",
			"scheduler: {extraArgs: {v: null}}\nmanifests: null", "scheduler: {extraArgs: {kube-api-qps: 9}}"},
		"a shared file counts once": {"ssh: {user: a}\nfiles: [{source: /s, path: /p}]",
			"include: [../a]\nssh: {user: b}", "", "ssh: {user: b}\nfiles: [{source: /s, path: /p}]"},
		"the files of a pool are added": {"pools: [{name: p, files: [{source: /s, path: /a}]}]", "name: b",
			"pools: [{name: p, files: [{source: /s, path: /b}]}]",
			"pools: [{name: p, files: [{source: /s, path: /a}, {source: /s, path: /b}]}]"},
		"entries merge by name, and aliases keep their value": {
			"charts: [&c {name: c, chart: c, values: {i: 1, j: 2}}, {<<: *c, name: d}]", "name: b",
			"charts: [{name: e, chart: e}, {name: c, values: {j: null, k: 3}}]",
			"charts: [{name: c, chart: c, values: {i: 1, j: null, k: 3}}, {name: d, chart: c, values: {i: 1, j: 2}}, " +
				"{name: e, chart: e}]"},
		"paths are relative to their file": {"ssh: {key: ~/k}",
			"audit: {policy: p}\nmanifests: [{name: m, path: ../../m}]\n" +
				"registries: [{host: r, ca: /ca, credentials: {username: u, passwordEnv: P}}]\ncharts: [{name: c, " +
				"chart: c}, {name: d, chart: d, repository: 'https://r.example', version: 1.0.0, valuesFiles: [v]}]",
			"charts: [{name: c, valuesFiles: [v]}]",
			"ssh: {key: ~/k}\naudit: {policy: sub/p}\nmanifests: [{name: m, path: ../m}]\n" +
				"registries: [{host: r, ca: /ca, credentials: {username: u, passwordEnv: P}}]\n" +
				"charts: [{name: c, chart: sub/c, valuesFiles: [v]}, " +
				"{name: d, chart: d, repository: 'https://r.example', version: 1.0.0, valuesFiles: [sub/v]}]"},
	} {
		want, err := Parse("want", []byte(small+c.want))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got, err := includable{"a": c.a, "sub/b": c.b}.parse(small + "include: [./a, sub/b]\n" + c.own)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v\n got %+v\nwant %+v", name, err, got, want)
		}
	}
}

func TestIncludeErrorsNameTheirFileAndLine(t *testing.T) {
	files := includable{"loop": "include: [a]", "large": "name: a\n#" + strings.Repeat("x", MaxFileSize-20)}
	var many []string
	for i := range maxIncludes {
		files[fmt.Sprint("d", i)] = fmt.Sprintf("include: [d%d]", i+1)
		many = append(many, fmt.Sprint("f", i))
		files[many[i]] = "name: a"
	}

	for _, c := range []struct{ text, place, cause string }{
		{"", "a:1:1", "sets nothing"}, {"# hosts\n", "a:1:1", "sets nothing"}, {"{}", "a:1:1", "sets nothing"},
		{"null", "a:1:1", "sets nothing"}, {"kind: Cluster\ncharts:", "a:1:1", "sets nothing"},
		{`{"hosts": []}`, "a:1:11", "hosts: it is empty"}, {"name: a\nhosts:", "a:2:", "hosts: it is empty"},
		{`{"hosts": {"value": []}}`, "a:1:11", "it is a map"}, {"[]", "a:1:1", "the file is a list"},
		{"\nname: [overridden]", "a:2:7", "it is a list"},
		{"\nssh: {port: 70000}", "a:2:13", "70000 is invalid"},
		{"ssh:\n\tport: 22", "a:2:1", "tab"},
		{"kubelet: {config: &a {a: *a}}", "a:1:", "nested too deeply"},
		{"hosts: [{name: m1, address: 198.18.0.12, roles: [worker]}]", "cluster.yaml:5:9", "already the name"},
		{"include: [none]", "a:1:11", "does not exist"}, {"include: {a: b}", "a:1:10", "a list"},
		{"include: [loop]", "loop:1:11", "cycle: a → loop → a"},
		{"include: [d0]", "d6:1:11", "8 deep"}, {"include: [large]", "a:1:11", "10 MiB"},
		{"include: [" + strings.Join(many, ",") + "]", "a:1:", "100 files"},
	} {
		files["a"] = c.text
		_, err := files.parse(small + "include: [a]")
		if got := fmt.Sprint(err); !strings.HasPrefix(got, "prod/"+c.place) || !strings.Contains(got, c.cause) {
			t.Errorf("%.60q: got %v, want %q at %s", c.text, err, c.cause, c.place)
		}
	}

	if _, err := Parse("unpacked", []byte(small+"include: [a]")); err == nil {
		t.Error("Parse ignores an included file that it cannot read")
	}
}

func TestTruncatedHostListIsRefused(t *testing.T) {
	const list = `{"hosts":[{"address":"198.18.0.12","name":"w1","pool":null,"roles":["worker"]}]}`
	for n := range len(list) + 1 {
		if _, err := (includable{"a": list[:n]}).parse(small + "include: [a]"); (err == nil) != (n == len(list)) {
			t.Errorf("including %q = %v; want an error unless the list is complete", list[:n], err)
		}
	}
}

func TestIncludesAsPeopleSaveThem(t *testing.T) {
	const list = "hosts:\n- {name: w1, address: 198.18.0.12, roles: [worker]}\n"
	for name, save := range map[string]func(string) string{
		"CRLF":    func(s string) string { return strings.TrimSpace(strings.ReplaceAll(s, "\n", "\r\n")) },
		"CR":      func(s string) string { return strings.ReplaceAll(s, "\n", "\r") },
		"BOM":     func(s string) string { return "\ufeff" + s },
		"markers": func(s string) string { return "%YAML 1.1\n---\n" + s + "...\n" },
		"UTF-16": func(s string) string {
			s, _ = unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(s)
			return s
		},
	} {
		c, err := includable{"a": save(list)}.parse(save(small + "include: [a]\n"))
		if err != nil || len(c.Hosts) != 2 || c.Hosts[0].Name != "w1" {
			t.Errorf("parsing files saved with %s = %+v, %v; want two hosts, starting with w1", name, c, err)
		}
		single := save(small + "# include: [a]\n")
		if packed, err := Pack("", []byte(single), nil); err != nil || string(packed) != single {
			t.Errorf("%s: a file without include is packed as %q, %v", name, packed, err)
		}
	}
}

func TestPackedFormatIsStable(t *testing.T) {
	const want = "include: [../a]\n--- # kubewright include: \"../a\"\nname: a\n"
	if got, err := Pack("", []byte("include: [../a]"), includable{"../a": "name: a"}.read); string(got) != want {
		t.Errorf("Pack() of a file that includes ../a = %q, %v; want %q", got, err, want)
	}
}

func FuzzInclude(f *testing.F) {
	f.Add("charts: [{name: c, values: {a: ~}}]", "charts: [&c {name: c, chart: c, values: {a: 1}}, *c, ~]")
	f.Add("ssh: {port: 1}", "<<: {ssh: {user: a}}")
	f.Fuzz(func(t *testing.T, own, included string) {
		c, err := includable{"a": included}.parse(small + "include: [a]\n" + own)
		if err == nil && c.Hosts[len(c.Hosts)-1].Name != "m1" {
			t.Errorf("the cluster file's own host is lost: %+v", c.Hosts)
		}
	})
}

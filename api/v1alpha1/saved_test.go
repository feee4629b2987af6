package v1alpha1

import (
	"encoding/binary"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"
)

// typed is a correct cluster file, from which the test cases are derived.
const typed = `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: prod
kubernetesVersion: v1.37.3
ssh:
  user: admin # who's that?
  port: 2222
hosts:
- {name: "cp[1-3]", address: "192.0.2.[11-13]", roles: [control-plane]}
- {name: "worker[01-20]", address: "198.51.100.[1-20]", roles: [worker]}
hostPreparation: {swap: true}
`

// saved is a test case: a variant of typed, and all of its expected messages.
type saved struct{ name, file, says string }

// retyped returns typed with the given old and new string pairs replaced.
func retyped(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(typed) }

func inUTF16(order binary.AppendByteOrder, text string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

func equivalentFiles() []saved {
	return []saved{
		{name: "byte order mark", file: "\ufeff" + typed},
		{name: "Windows line ends", file: retyped("\n", "\r\n")},
		{name: "carriage returns", file: retyped("\n", "\r")},
		{name: "UTF-16 LE", file: inUTF16(binary.LittleEndian, "\ufeff"+retyped("\n", "\r\n"))},
		{name: "UTF-16 BE", file: inUTF16(binary.BigEndian, "\ufeff"+typed)},
		{name: "no final newline", file: strings.TrimSpace(typed)},
		{name: "tabs after keys", file: retyped(": ", ":\t")},
		{name: "version without v", file: retyped("v1.37.3", "1.37.3")},
		{name: "quoted number", file: retyped("2222", `"2222"`)},
		{name: "quoted true", file: retyped("true", "'true'")},
		{name: "any character in comments", file: "# 生产：“甲”，\u00a0{w[1-3]}\n" + retyped("who's", "ops – who’s")},
	}
}

func TestSavedAlike(t *testing.T) {
	want, err := Parse("f", []byte(typed))
	if err != nil || want.KubernetesVersion != "v1.37.3" || len(want.Hosts) != 23 || !*want.HostPreparation.Swap ||
		want.Hosts[22].Address != "198.51.100.20" || want.Hosts[22].SSH != (SSH{User: "admin", Port: 2222}) {
		t.Fatalf("Parse(typed) = %+v, %v; want v1.37.3, swap, and 23 hosts ending in admin@198.51.100.20:2222",
			want, err)
	}

	for _, c := range equivalentFiles() {
		got, warnings, err := ParseWithWarnings("f", []byte(c.file))
		if err != nil || len(warnings) > 0 || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: ParseWithWarnings() = %+v, %v, %v; want %+v without warnings",
				c.name, got, warnings, err, want)
		}
		if text := Text([]byte(c.file)); strings.Contains(text, "\ufeff") || !strings.Contains(text, "\nhosts:") {
			t.Errorf("%s: Text() = %q; want UTF-8 without a byte order mark", c.name, text)
		}
	}
}

func mistypedFiles() []saved {
	const (
		notUTF8  = "the line is not valid UTF-8 (it may be GBK or Windows-1252)"
		asUTF8   = "; expected a file saved as UTF-8"
		noBreak  = "the line has a no-break space (U+00A0)"
		toImport = `; expected name and hosts at the top level; convert the file with "kubewright import"`
		block    = "files:\n- source: |\n    a：\n    \t{w[1-3]} it's\n\n    ```\n  path: /etc/a\n"
	)
	return []saved{
		{"tabs", retyped("  ", "\t"), "f:6:1: the line is indented with a tab (also line 7); expected spaces"},
		{"a tab in UTF-16", inUTF16(binary.LittleEndian, "\ufeff"+retyped("  port", "\tport")),
			"f:7:1: the line is indented with a tab; expected spaces"},
		{"a tab after a block scalar", typed + block + "\tmode: '0600'\n",
			"f:19:1: the line is indented with a tab; expected spaces"},
		{"no-break space after a key", retyped("name: prod", "name:\u00a0prod"),
			"f:3:6: " + noBreak + "; expected a plain space"},
		{"no-break spaces everywhere", retyped(" ", "\u00a0"),
			"f:1:12: " + noBreak + " (also lines 2, 3, 4, 6, 7 and 3 more); expected a plain space"},
		{"no-break spaces as indentation", retyped("  ", "\u00a0\u00a0"),
			"f:6:1: " + noBreak + " (also line 7); expected a plain space"},
		{"no-break space after a value", retyped("prod", "prod\u00a0"),
			"f:3:11: " + noBreak + "; expected a plain space"},
		{"zero-width space", retyped("kind", "\u200bkind"),
			"f:2:1: the line has an invisible character (U+200B); expected the line without it"},
		{"GBK", retyped("who's that?", "\xd4\xcb\xce\xac"), "f:6:17: " + notUTF8 + asUTF8},
		{"Windows-1252", "# Gr\xf6\xdfe\n# f\xfcr\n" + typed, "f:1:5: " + notUTF8 + " (also line 2)" + asUTF8},
		{"UTF-16 without a BOM", inUTF16(binary.LittleEndian, "kind: Cluster"), "f:1:2: " + notUTF8 + asUTF8},
		{"DOS end-of-file character", typed + "\x1a",
			"f:12:1: the line has a control character (U+001A); expected the line without it"},
		{"a minor version", retyped("v1.37.3", "1.30"),
			`f:4:20: kubernetesVersion: "1.30" is invalid; expected a version such as v1.37.1`},
		{"full-width colon", retyped("name: prod", "name：prod"),
			"f:3:5: the line has a full-width character (U+FF1A '：'); expected ':'"},
		{"full-width comma", retyped("[control-plane]", "[control-plane，worker]"),
			"f:9:70: the line has a full-width character (U+FF0C '，'); expected ','"},
		{"curly quotes", retyped(`"cp[1-3]"`, "“cp[1-3]”"),
			"f:9:10: the line has a curly quote (U+201C '“'); expected a straight quote"},
		{"a dash within quotes", retyped("cp[1-3]", "cp[1–3]"),
			`f:9:10: hosts[0].name: "cp[1–3]" is not a valid range: it contains a typographic dash (U+2013 '–'); expected ` +
				"a lowercase DNS name of at most 63 characters, or a range such as worker[001-200]"},
		{"a dash hides no error", strings.Replace(retyped("name: prod", "name: pr–od"), "[control-plane]", "[a", 1),
			"f:3:9: the line has a typographic dash (U+2013 '–'); expected '-'\n" +
				"f:9:1: invalid YAML: did not find expected ',' or ']'; expected YAML"},
		{"code fence", "```yaml\n" + typed + "```\n",
			"f:1:1: the line is a Markdown code fence (also line 13); expected the file without it"},
		{"ranges without quotes", retyped(`"`, ""),
			`f:9:10: a range within { } or [ ] needs quotes (also line 10); expected "cp[1-3]"`},
		{"a range in a second line", typed + "timeSync: {mode: chrony,\n  serverHosts: [cp[1-2]]}\n",
			`f:13:17: a range within { } or [ ] needs quotes; expected "cp[1-2]"`},
		{"a range that needs no quotes is not blamed", retyped("hostPrep", "- name: db[1-3]\n  roles: [a}\nhostPrep"),
			"f:12:1: invalid YAML: did not find expected ',' or ']'; expected YAML"},
		{"tabs in JSON are not blamed", "\n{\n\t\"name\": \"a\"\n\t\"kind\": \"b\"\n}\n",
			"f:2:1: invalid YAML: did not find expected ',' or '}'; expected YAML"},
		{"a quoted number with a zero", retyped("2222", `"022"`),
			`f:7:9: ssh.port: "022" is a string; expected an integer`},
		{"another tool's name for a field", typed + "network: {podCIDR: 10.244.0.0/16}\n",
			"f:12:11: network.podCIDR: unknown field; expected podRanges"},
		{"k0sctl", "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nmetadata: {name: a}\nspec: {hosts: []}\n",
			"f:3:1: metadata: the file looks like k0sctl.yaml, with metadata and spec" + toImport},
		{"KubeKey", "apiVersion: kubekey.kubesphere.io/v1alpha2\nspec: {}\n",
			"f:1:1: apiVersion: the file looks like a KubeKey configuration" + toImport},
		{"RKE", "nodes: []\n", "f:1:1: nodes: the file looks like RKE's cluster.yml" + toImport},
		{"kubespray", "all: {hosts: {}}\n", "f:1:1: all: the file looks like an Ansible inventory" + toImport},
		{"kubeadm", "apiVersion: kubeadm.k8s.io/v1beta4\n---\nkind: KubeletConfiguration\n",
			"f:1:1: apiVersion: the file looks like a kubeadm configuration" + toImport},
	}
}

func TestSavedWrong(t *testing.T) {
	for _, c := range mistypedFiles() {
		if _, err := Parse("f", []byte(c.file)); err == nil || err.Error() != c.says {
			t.Errorf("%s: got\n%v\nwant\n%s", c.name, err, c.says)
		}
	}
}

// savedDoubtful returns valid files that may not mean what the user intended. Cases without an expected warning are
// unambiguous.
func savedDoubtful() []saved {
	const file = typed + "files:\n- path: /etc/motd\n  source: "
	return []saved{
		{"a no-break space before a comment", file + "hello\u00a0# for all\n", "f:14:16: the line has a no-break space (U+00A0); " +
			"expected a plain space, or quotes around the value if it is intended"},
		{"curly quotes around a value", file + "“hello”\n", "f:14:11: the line has a curly quote (U+201C '“'); " +
			"expected a straight quote, or quotes around the value if it is intended"},
		{"octal", retyped("2222", "022"),
			"f:7:9: ssh.port: 022 is octal, and is read as 18; expected 22 or 18, without a leading zero"},
		{"octal for the kubelet", typed + "kubelet: {config: {podsPerCore: 010}}\n", "f:12:33: kubelet.config." +
			"podsPerCore: 010 is octal, and is read as 8; expected 10 or 8, without a leading zero"},
		{"in quotes", file + `"\"你好，` + "\n    世界！\"\n", ""},
		{"in single quotes", file + "'it''s “so”'\n", ""},
		{"in a block", file + "|- # why\n    你好，\n\n    \t世界！\n", ""},
	}
}

func TestSavedDoubtful(t *testing.T) {
	for _, c := range savedDoubtful() {
		review, err := ReviewFile(nil, "f", []byte(c.file))
		if got := (InvalidError{review.Refusals}).Error(); err != nil || got != c.says {
			t.Errorf("%s: %v, with refusals\n%s\nwant\n%s", c.name, err, got, c.says)
		}
	}
}

package cli

import (
	"context"
	_ "embed"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/redact"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/resource"
)

//go:embed testdata/secrets/fields.txt
var secretFields string

// secrecy is a decision in fields.txt.
type secrecy string

const (
	publicField secrecy = "public"
	urlField    secrecy = "url"
)

// fieldSecrecy returns the decisions by the path of the field.
func fieldSecrecy() map[string]secrecy {
	decisions := map[string]secrecy{}
	for line := range strings.Lines(secretFields) {
		if words := strings.Fields(line); len(words) == 2 && words[0] != "#" {
			decisions[words[1]] = secrecy(words[0])
		}
	}
	return decisions
}

// schemaNode holds the parts of a JSON Schema that tell which fields exist, and whether they hold free text.
type schemaNode struct {
	Ref                  string                `json:"$ref"`
	Definitions          map[string]schemaNode `json:"$defs"`
	Type                 any
	Enum                 []any
	Properties           map[string]schemaNode
	Items                *schemaNode
	AdditionalProperties json.RawMessage
}

// textFields returns the paths of the fields at and below a node that can hold free text.
func (root schemaNode) textFields(n schemaNode, field string) []string {
	var values schemaNode
	isMap := json.Unmarshal(n.AdditionalProperties, &values) == nil
	switch {
	case n.Enum != nil, n.Type == "boolean", n.Type == "integer", n.Type == "number":
		return nil
	case n.Ref != "":
		return root.textFields(root.Definitions[path.Base(n.Ref)], field)
	case n.Items != nil:
		return root.textFields(*n.Items, field+"[]")
	case isMap:
		return root.textFields(values, field+".*")
	case n.Properties == nil:
		return []string{strings.TrimPrefix(field, ".")}
	}

	var fields []string
	for name, property := range n.Properties {
		fields = append(fields, root.textFields(property, field+"."+name)...)
	}
	return fields
}

func TestEveryTextFieldHasADecisionAboutSecrets(t *testing.T) {
	var schema schemaNode
	if err := json.Unmarshal(v1alpha1.Schema(), &schema); err != nil {
		t.Fatal(err)
	}

	decisions := fieldSecrecy()
	for _, field := range schema.textFields(schema, "") {
		if decisions[field] == "" {
			t.Errorf("can %s hold a secret? Add the answer to testdata/secrets/fields.txt", field)
		}
		delete(decisions, field)
	}
	for field := range decisions {
		t.Errorf("testdata/secrets/fields.txt lists %s, which is no text field of the cluster file", field)
	}
}

// addSetFields adds the paths of all fields that have a value to set. The keys of a map also count as "*".
func addSetFields(set map[string]bool, field string, value any) {
	set[strings.TrimPrefix(field, ".")] = true
	switch value := value.(type) {
	case map[string]any:
		for name, child := range value {
			addSetFields(set, field+"."+name, child)
			addSetFields(set, field+".*", nil)
		}
	case []any:
		for _, item := range value {
			addSetFields(set, field+"[]", item)
		}
	}
}

func TestEverySecretFieldHasAMarker(t *testing.T) {
	set := map[string]bool{}
	for _, source := range []passwordSource{fromFile, fromEnv, fromCommand} {
		t.Chdir(t.TempDir())
		var file any
		if err := yaml.Unmarshal([]byte(writeSecretFixture(t, source).clusterFile), &file); err != nil {
			t.Fatal(err)
		}
		addSetFields(set, "", file)
	}

	for field, decision := range fieldSecrecy() {
		if decision != publicField && decision != urlField && !set[field] {
			t.Errorf("%s can hold a secret; give it a marker in testdata/secrets/cluster.yaml.tmpl", field)
		}
	}
}

// hasNoSecret fails the test if the output contains a marker, plain or in Base64.
func (f *secretFixture) hasNoSecret(where, output string) {
	f.t.Helper()
	for _, marker := range f.markers {
		const wholeGroups = 9 // the bytes whose Base64 does not depend on what follows
		encoded := base64.StdEncoding.EncodeToString([]byte(marker[:wholeGroups]))
		for line := range strings.Lines(output) {
			if strings.Contains(line, marker) || strings.Contains(line, encoded) {
				f.t.Errorf("%s shows the secret %s: %.300s", where, marker, line)
				break
			}
		}
	}
}

// runHidingSecrets runs a command, and checks that its output has no secret, but has a text that shows that it got far
// enough to print one.
func (f *secretFixture) runHidingSecrets(c *memoryCluster, line, evidence string) {
	f.t.Helper()
	output, _ := c.run(line)
	f.hasNoSecret(line, output)
	if !strings.Contains(output, evidence) {
		f.t.Fatalf("%s does not print %q:\n%.3000s", line, evidence, output)
	}
}

// newSecretCluster returns a fresh host with the real components, and a cluster file that is full of secrets.
func newSecretCluster(t *testing.T, source passwordSource) (*memoryCluster, *secretFixture) {
	c := newMemoryCluster(t)
	c.components = all.Standard(clustertest.WithOptional(clustertest.Everything()))
	c.addFacts = func(host *facts.Host) {
		debian := clustertest.Debian(v1alpha1.Host{Name: "c1", Address: "192.0.2.11"})
		debian.Identity = host.Identity
		debian.Clock = host.Clock
		*host = debian
	}
	return c, writeSecretFixture(t, source)
}

func TestPlansShowNoSecret(t *testing.T) {
	for _, source := range []passwordSource{fromFile, fromEnv, fromCommand} {
		t.Run(string(source), func(t *testing.T) {
			c, f := newSecretCluster(t, source)
			f.runHidingSecrets(c, "plan --full", "contains a private key, and every user of the hosts can read /etc/tls.key")

			// The host's own version of a file may have a secret, too.
			old := strings.NewReader("user: a\npassword: " + f.marker() + "\n")
			if err := c.env.Files.Write("/etc/login", resource.Attributes{Mode: 0o644}, old); err != nil {
				t.Fatal(err)
			}
			for _, format := range []string{"text", "json", "markdown"} {
				f.runHidingSecrets(c, "plan --full --output "+format, "password: "+redact.Hidden)
			}
		})
	}
}

func TestHistoryShowsNoSecret(t *testing.T) {
	for _, source := range []passwordSource{fromFile, fromEnv, fromCommand} {
		t.Run(string(source), func(t *testing.T) {
			c := newMemoryCluster(t)
			c.mustRun(t, "apply --yes")
			f := writeSecretFixture(t, source)
			f.runHidingSecrets(c, "apply --yes", "")
			f.runHidingSecrets(c, "history --revision 2", "webhook-secret: "+redact.Hidden)
		})
	}
}

// A program on a host may quote a password in its error, with nothing around it that marks it as one.
func TestSecretsThatAHostQuotesAreHidden(t *testing.T) {
	for _, source := range []passwordSource{fromFile, fromEnv, fromCommand} {
		t.Run(string(source), func(t *testing.T) {
			c, f := newSecretCluster(t, source)
			c.connect = func(context.Context, v1alpha1.Host, func(string)) (io.ReadWriteCloser, error) {
				return nil, errors.New("rejected \x1b[8m" + strings.Join(f.known, " "))
			}

			const quoted = "rejected  [8m" + redact.Hidden
			for _, line := range []string{"plan", "plan --output markdown", "check", "doctor", "apply --yes",
				"apply --yes --output json", "runs show", "runs show --output json"} {
				f.runHidingSecrets(c, line, quoted)
			}
			for _, line := range []string{"plan --output json", "doctor --output json"} {
				f.runHidingSecrets(c, line, redact.Hidden)
			}

			f.runHidingSecrets(c, "support-bundle --out s.tar.gz", "Wrote s.tar.gz")
			f.hasNoSecret("the support bundle", readGzipFile(t, "s.tar.gz"))
			f.hasNoSecret("a journal", readJournals(t))
		})
	}
}

func readJournals(t *testing.T) string {
	dir, err := runsDir()
	if err != nil {
		t.Fatal(err)
	}
	paths, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil || len(paths) == 0 {
		t.Fatalf("no journal is in %s: %v", dir, err)
	}

	var all []byte
	for _, journal := range paths {
		content, err := os.ReadFile(journal)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, content...)
	}
	return string(all)
}

// withOnlyField returns a YAML value in which only the field at the path is set.
func withOnlyField(field, value string) string {
	for _, name := range slices.Backward(strings.Split(field, ".")) {
		name, isList := strings.CutSuffix(name, "[]")
		if isList {
			value = "[" + value + "]"
		}
		value = fmt.Sprintf("{%s: %s}", name, value)
	}
	return value
}

func TestErrorsShowNoPasswordInAURL(t *testing.T) {
	c := newMemoryCluster(t)
	f := &secretFixture{t: t}
	decisions := fieldSecrecy()
	for _, field := range slices.Sorted(maps.Keys(decisions)) {
		if decisions[field] != urlField {
			continue
		}

		fields := withOnlyField(field, `"https://me:`+f.marker()+`@example.com/a"`)
		f.write(clusterFile, "{apiVersion: kubewright.dev/v1alpha1, kind: Cluster, name: prod, "+fields[1:])
		f.runHidingSecrets(c, "validate", clusterFile)
		f.runHidingSecrets(c, "validate --output json", clusterFile)
	}
}

// Package plantest renders steps as text, so that component tests can compare them with golden files. It also
// provides sample plans.
package plantest

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// Updating reports whether the tests run with -update.
func Updating() bool { return *update }

// Golden compares steps and problems with testdata/NAME.golden.
func Golden(t *testing.T, name string, steps []plan.Step, problems []plan.Finding) {
	t.Helper()
	GoldenText(t, name, Render(t, steps, problems))
}

// GoldenText compares a text with testdata/NAME.golden. With -update, it writes the file first.
func GoldenText(t *testing.T, name, got string) {
	t.Helper()
	file := filepath.Join("testdata", name+".golden")
	if *update {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatalf("%v; go test -update writes it", err)
	}

	if got != string(want) {
		t.Errorf("%s differs; go test -update rewrites it:\n%s", file,
			strings.Join(resource.UnmaskedDiff(string(want), got), "\n"))
	}
}

// Render returns steps and findings as text: resources in their wire encoding, followed by the contents of files and
// the YAML of objects.
func Render(t *testing.T, steps []plan.Step, problems []plan.Finding) string {
	t.Helper()
	var text strings.Builder
	for _, p := range problems {
		fmt.Fprintf(&text, "problem (blocks: %t): %s\n", p.Blocks(), p)
	}

	for _, s := range steps {
		renderHeader(&text, s)
		for _, r := range s.Resources {
			renderResource(t, &text, r)
		}
		for _, p := range s.Ensures {
			renderProbe(t, &text, p)
		}
	}
	return text.String()
}

// renderHeader writes a step's name, what it disrupts, and its dependencies.
func renderHeader(text *strings.Builder, s plan.Step) {
	fmt.Fprintf(text, "\nstep %s\n", s.StepID)
	if s.Group != "" {
		fmt.Fprintf(text, "  group %s\n", s.Group)
	}
	for _, o := range s.AllOutages() {
		fmt.Fprintf(text, "  interrupts %s\n", o.Service)
	}
	for _, c := range s.Requires {
		fmt.Fprintf(text, "  requires %d of %v: %s\n", c.Needed(), c.Of, c.Name)
	}
	for _, g := range s.Needs {
		fmt.Fprintf(text, "  needs %s\n", g)
	}
	for _, g := range s.Provides {
		fmt.Fprintf(text, "  provides %s\n", g)
	}
}

// renderResource writes a resource, and checks that it is valid and that the agent can decode it.
func renderResource(t *testing.T, text *strings.Builder, r resource.Resource) {
	t.Helper()
	e, err := resource.Encode(r)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := kinds.Decode(e); err != nil {
		t.Errorf("the agent cannot decode %s: %v", r.ID(), err)
	}
	fmt.Fprintf(text, "  %s %s\n", e.Kind, spec(t, e))

	switch r := r.(type) {
	case kubeapi.Object:
		checkObject(t, r)
		b, err := yaml.JSONToYAML(r.Object)
		if err != nil {
			t.Fatal(err)
		}
		text.WriteString(indent(string(b)))
	case files.File:
		if r.Digest != resource.DigestOf(r.Content) {
			t.Errorf("the content of %s does not match its digest", r.Path)
		}
		text.WriteString(indent(string(r.Content)))
	}
}

// renderProbe writes a probe, and checks that the agent can decode it.
func renderProbe(t *testing.T, text *strings.Builder, p resource.Probe) {
	t.Helper()
	e, err := resource.Encode(p)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := kinds.DecodeProbe(e); err != nil {
		t.Errorf("the agent cannot decode %s: %v", p.ID(), err)
	}
	fmt.Fprintf(text, "  ensures %s %s\n", e.Kind, spec(t, e))
}

// spec returns a resource's JSON without the fields that Render prints separately: a file's digest and an object's
// body.
func spec(t *testing.T, e resource.Encoded) string {
	t.Helper()
	omittedField := map[string]string{"file": "digest", "object": "object"}[e.Kind]
	if omittedField == "" {
		return string(e.Spec)
	}

	var fields map[string]any
	if err := json.Unmarshal(e.Spec, &fields); err != nil {
		t.Fatal(err)
	}
	delete(fields, omittedField)
	b, err := json.Marshal(fields)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func indent(content string) string {
	var text strings.Builder
	for line := range strings.Lines(content) {
		text.WriteString("    | " + strings.TrimSuffix(line, "\n") + "\n")
	}
	return text.String()
}

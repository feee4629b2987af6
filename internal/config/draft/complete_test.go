package draft

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// The completed form of a valid file is itself valid and equivalent.
func TestComplete(t *testing.T) {
	files, _ := filepath.Glob("../../../api/v1alpha1/testdata/*.yaml")
	examples, _ := filepath.Glob("../../../docs/examples/*.yaml")
	valid := 0
	for _, file := range append(files, examples...) {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		c, err := v1alpha1.Parse(file, content)
		if err != nil {
			continue
		}

		valid++
		text, err := Complete(c)
		if err != nil || !strings.HasPrefix(text, "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\n") ||
			!strings.Contains(text, "\n  dnsDomain: ") || strings.Contains(text, "ssh: {}") ||
			strings.Contains(text, `username: ""`) {
			t.Errorf("Complete(%s) = %v; want a header, defaults and no empty SSH settings or user names:\n%s",
				file, err, text)
		}
		if c, err = v1alpha1.Parse("printed", []byte(text)); err != nil {
			t.Errorf("%s: %v", file, err)
		} else if again, err := Complete(c); err != nil || again != text {
			t.Errorf("%s: %v; the first pass produced\n%s\nand the second\n%s", file, err, text, again)
		}
	}

	if valid < 3 {
		t.Errorf("only %d files are valid", valid)
	}
}

func TestCompleteKeepsWhatAPoolTurnsOff(t *testing.T) {
	c, err := v1alpha1.Parse("cluster.yaml", []byte(`apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: prod
hosts: [{name: c1, address: 192.0.2.11, roles: [control-plane]}]
runtime: {proxy: {url: "http://proxy.example.com:3128"}}
rollout: {oneZoneAtATime: true, beforeDrain: [ask], canaryPause: 1m}
pools: [{name: a, runtime: {proxy: {}}, rollout: {oneZoneAtATime: false, beforeDrain: [], canaryPause: ""}}]
`))
	if err != nil {
		t.Fatal(err)
	}

	text, err := Complete(c)
	if err == nil {
		c, err = v1alpha1.Parse("printed", []byte(text))
	}
	if err != nil {
		t.Fatalf("printing the complete file and parsing it again: %v\n%s", err, text)
	}

	if r := c.Pools[0].Rollout; r.OneZoneAtATime || len(r.BeforeDrain) > 0 || r.CanaryPause != "" ||
		c.Pools[0].Runtime.Proxy.URL != "" {
		t.Errorf("the pool inherits settings again:\n%s", text)
	}
}

package main

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

const (
	catalogFile = "test/long.yaml"

	defaultTimeout = time.Hour
)

// catalog is the content of test/long.yaml, which explains each field.
type catalog struct {
	Setups map[string]string   `yaml:"setups"`
	Areas  map[string][]string `yaml:"areas"`
	Tests  []test              `yaml:"tests"`
}

// test is one long test. After parsing, Covers holds paths only.
type test struct {
	Name string `yaml:"name"`
	// Run is a shell command. If it is empty, the test is the function Name in test/e2e.
	Run       string        `yaml:"run"`
	Needs     []string      `yaml:"needs"`
	Covers    []string      `yaml:"covers"`
	RealTimes bool          `yaml:"realTimes"`
	Timeout   time.Duration `yaml:"timeout"`
}

func readCatalog(path string) (catalog, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return catalog{}, err
	}
	c, err := parseCatalog(data)
	if err != nil {
		return catalog{}, fmt.Errorf("%s: %w", path, err)
	}
	return c, nil
}

// parseCatalog validates a catalog, fills in defaults and replaces the names of areas with their paths.
func parseCatalog(data []byte) (catalog, error) {
	var c catalog
	decoder := yaml.NewDecoder(bytes.NewReader(data))
	decoder.KnownFields(true)
	if err := decoder.Decode(&c); err != nil {
		return c, err
	}
	validName := regexp.MustCompile(`^[A-Za-z][-\w]*$`)
	for i := range c.Tests {
		t := &c.Tests[i]
		switch {
		case !validName.MatchString(t.Name):
			return c, fmt.Errorf("test name %q may contain only letters, digits, - and _", t.Name)
		case slices.ContainsFunc(c.Tests[:i], func(other test) bool { return other.Name == t.Name }):
			return c, fmt.Errorf("test %s is listed twice", t.Name)
		case len(t.Covers) == 0:
			return c, fmt.Errorf("test %s covers nothing, so it would never be stale", t.Name)
		}
		for _, setup := range t.Needs {
			if c.Setups[setup] == "" {
				return c, fmt.Errorf("test %s needs %q, which is not under setups", t.Name, setup)
			}
		}
		var paths []string
		for _, entry := range t.Covers {
			if area, ok := c.Areas[entry]; ok {
				paths = append(paths, area...)
			} else {
				paths = append(paths, entry)
			}
		}
		t.Covers, t.Timeout = paths, cmp.Or(t.Timeout, defaultTimeout)
	}
	return c, nil
}

// covers reports whether a change to a file can change the result of the test.
func (t test) covers(file string) bool {
	unitTest := strings.HasSuffix(file, "_test.go") || strings.Contains(file, "/testdata/")
	if t.Run == "" && unitTest && !strings.HasPrefix(file, "test/") {
		return false
	}
	return slices.ContainsFunc(t.Covers, func(path string) bool {
		return file == path || strings.HasPrefix(file, path+"/")
	})
}

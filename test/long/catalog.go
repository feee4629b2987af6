package main

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"
)

const (
	catalogFile = "test/long.yaml"

	defaultTimeout = time.Hour
)

// catalog is the content of test/long.yaml, which explains each field.
type catalog struct {
	Setups map[string]string `yaml:"setups"`
	Tests  []test            `yaml:"tests"`
}

// test is one long test.
type test struct {
	Name string `yaml:"name"`
	// Run is a shell command. If it is empty, the test is the function Name in test/e2e.
	Run       string        `yaml:"run"`
	Needs     []string      `yaml:"needs"`
	Bundle    string        `yaml:"bundle"`
	Gate      bool          `yaml:"gate"`
	Weekly    bool          `yaml:"weekly"`
	RealTimes bool          `yaml:"realTimes"`
	MaySkip   bool          `yaml:"maySkip"`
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

// parseCatalog validates a catalog and fills in defaults.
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
		}

		for _, setup := range t.setups() {
			if c.Setups[setup] == "" {
				return c, fmt.Errorf("test %s needs %q, which is not under setups", t.Name, setup)
			}
		}
		t.Timeout = cmp.Or(t.Timeout, defaultTimeout)
	}
	return c, nil
}

// setups returns the names of the setups that the catalog lists for the test.
func (t test) setups() []string {
	if t.Bundle == "" {
		return t.Needs
	}
	return append([]string{t.Bundle}, t.Needs...)
}

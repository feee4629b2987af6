package build

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"golang.org/x/mod/semver"
	"sigs.k8s.io/yaml"
)

// EndsOfLife returns the end of life of each minor version, such as "v1.37", from the embedded release files. Unlike
// Releases, it writes no temporary files.
func EndsOfLife() (map[string]time.Time, error) {
	distro, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		return nil, fmt.Errorf("reading the built-in distro directory: %w", err)
	}
	files, err := fs.Glob(distro, "v1.*.yaml")
	if err != nil {
		return nil, err
	}

	dates := map[string]time.Time{}
	for _, file := range files {
		var r Release
		content, err := fs.ReadFile(distro, file)
		if err := errors.Join(err, yaml.Unmarshal(content, &r)); err != nil {
			return nil, fmt.Errorf("built-in release file %s: %w", file, err)
		}
		if r.EndOfLife == "" {
			continue
		}

		date, err := time.Parse(time.DateOnly, r.EndOfLife)
		if err != nil {
			return nil, fmt.Errorf("built-in release file %s: endOfLife: %w", file, err)
		}
		dates[semver.MajorMinor(r.Kubernetes)] = date
	}
	return dates, nil
}

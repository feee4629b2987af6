package application

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/base/limited"
)

const chartFile, defaultsFile = "Chart.yaml", "values.yaml"

// ChartInfo holds the name and versions from a chart's Chart.yaml.
type ChartInfo struct {
	Name    string `json:"name"`
	Version string `json:"version"`
	// KubeVersion is the range of Kubernetes versions that the chart accepts, or empty.
	KubeVersion string `json:"-"`
}

// chartMetadata holds the fields that are read from Chart.yaml, and from requirements.yaml in older charts.
type chartMetadata struct {
	Name         string      `json:"name"`
	Version      string      `json:"version"`
	KubeVersion  string      `json:"kubeVersion"`
	Type         string      `json:"type"`
	Dependencies []ChartInfo `json:"dependencies"`
}

// InspectChart returns the name and version of the chart in an archive. It fails if the archive is damaged or too
// large, lacks one of the chart's dependencies, or holds a chart that cannot be installed.
func InspectChart(archive []byte) (ChartInfo, error) {
	r := archiveReader{left: maxTotal}
	files, err := r.metadataFiles(archive)
	if err != nil {
		return ChartInfo{}, err
	}
	chart, err := parseMetadata(files, "")
	if err != nil {
		return ChartInfo{}, err
	}
	if chart.Type != "" && chart.Type != "application" {
		return ChartInfo{}, fmt.Errorf("%s has the type %.30q, but Helm installs only the type application", chartFile,
			chart.Type)
	}

	present, err := r.subcharts(files)
	if err != nil {
		return ChartInfo{}, err
	}

	for _, d := range chart.Dependencies {
		if !slices.Contains(present, d.Name) {
			return ChartInfo{}, fmt.Errorf("the dependency %.100q is missing from charts/; "+
				`run "helm dependency build" in the chart's directory, and check .helmignore`, d.Name)
		}
	}
	return ChartInfo{chart.Name, chart.Version, chart.KubeVersion}, nil
}

// parseMetadata parses the metadata of the chart in the directory dir of files.
func parseMetadata(files map[string][]byte, dir string) (chartMetadata, error) {
	var m chartMetadata
	name := path.Join(dir, chartFile)
	if _, found := files[name]; !found {
		return m, fmt.Errorf("not a Helm chart: it has no %s", name)
	}

	for _, source := range []string{name, path.Join(dir, "requirements.yaml")} {
		if content := files[source]; len(content) > 0 {
			if err := yaml.Unmarshal(content, &m); err != nil {
				return m, fmt.Errorf("%s is invalid: %.300s", source, err)
			}
		}
	}

	if m.Name == "" || m.Version == "" {
		return m, fmt.Errorf("%s needs a name and a version", name)
	}
	var defaults map[string]any
	name = path.Join(dir, defaultsFile)
	if yaml.Unmarshal(bytes.TrimPrefix(files[name], []byte("\ufeff")), &defaults) != nil { // the error quotes values
		return m, fmt.Errorf(`%s is not a valid YAML map; run "helm lint" for details`, name)
	}
	return m, nil
}

// archiveReader reads a chart's archive and the archives in it, with one limit for their unpacked size.
type archiveReader struct{ left limited.Size }

// subcharts returns the names of the charts in charts/, which are directories or archives.
func (r *archiveReader) subcharts(files map[string][]byte) ([]string, error) {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(files)) {
		rest, below := strings.CutPrefix(name, "charts/")
		if !below || strings.IndexAny(rest, "_.") == 0 { // Helm skips these
			continue
		}
		if path.Base(name) == defaultsFile {
			continue
		}

		var m chartMetadata
		var err error
		if path.Base(name) == chartFile {
			m, err = parseMetadata(files, path.Dir(name))
		} else if m, err = r.archiveMetadata(files[name]); err != nil {
			err = fmt.Errorf("%s: %w", name, err)
		}
		if err != nil {
			return nil, err
		}
		names = append(names, m.Name)
	}
	return names, nil
}

func (r *archiveReader) archiveMetadata(archive []byte) (chartMetadata, error) {
	files, err := r.metadataFiles(archive)
	if err != nil {
		return chartMetadata{}, err
	}
	return parseMetadata(files, "")
}

// metadataFiles returns the files that describe a chart and its subcharts, by their path below the top directory.
func (r *archiveReader) metadataFiles(archive []byte) (map[string][]byte, error) {
	zip, err := gzip.NewReader(bytes.NewReader(archive))
	if err != nil {
		return nil, errors.New(`not a chart archive; expected a .tgz file from "helm package" or "helm pull"`)
	}
	stream := &io.LimitedReader{R: zip, N: int64(r.left) + 1}
	files, err := readMetadataFiles(tar.NewReader(stream))
	if err == nil {
		_, err = io.Copy(io.Discard, stream) // gzip verifies its checksum at the end
	}

	r.left = limited.Size(stream.N - 1)
	switch {
	case r.left < 0:
		return nil, fmt.Errorf("the unpacked chart is %w", limited.TooLargeError{Limit: maxTotal})
	case err != nil:
		return nil, fmt.Errorf("cannot read the archive: %w", err)
	}
	return files, nil
}

func readMetadataFiles(archive *tar.Reader) (map[string][]byte, error) {
	files := map[string][]byte{}
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files, nil
		} else if err != nil {
			return nil, err
		}

		_, name, _ := strings.Cut(strings.ReplaceAll(header.Name, `\`, "/"), "/")
		limit := limited.MiB
		switch {
		case header.FileInfo().IsDir():
			continue
		case matches("charts/*.tgz", name):
			limit = maxFile
		case name == defaultsFile, matches("charts/*/"+defaultsFile, name):
			limit = maxTotal
		case name != chartFile && name != "requirements.yaml" && !matches("charts/*/"+chartFile, name):
			continue
		}

		if files[name], err = limited.ReadAll(archive, limit); err != nil {
			return nil, fmt.Errorf("%.200q: %w", name, err)
		}
	}
}

// matches reports whether a path matches a valid pattern.
func matches(pattern, name string) bool {
	matched, _ := path.Match(pattern, name)
	return matched
}

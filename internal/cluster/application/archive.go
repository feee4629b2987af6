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

	"github.com/kubewright/kubewright/api/v1alpha1"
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
	r := archiveReader{remaining: maxTotal}
	files, err := r.metadataFiles(archive)
	if err != nil {
		return ChartInfo{}, err
	}
	chart, err := parseMetadata(files, "" /* the top directory */)
	if err != nil {
		return ChartInfo{}, err
	}
	if chart.Type != "" && chart.Type != "application" {
		return ChartInfo{}, fmt.Errorf("%s has the type %.30q, but Helm installs only the type application", chartFile,
			chart.Type)
	}

	subchartNames, err := r.subcharts(files)
	if err != nil {
		return ChartInfo{}, err
	}

	for _, d := range chart.Dependencies {
		if !slices.Contains(subchartNames, d.Name) {
			return ChartInfo{}, fmt.Errorf("the dependency %.100q is missing from charts/; "+
				`run "helm dependency build" in the chart's directory, and check .helmignore`, d.Name)
		}
	}
	return ChartInfo{Name: chart.Name, Version: chart.Version, KubeVersion: chart.KubeVersion}, nil
}

// parseMetadata parses the metadata of the chart in the directory dir of files, and checks that its default values are
// valid YAML. files holds contents by path.
func parseMetadata(files map[string][]byte, dir string) (chartMetadata, error) {
	var metadata chartMetadata
	chartPath := path.Join(dir, chartFile)
	if _, found := files[chartPath]; !found {
		return metadata, fmt.Errorf("not a Helm chart: it has no %s", chartPath)
	}

	// Older charts list their dependencies in requirements.yaml.
	for _, source := range []string{chartPath, path.Join(dir, "requirements.yaml")} {
		if content := files[source]; len(content) > 0 {
			if err := yaml.Unmarshal(content, &metadata); err != nil {
				return metadata, fmt.Errorf("%s is invalid: %.300s", source, err)
			}
		}
	}

	if metadata.Name == "" || metadata.Version == "" {
		return metadata, fmt.Errorf("%s needs a name and a version", chartPath)
	}

	var defaults map[string]any
	defaultsPath := path.Join(dir, defaultsFile)
	text := v1alpha1.Text(files[defaultsPath])
	if yaml.Unmarshal([]byte(text), &defaults) != nil { // the error is not reported, because it quotes values
		return metadata, fmt.Errorf(`%s is not a valid YAML map; run "helm lint" for details`, defaultsPath)
	}
	return metadata, nil
}

// archiveReader reads a chart's archive and the archives in it, with one limit for their unpacked size.
type archiveReader struct{ remaining limited.Size }

// subcharts returns the names of the charts in charts/, which are directories or archives. files is the result of
// metadataFiles.
func (r *archiveReader) subcharts(files map[string][]byte) ([]string, error) {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(files)) {
		rest, inChartsDir := strings.CutPrefix(name, "charts/")
		if !inChartsDir || strings.IndexAny(rest, "_.") == 0 { // Helm skips names that start with _ or .
			continue
		}
		if path.Base(name) == defaultsFile { // it is parsed together with the subchart's Chart.yaml
			continue
		}

		var metadata chartMetadata
		var err error
		if path.Base(name) == chartFile { // a subchart in a directory
			metadata, err = parseMetadata(files, path.Dir(name))
		} else { // a packed subchart
			metadata, err = r.archiveMetadata(files[name])
			if err != nil {
				err = fmt.Errorf("%s: %w", name, err)
			}
		}
		if err != nil {
			return nil, err
		}
		names = append(names, metadata.Name)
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

// metadataFiles returns the files that describe a chart and its subcharts, by their path below the top directory. It
// deducts the archive's unpacked size from r.remaining.
func (r *archiveReader) metadataFiles(archive []byte) (map[string][]byte, error) {
	zip, err := gzip.NewReader(bytes.NewReader(archive))
	if err != nil {
		return nil, errors.New(`not a chart archive; expected a .tgz file from "helm package" or "helm pull"`)
	}
	// One extra byte distinguishes an archive that exceeds the limit from one that just fits.
	stream := &io.LimitedReader{R: zip, N: int64(r.remaining) + 1}
	files, err := readMetadataFiles(tar.NewReader(stream))
	if err == nil {
		_, err = io.Copy(io.Discard, stream) // gzip verifies its checksum at the end
	}

	r.remaining = limited.Size(stream.N - 1)
	switch {
	case r.remaining < 0:
		return nil, fmt.Errorf("the unpacked chart is %w", limited.TooLargeError{Limit: maxTotal})
	case err != nil:
		return nil, fmt.Errorf("cannot read the archive: %w", err)
	}
	return files, nil
}

// readMetadataFiles returns the metadata and default values of a chart and its direct subcharts, and the archives of
// packed subcharts, by their path below the top directory. Each kind of file has its own size limit.
func readMetadataFiles(archive *tar.Reader) (map[string][]byte, error) {
	files := map[string][]byte{}
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files, nil
		} else if err != nil {
			return nil, err
		}

		// Remove the top directory. Like Helm, accept backslashes as separators.
		_, name, _ := strings.Cut(strings.ReplaceAll(header.Name, `\`, "/"), "/")
		var limit limited.Size
		switch {
		case header.FileInfo().IsDir():
			continue
		case matches("charts/*.tgz", name):
			limit = maxFile
		case name == defaultsFile, matches("charts/*/"+defaultsFile, name):
			limit = maxTotal
		case name == chartFile, name == "requirements.yaml", matches("charts/*/"+chartFile, name):
			limit = limited.MiB
		default:
			continue // not metadata: a template, for example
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

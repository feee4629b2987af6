package helm

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/base/chartfiles"
	"github.com/kubewright/kubewright/internal/base/kubeyaml"
)

// maxDepth limits the nesting of subcharts.
const maxDepth = 10

// chart holds the parts of a chart that Kubewright reads itself.
type chart struct {
	metadata
	defaults  map[string]any
	crds      []crdFile
	subcharts []*chart
	// digest covers the names and contents of the files, so it does not depend on how they were compressed.
	digest string
}

// metadata holds fields of Chart.yaml.
type metadata struct {
	Name         string       `json:"name"`
	Version      string       `json:"version"`
	Dependencies []dependency `json:"dependencies"`
}

// title returns the name and version: "podinfo 6.9.0".
func (m metadata) title() string { return m.Name + " " + m.Version }

type dependency struct {
	Name      string   `json:"name"`
	Alias     string   `json:"alias"`
	Condition string   `json:"condition"`
	Tags      []string `json:"tags"`
}

// crdFile is a file in a chart's crds directory. Its path starts with the chart's name.
type crdFile struct{ path, text string }

// chartReader unpacks a chart and its subcharts within one size limit.
type chartReader struct{ chartfiles.Unpacker }

// readChart parses a packaged chart.
func readChart(archive []byte) (*chart, error) {
	r := &chartReader{}
	files, err := r.Unpack(archive)
	if err != nil {
		return nil, fmt.Errorf("unpacking the chart: %w", err)
	}
	return r.parse(files, 0)
}

// parse builds a chart and its subcharts from unpacked files. depth is 0 for the top chart.
func (r *chartReader) parse(files map[string][]byte, depth int) (*chart, error) {
	if depth > maxDepth {
		return nil, fmt.Errorf("subcharts are nested more than %d levels deep", maxDepth)
	}
	if files["Chart.yaml"] == nil {
		return nil, errors.New("the file Chart.yaml is missing")
	}

	c := &chart{digest: chartfiles.Digest(files)}
	for _, name := range []string{"Chart.yaml", "requirements.yaml"} { // charts for Helm 2 list dependencies separately
		if err := yaml.Unmarshal(files[name], &c.metadata); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}

	if err := yaml.Unmarshal(files["values.yaml"], &c.defaults); err != nil {
		return nil, fmt.Errorf("values.yaml: %w", err)
	}

	c.crds = crdFiles(c.Name, files)

	subcharts, err := r.subchartFiles(files)
	if err != nil {
		return nil, err
	}
	for _, entry := range slices.Sorted(maps.Keys(subcharts)) {
		sub, err := r.parse(subcharts[entry], depth+1)
		if err != nil {
			return nil, fmt.Errorf("charts/%s: %w", entry, err)
		}
		c.subcharts = append(c.subcharts, sub)
	}
	return c, nil
}

// crdFiles returns the YAML and JSON files in a chart's crds directory, sorted by name.
func crdFiles(chartName string, files map[string][]byte) []crdFile {
	var crds []crdFile
	for _, name := range slices.Sorted(maps.Keys(files)) {
		extension := strings.ToLower(path.Ext(name))
		if strings.HasPrefix(name, "crds/") && slices.Contains([]string{".yaml", ".yml", ".json"}, extension) {
			crds = append(crds, crdFile{path: chartName + "/" + name, text: string(files[name])})
		}
	}
	return crds
}

// subchartFiles returns the files of each subchart, by the name of its directory or archive in the charts directory.
func (r *chartReader) subchartFiles(files map[string][]byte) (map[string]map[string][]byte, error) {
	subcharts := map[string]map[string][]byte{}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		below, inCharts := strings.CutPrefix(name, "charts/")
		if !inCharts {
			continue
		}

		entry, inner, isDirectory := strings.Cut(below, "/")
		switch {
		case strings.IndexAny(entry, "_.") == 0: // Helm ignores names that start with "_" or "."
		case isDirectory:
			if subcharts[entry] == nil {
				subcharts[entry] = map[string][]byte{}
			}
			subcharts[entry][inner] = files[name]
		case strings.ToLower(path.Ext(name)) == ".tgz":
			unpacked, err := r.Unpack(files[name])
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			subcharts[entry] = unpacked
		}
	}
	return subcharts, nil
}

// enabledCRDs returns the crds directories of a chart and of the subcharts that the values enable. Helm has no command
// for this: "helm show crds" ignores the values, and "helm template" fails for charts that need a cluster.
func (c *chart) enabledCRDs(values map[string]any) []crdFile {
	values = kubeyaml.Merge(c.defaults, values)
	files := slices.Clone(c.crds)
	for _, sub := range c.subcharts {
		// A chart may use a subchart several times, under aliases. One that it does not list is always enabled.
		uses := slices.DeleteFunc(slices.Clone(c.Dependencies), func(d dependency) bool { return d.Name != sub.Name })
		if len(uses) == 0 {
			uses = []dependency{{Name: sub.Name}}
		}

		for _, d := range uses {
			// A subchart's values are its defaults, then the parent's section for it, then the globals and tags.
			key := cmp.Or(d.Alias, d.Name)
			fromParent, _ := values[key].(map[string]any)
			inherited := map[string]any{}
			for _, name := range []string{"global", "tags"} {
				if v, ok := values[name]; ok {
					inherited[name] = v
				}
			}
			subValues := kubeyaml.Merge(kubeyaml.Merge(sub.defaults, fromParent), inherited)
			// A condition is a path in the parent's values, and may refer to a default of the subchart.
			parentValues := kubeyaml.Merge(values, map[string]any{key: subValues})
			if d.enabled(parentValues) {
				files = append(files, sub.enabledCRDs(subValues)...)
			}
		}
	}
	return files
}

// enabled reports whether the values enable a subchart, by Helm's rules. d.Condition lists paths of values, and the
// first path that holds a boolean decides. If no path does, the subchart is enabled unless one of its tags is false and
// none is true.
func (d dependency) enabled(values map[string]any) bool {
	for condition := range strings.SplitSeq(strings.TrimSpace(d.Condition), ",") {
		if on, set := lookUp(values, strings.Split(condition, ".")...).(bool); set {
			return on
		}
	}

	enabled := true
	for _, tag := range d.Tags {
		switch lookUp(values, "tags", tag) {
		case true:
			return true
		case false:
			enabled = false
		}
	}
	return enabled
}

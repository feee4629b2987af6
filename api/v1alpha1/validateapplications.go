package v1alpha1

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"
)

// Limits of manifests and charts.
const (
	maxApplications = 200 // in each of the two lists
	maxImages       = 500
	maxValuesFiles  = 32
	maxReleaseName  = 53 // Helm's limit
	maxTimeout      = 2 * time.Hour
)

var (
	// exactVersion matches a complete semantic version. Helm treats a partial one, such as 1.2, as a range.
	exactVersion = lazyRegexp(`^v?[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?(\+[0-9A-Za-z.-]+)?$`)
	chartName    = lazyRegexp(`^[A-Za-z0-9][-\w.]*$`)
	ociChart     = lazyRegexp(`^oci://` + registryPattern + `/` + repositoryPattern + `$`)
	imageName    = lazyRegexp(`^(` + registryPattern + `/)?` + repositoryPattern +
		`(:\w[-\w.]{0,127})?(@sha256:[0-9a-f]{64})?$`)
)

// The parts of a reference to a registry, as in the OCI distribution specification.
const (
	registryPattern   = `([A-Za-z0-9]([-A-Za-z0-9.]*[A-Za-z0-9])?|\[[0-9a-fA-F:]+\])(:[0-9]{1,5})?`
	repositoryPattern = `[a-z0-9]+(([./_]|__|-+)[a-z0-9]+)*`
)

// applicationEntry holds the fields that manifests and charts share.
type applicationEntry struct {
	field, name, namespace, timeout string
	after, images                   []string
}

// checkApplications validates manifests and charts. They share one set of names, and their after lists must not form a
// cycle.
func (v *validation) checkApplications(c *Cluster) {
	if !v.checkCount("manifests", len(c.Manifests), maxApplications) ||
		!v.checkCount("charts", len(c.Charts), maxApplications) {
		return
	}

	var entries []applicationEntry
	for i, manifest := range c.Manifests {
		field := fmt.Sprintf("manifests[%d]", i)
		v.checkLocalPath(field+".path", manifest.Path, "a file or directory, relative to the cluster file")
		v.checkProvides(c, field+".provides", manifest.Provides)
		v.checkEntryPorts(field+".ports", manifest.Ports)
		entries = append(entries, applicationEntry{field: field, name: manifest.Name, namespace: manifest.Namespace,
			timeout: manifest.Timeout, after: manifest.After, images: manifest.Images})
	}

	for i, chart := range c.Charts {
		field := fmt.Sprintf("charts[%d]", i)
		v.checkChart(field, chart)
		v.checkProvides(c, field+".provides", chart.Provides)
		v.checkEntryPorts(field+".ports", chart.Ports)
		entries = append(entries, applicationEntry{field: field, name: chart.Name, namespace: chart.Namespace,
			timeout: chart.Timeout, after: chart.After, images: chart.Images})
	}

	byName := map[string]applicationEntry{}
	for _, e := range entries {
		v.checkApplication(e)
		if other, taken := byName[e.name]; taken {
			v.reject(e.field+".name", "a name that is unique among manifests and charts",
				"%s is already the name of %s", e.name, other.field)
		} else if e.name != "" {
			byName[e.name] = e
		}
	}

	order := orderCheck{validation: v, entries: byName, checked: map[string]bool{}}
	for _, e := range entries {
		order.visit(e, nil)
	}
}

// checkApplication validates the fields that manifests and charts share, except for after.
func (v *validation) checkApplication(e applicationEntry) {
	const label = "a DNS label: up to 63 lowercase letters, digits and hyphens"
	if !dnsLabel().MatchString(e.name) {
		v.wrongOrMissing(e.field+".name", e.name, label)
	}
	v.matches(e.field+".namespace", e.namespace, dnsLabel, label)
	if e.timeout != "" {
		v.duration(e.field+".timeout", e.timeout, time.Second, maxTimeout)
	}
	v.checkCount(e.field+".images", len(e.images), maxImages)

	for i, image := range e.images {
		if len(image) > 512 || !imageName().MatchString(image) {
			shown := image
			// Unless it starts a digest, an @ may be part of user:password@host, which the message must not show.
			if !strings.Contains(image, "@sha256:") {
				shown = withoutSecrets(image)
			}
			v.wrongOrMissing(fmt.Sprintf("%s.images[%d]", e.field, i), shown, "an image such as quay.io/org/name:1.2.3")
		}
	}
}

func (v *validation) checkLocalPath(field, path, want string) {
	switch {
	case path == "":
		v.wrongOrMissing(field, path, want)
	case strings.Contains(path, "://"):
		v.reject(field, want, "%q is a URL; download it first", withoutSecrets(path))
	}
}

// checkChart validates the fields that only charts have. A remote chart needs an exact version, and a local one must
// have none.
func (v *validation) checkChart(field string, c Chart) {
	if len(c.Name) > maxReleaseName && dnsLabel().MatchString(c.Name) {
		v.reject(field+".name", fmt.Sprintf("at most %d, Helm's limit for a release", maxReleaseName),
			"it has %d characters", len(c.Name))
	}

	v.checkChartSource(field, c)
	const exact = "an exact version, such as 1.2.3"
	switch {
	case c.IsRemote() && (len(c.Version) > 128 || !exactVersion().MatchString(c.Version)):
		v.wrongOrMissing(field+".version", c.Version, exact)
	case !c.IsRemote() && c.Version != "" && !v.hasProblem(field+".chart"):
		v.reject(field+".version", "repository as well, or no version",
			"the chart is a local path, whose Chart.yaml sets its version")
	}

	v.checkCount(field+".valuesFiles", len(c.ValuesFiles), maxValuesFiles)
	for i, name := range c.ValuesFiles {
		v.checkLocalPath(fmt.Sprintf("%s.valuesFiles[%d]", field, i), name, "a file, relative to the cluster file")
	}
}

// checkChartSource validates where a chart comes from: an OCI registry, a Helm repository, or a local path.
func (v *validation) checkChartSource(field string, c Chart) {
	switch at := field + ".chart"; {
	case strings.HasPrefix(c.Chart, "oci://"):
		if !ociChart().MatchString(c.Chart) {
			v.wrongOrMissing(at, withoutSecrets(c.Chart), "oci://registry/path/name, with the tag in version")
		}
		if c.Repository != "" {
			v.reject(field+".repository", "no repository", "an oci:// chart already names its registry")
		}
	case strings.HasPrefix(c.Repository, "oci://"):
		v.reject(field+".repository", "chart: oci://registry/path/name, and no repository", "it is an OCI registry")
	case c.Repository != "":
		if !chartName().MatchString(c.Chart) {
			v.wrongOrMissing(at, withoutSecrets(c.Chart), "only the chart's name in the repository, such as podinfo")
		}
		u, err := url.Parse(c.Repository)
		if err != nil || !isHTTPWithoutCredentials(u) || strings.ContainsAny(c.Repository, "?# ") {
			v.wrongOrMissing(field+".repository", withoutSecrets(c.Repository),
				"https://host[:port][/path], or http://, without credentials")
		}
	default:
		v.checkLocalPath(at, c.Chart, "a directory, an archive, an oci:// address, or a name and repository")
	}
}

// orderCheck validates the after lists of all entries with a depth-first search.
type orderCheck struct {
	*validation
	entries map[string]applicationEntry // by name
	checked map[string]bool             // by field
}

// visit checks that the after list of an entry names existing entries and forms no cycle, and then visits those
// entries. waiting lists the names of the entries that led to this one.
func (o orderCheck) visit(e applicationEntry, waiting []string) {
	if o.checked[e.field] || !o.checkCount(e.field+".after", len(e.after), 2*maxApplications) {
		return
	}

	o.checked[e.field] = true
	waiting = append(slices.Clip(waiting), e.name)
	for i, name := range e.after {
		at := fmt.Sprintf("%s.after[%d]", e.field, i)
		const want = "the name of a manifest or chart in this file; add-ons are always ready first"
		switch prerequisite, known := o.entries[name]; {
		case name == "":
			o.wrongOrMissing(at, name, want)
		case !known:
			o.reject(at, want, "there is no manifest or chart %q", name)
		case slices.Contains(e.after[:i], name):
			o.reject(at, "", "%s is given twice", name)
		case slices.Contains(waiting, name):
			o.reject(at, "an order without a cycle", "the order is a cycle: %s after %s",
				strings.Join(waiting[slices.Index(waiting, name):], " after "), name)
		default:
			o.visit(prerequisite, waiting)
		}
	}
}

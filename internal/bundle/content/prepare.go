package content

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/application"
)

// FetchTimeout limits how long a plan waits for all charts together, because it delays work on the cluster itself.
const FetchTimeout = 20 * time.Second

// Preparation describes how to complete a cluster's applications for planning.
type Preparation struct {
	Store *bundle.Store
	// Fetch is the time for downloading charts that the store lacks. If it is zero, their archives stay nil.
	Fetch time.Duration
	// Command is the command line that collects the cluster's charts and images.
	Command string
	// Warn receives warnings, from one goroutine at a time.
	Warn func(message string)
}

// Prepare completes c.Applications for planning. It sets the archive of each remote chart, from the store or by
// downloading it, and lists the images that the store has collected for the cluster. It records each failure in the Err
// field of the affected chart or collection, so that a failure never stops work on the cluster itself.
func (p Preparation) Prepare(ctx context.Context, c *cluster.Cluster) {
	set := &c.Applications
	if len(set.Manifests)+len(set.Charts) == 0 {
		return
	}

	missing := map[chartVersion][]*application.Chart{}
	for i := range set.Charts {
		if chart := &set.Charts[i]; chart.IsRemote() && chart.Err == nil {
			source := chartSource(chart.Chart)
			chart.Archive = p.Store.Chart(ctx, c.Name, source, chart.Version)
			if chart.Archive == nil {
				key := chartVersion{source: source, version: chart.Version}
				missing[key] = append(missing[key], chart)
			}
		}
	}

	if p.Fetch > 0 { // a time limit of zero disables downloads
		p.fetchAll(ctx, Access{Registries: c.Registries, indexes: &sync.Map{}}, missing)
	}
	switch list, err := p.Store.Collections(ctx, c.Name); {
	case err != nil:
		set.Collected = &application.Collected{Command: p.Command, Err: err}
	case len(list) > 0: // a cluster has at most one collection
		set.Collected = collected(list[0].Contents, *set)
		set.Collected.Command = p.Command
	}
}

// chartVersion identifies the archive of a remote chart.
type chartVersion struct{ source, version string }

// fetchAll downloads charts concurrently within the time p.Fetch, caches them in the store, and sets Archive or Err in
// each chart. missing groups the charts by source and version, so that each archive is downloaded once.
func (p Preparation) fetchAll(ctx context.Context, access Access, missing map[chartVersion][]*application.Chart) {
	ctx, cancel := context.WithTimeoutCause(ctx, p.Fetch, fmt.Errorf("timed out after %s", p.Fetch))
	defer cancel()

	var group sync.WaitGroup
	var warnOnce sync.Once
	for key, charts := range missing {
		source := key.source
		version := key.version
		group.Go(func() {
			archive, err := access.fetchInTime(ctx, charts[0].Chart)
			if err != nil {
				err = fmt.Errorf("cannot fetch %s %s: %w. If this workstation is offline, run \"%s\" on a connected "+
					"machine, and bring the result with \"kubewright bundle export\" and \"kubewright bundle import\"",
					source, version, err, p.Command)
			} else if err := p.Store.CacheChart(ctx, source, version, archive); err != nil {
				warnOnce.Do(func() {
					p.Warn("cannot keep charts in the store, so every run fetches them: " + err.Error())
				})
			}

			for _, chart := range charts {
				chart.Archive = archive
				chart.Err = err
			}
		})
	}

	group.Wait()
}

// fetchInTime is like fetchChart, but returns as soon as ctx ends. A Docker credential helper that waits for the user
// cannot be cancelled.
func (a Access) fetchInTime(ctx context.Context, c v1alpha1.Chart) ([]byte, error) {
	type result struct {
		archive []byte
		err     error
	}
	done := make(chan result, 1)
	go func() {
		archive, err := a.fetchChart(ctx, c)
		done <- result{archive, err}
	}()

	select {
	case r := <-done:
		return r.archive, r.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// collected returns the images of a collection that are still used by an entry of set, which is a manifest or a chart.
// It lists an entry as outdated if its inputs have changed since the collection was made. An entry that cannot be read
// now keeps its images, and is not listed as outdated.
func collected(contents bundle.Contents, set application.Set) *application.Collected {
	result := &application.Collected{}
	currentInputs := digesters(set)
	for _, entry := range slices.Sorted(maps.Keys(currentInputs)) {
		digester := currentInputs[entry]
		if digester == nil {
			continue
		}
		switch digester.Compare(contents.Inputs[entry]) {
		case application.Changed:
			result.Outdated = append(result.Outdated, entry)
		case application.Unverifiable:
			result.Unverifiable = append(result.Unverifiable, entry)
		}
	}

	for _, image := range contents.Images {
		users := slices.DeleteFunc(slices.Clone(image.Users), func(entry string) bool {
			_, listed := currentInputs[entry]
			return !listed
		})
		if len(users) == 0 {
			continue // all entries that used the image were removed from the cluster file
		}

		manifests := map[string]string{}
		for _, m := range image.Manifests {
			manifests[m.Platform.String()] = m.Digest.String()
		}
		result.Images = append(result.Images, application.Image{Name: image.Name, Manifests: manifests, Users: users,
			ControlPlanes: image.ControlPlanes})
	}
	return result
}

// inputs returns, by the name of each manifest and chart in set, a digest of everything that determines its images. A
// changed digest shows that a collection is outdated. The digest is empty if the manifest or chart is unreadable, or if
// the chart has not been fetched.
func inputs(set application.Set) map[string]string {
	digests := map[string]string{}
	for entry, digester := range digesters(set) {
		digests[entry] = ""
		if digester != nil {
			digests[entry] = digester.Digest()
		}
	}
	return digests
}

// digesters returns the digester of each entry's inputs, or nil if the inputs are unknown.
func digesters(set application.Set) map[string]*application.Digester {
	all := map[string]*application.Digester{}
	for _, m := range set.Manifests {
		all[m.Name] = manifestDigester(m)
	}
	for _, c := range set.Charts {
		all[c.Name] = chartDigester(c)
	}
	return all
}

func manifestDigester(m application.Manifest) *application.Digester {
	if m.Err != nil {
		return nil
	}
	var uses []string
	for _, use := range manifestUses(m) {
		uses = append(uses, fmt.Sprint(use.Image, " ", use.ControlPlanes))
	}
	slices.Sort(uses)
	sum := sumOf(slices.Compact(uses))
	return &application.Digester{Sum: func(func(application.Chart) []byte) [sha256.Size]byte { return sum }}
}

func chartDigester(c application.Chart) *application.Digester {
	if c.Err != nil || c.Archive == nil {
		return nil
	}
	sum := func(content func(application.Chart) []byte) [sha256.Size]byte {
		return sumOf(sha256.Sum256(content(c)), string(c.ValuesForDigest()), c.Images)
	}
	return &application.Digester{Charts: []application.Chart{c}, Sum: sum}
}

// sumOf returns the SHA-256 of values as a JSON list.
func sumOf(values ...any) [sha256.Size]byte {
	encoded, _ := json.Marshal(values) // strings and numbers always have an encoding
	return sha256.Sum256(encoded)
}

// Package dashboard renders an overview.Snapshot as one HTML page, and serves it on the loopback interface. Pure
// functions turn the snapshot into a view of each part of the page, and templates render the views. The package never
// contacts a host.
package dashboard

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"hash/maphash"
	"html/template"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/journal"
	"github.com/kubewright/kubewright/internal/operation/overview"
	"github.com/kubewright/kubewright/internal/ui/picture"
)

var (
	//go:embed assets/*.html
	templateFiles embed.FS
	//go:embed assets/style.css
	style string
	//go:embed assets/script.js
	script string
)

// Renderer renders the page. It is safe for concurrent use.
type Renderer struct {
	templates *template.Template
	filter    func(string) string
	readRun   func(id string) ([]event.Event, error)
	seed      maphash.Seed // for the versions of parts
}

// NewRenderer returns a Renderer that passes all text through filter, and gets the events of a run from readRun.
func NewRenderer(filter func(string) string, readRun func(id string) ([]event.Event, error)) (*Renderer, error) {
	functions := template.FuncMap{"remedy": splitRemedy, "diff": splitDiff}
	templates, err := template.New("").Funcs(functions).ParseFS(templateFiles, "assets/*.html")
	if err != nil {
		return nil, fmt.Errorf("parsing the dashboard's templates: %w", err)
	}
	return &Renderer{templates: templates, filter: filter, readRun: readRun, seed: maphash.MakeSeed()}, nil
}

// views returns a pointer to the view of each part of the page, by the name of the part's template.
func views(s overview.Snapshot, now time.Time) map[string]any {
	s = s.WithSilentHosts()
	hosts := describeHosts(s.Status.Value)
	return map[string]any{
		"verdict":      new(verdictOf(s, now)),
		"summary":      new(summaryOf(s, now)),
		"problems":     new(problemsOf(s.Status, now)),
		"cluster":      new(clusterOf(s.Status, hosts, now)),
		"hosts":        &hostsView{Section: liveSection(s.Status.Freshness, now), Hosts: hosts},
		"backups":      new(backupsOf(s.Backups, now)),
		"certificates": new(certificatesOf(s.Certificates, now)),
		"software":     new(softwareOf(s.Status, now)),
		"plan":         new(planOf(s, now)),
		"history":      new(historyOf(s.History, now)),
		"runs":         new(runsOf(s.Runs, now)),
	}
}

// part is a piece of the page that the browser updates separately.
type part struct {
	ID string `json:"id"`
	// Version changes whenever HTML does.
	Version string        `json:"version"`
	HTML    template.HTML `json:"html"`
}

// renderParts renders the views, except for those whose version is among the known ones. It modifies the views.
func (r *Renderer) renderParts(views map[string]any, known []string) (map[string]part, error) {
	parts := map[string]part{}
	for id, view := range views {
		filterText(view, r.filter) // before the version is computed, because the filter may have learned a secret
		var hash maphash.Hash
		hash.SetSeed(r.seed)
		if err := json.NewEncoder(&hash).Encode(view); err != nil {
			return nil, err
		}
		version := id + "-" + strconv.FormatUint(hash.Sum64(), 36)
		if slices.Contains(known, version) {
			continue
		}

		var html strings.Builder
		if err := r.templates.ExecuteTemplate(&html, id, view); err != nil {
			return nil, err
		}
		parts[id] = part{ID: id, Version: version, HTML: template.HTML(html.String())}
	}
	return parts, nil
}

// page holds the values for the template of the whole page.
type page struct {
	Cluster string
	// Written is the time at which a self-contained file was written. It is zero for the page that updates itself.
	Written time.Time
	Policy  string
	Style   template.CSS
	Script  template.JS
	Parts   map[string]part
}

func (r *Renderer) writePage(w io.Writer, p page, views map[string]any) (err error) {
	p.Cluster = r.filter(p.Cluster)
	p.Style = template.CSS(style)
	p.Script = template.JS(script)
	if p.Parts, err = r.renderParts(views, nil); err != nil {
		return err
	}
	return r.templates.ExecuteTemplate(w, "page", p)
}

// WriteFile writes a page that needs no server and no other file.
func (r *Renderer) WriteFile(w io.Writer, s overview.Snapshot, now time.Time) error {
	all := views(s, now)
	runs := runsOf(s.Runs, now)
	for i, run := range s.Runs.Value.List {
		var timeline bytes.Buffer
		if err := r.writeTimeline(&timeline, run); err != nil {
			runs.Unreadable = append(runs.Unreadable, run.ID+": "+err.Error())
		}
		runs.List[i].TimelineURL = ""
		runs.List[i].Timeline = document(timeline.String())
	}
	all["runs"] = &runs
	return r.writePage(w, page{Cluster: s.Cluster, Written: now, Policy: filePolicy()}, all)
}

// writeTimeline writes the page that "kubewright runs show --out" writes.
func (r *Renderer) writeTimeline(w io.Writer, run overview.Run) error {
	events, err := r.readRun(run.ID)
	if err != nil {
		return err
	}
	filterText(&events, r.filter)
	timeline := journal.MakeTimeline(events)
	if run.InProgress {
		timeline.Outcome = inProgress
	}
	return picture.Write(w, r.filter(run.ID), timeline)
}

// commonPolicy returns the directives of the content security policy that do not depend on the kind of page. Only the
// page's own script can run. The images are the icons in the style sheet.
func commonPolicy() string {
	return "default-src 'none'; base-uri 'none'; form-action 'none'; img-src data:; script-src " + hashSource(script)
}

// servedPolicy returns the content security policy of the page that updates itself.
func servedPolicy() string {
	return commonPolicy() + "; style-src " + hashSource(style) + "; connect-src 'self'; frame-src 'self'"
}

// filePolicy returns the content security policy of a file. The embedded timelines inherit it, and have inline styles.
func filePolicy() string { return commonPolicy() + "; style-src 'unsafe-inline'" }

func hashSource(content string) string {
	sum := sha256.Sum256([]byte(content))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}

package cli

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/inspect/doctor"
	"github.com/kubewright/kubewright/internal/inspect/logs"
	"github.com/kubewright/kubewright/internal/ui/words"
)

func newSupportBundle(deps dependencies) *cobra.Command {
	f := &clusterFlags{deps: deps, bundleOptional: true}
	var out string
	c := &cobra.Command{
		Use:   "support-bundle [FILE]",
		Short: "Collect logs and diagnostics into an archive",
		Long: `Writes a compressed archive, readable only by you, that contains the output of "kubewright doctor",
the plan, host facts, recent logs of all components, the cluster file, and the latest runs from this workstation.

Anything that looks like a key, token or password is redacted. Review the archive before you share it: it still
contains host names and addresses.

Unreachable hosts are noted in the archive and skipped. The command takes no locks and changes no configuration. It
runs the same disk and network tests as "kubewright check".`,
		Example: "  kubewright support-bundle\n  kubewright support-bundle prod.yaml --out prod.tar.gz",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			in, err := readInput(c, args, false)
			if err != nil {
				return err
			}
			w, err := f.open(c, in, "support-bundle")
			if err != nil {
				return err
			}
			defer w.Close()
			dir := fmt.Sprintf("kubewright-%s-%s", w.cluster.Name, time.Now().UTC().Format("20060102-150405"))
			a := newArchive(dir, w.cluster.Passwords())
			if out == "" {
				out = dir + ".tar.gz"
			}
			if err := gather(c.Context(), a, w, in); err != nil {
				return err
			}
			w.Close()
			content, err := a.finish()
			if err != nil {
				return err
			}
			if err := writePrivate(out, content); err != nil {
				return err
			}
			if f.output == "json" {
				return writeJSON(c.OutOrStdout(), struct {
					File    string `json:"file"`
					Bytes   int    `json:"bytes"`
					Files   int    `json:"files"`
					Removed int    `json:"removed"`
				}{out, len(content), a.files, a.removed})
			}
			_, err = fmt.Fprintf(c.OutOrStdout(),
				"Wrote %s (%s, %d files, %s redacted). Review it before you share it.\n",
				out, size(int64(len(content))), a.files, words.Count(a.removed, "possible secret"))
			return err
		},
	}
	f.add(c, "o")
	c.Flags().StringVar(&out, "out", "", "file to write (default ./kubewright-CLUSTER-TIME.tar.gz)")
	return c
}

// runsKept is the number of recent runs to include in a support bundle.
const runsKept = 5

// gather adds all available diagnostics to the archive.
func gather(ctx context.Context, a *archive, w *clusterSession, in input) error {
	a.addConfiguration("cluster.yaml", in.content)
	d, err := doctor.Diagnose(ctx, w.Session, w.apply, w.noBundle)
	if err != nil {
		return err
	}
	a.addJSON("diagnosis.json", d)
	addText := func(name string, show func(io.Writer) error) {
		a.addText(name, func(out io.Writer) error { return writePrintable(out, show) })
	}
	addText("doctor.txt", func(out io.Writer) error { return showDiagnosis(out, d) })
	addText("status.txt", func(out io.Writer) error { return showStatus(out, d.Status) })
	addText("check.txt", func(out io.Writer) error { return showChecks(out, d.Checks) })
	if d.Plan != nil {
		addText("plan.txt", func(out io.Writer) error { return d.Plan.Text(out, plan.TextOptions{Notes: true}) })
	}
	hosts, _ := w.Facts()
	w.event(event.Event{Kind: event.Note, Message: fmt.Sprintf("collecting logs from %s",
		words.Count(len(hosts), "host"))})
	a.addHosts(ctx, w.Session, w.cluster.Hosts)
	if err := ctx.Err(); err != nil {
		return err
	}
	dir, err := runsDir()
	if err != nil {
		return err
	}
	return a.addRuns(dir, w.cluster.Name)
}

const (
	// logTimeout limits the time for collecting the logs of one host.
	logTimeout = time.Minute
	// logConcurrency limits how many hosts are queried in parallel, because all logs are held in memory.
	logConcurrency = 16
)

// archiveFile is a file in a support bundle.
type archiveFile struct {
	name    string
	content []byte
}

// addHosts adds the facts and logs of each host. For hosts and logs that cannot be read, it adds the error instead.
func (a *archive) addHosts(ctx context.Context, s *engine.Session, all []v1alpha1.Host) {
	hosts, missing := s.Facts()
	logs := make([][]archiveFile, len(all))
	var gathering errgroup.Group
	gathering.SetLimit(logConcurrency)
	for i, h := range all {
		if _, answered := hosts[h.Name]; answered {
			gathering.Go(func() error {
				logs[i] = collectLogs(ctx, s, h.Name)
				return nil
			})
		}
	}
	_ = gathering.Wait() // errors are recorded in the archive
	for i, h := range all {
		dir := path.Join("hosts", h.Name)
		facts, answered := hosts[h.Name]
		if !answered {
			a.add(dir+"/missing.txt", []byte(missing[h.Name]))
			continue
		}
		a.addJSON(dir+"/facts.json", facts)
		for _, l := range logs[i] {
			a.add(path.Join(dir, "logs", l.name), l.content)
		}
	}
}

// collectLogs returns the logs of a host's components. If they cannot be read, it returns a file that contains the
// error.
func collectLogs(ctx context.Context, s *engine.Session, host string) []archiveFile {
	limited, cancel := context.WithTimeout(ctx, logTimeout)
	defer cancel()
	all, err := logs.ReadAll(limited, s, host)
	if err != nil {
		return []archiveFile{{"missing.txt", []byte(err.Error() + "\n")}}
	}
	var list []archiveFile
	for _, l := range all {
		text := "-- " + l.Source + "\n" + strings.Join(l.Lines, "\n") + "\n"
		if l.Problem != "" {
			text += "-- cannot read this log: " + l.Problem + "\n"
		}
		list = append(list, archiveFile{filepath.Base(l.Name) + ".log", []byte(text)})
	}
	return list
}

// addRuns adds the most recent runs on a cluster from the run records in dir.
func (a *archive) addRuns(dir, cluster string) error {
	ids, err := run.Runs(dir)
	if err != nil {
		return err
	}
	kept := 0
	for _, id := range ids {
		if kept == runsKept {
			break
		}
		events, err := run.ReadRun(dir, id)
		if err != nil || !strings.HasSuffix(run.MakeReport(events).What, " "+cluster) {
			continue
		}
		var lines bytes.Buffer
		e := json.NewEncoder(&lines)
		for _, v := range events {
			if err := e.Encode(v); err != nil {
				return err
			}
		}
		a.add("runs/"+id+".jsonl", lines.Bytes())
		kept++
	}
	return nil
}

// archive builds a support bundle in memory. It redacts all content that is added.
type archive struct {
	dir     string // top-level directory in the archive
	files   int    // number of files
	removed int    // number of redactions
	// passwords lists the known passwords, which are redacted wherever they occur in the archive.
	passwords []string

	content bytes.Buffer
	zip     *gzip.Writer
	tar     *tar.Writer
	made    time.Time
	err     error // err joins all errors that occurred while building the archive.
}

// newArchive returns an empty archive whose files are in dir. The passwords are redacted wherever they occur.
func newArchive(dir string, passwords []string) *archive {
	a := &archive{dir: dir, passwords: passwords, made: time.Now()}
	a.zip = gzip.NewWriter(&a.content)
	a.tar = tar.NewWriter(a.zip)
	return a
}

// add redacts a file and adds it.
func (a *archive) add(name string, content []byte) {
	content, n := redact(content, a.passwords...)
	a.removed += n
	a.files++
	err := a.tar.WriteHeader(&tar.Header{Name: path.Join(a.dir, name), Mode: 0o600, Size: int64(len(content)),
		ModTime: a.made, Typeflag: tar.TypeReg})
	if err == nil {
		_, err = a.tar.Write(content)
	}
	a.err = errors.Join(a.err, err)
}

// addConfiguration adds a cluster file, with the values masked that may be secret.
func (a *archive) addConfiguration(name string, content []byte) {
	content, n := maskConfiguration(content)
	a.removed += n
	a.add(name, content)
}

// addJSON adds a value as indented JSON.
func (a *archive) addJSON(name string, v any) {
	b, err := json.MarshalIndent(v, "", "  ")
	a.err = errors.Join(a.err, err)
	a.add(name, append(b, '\n'))
}

// addText adds the text that a callback writes.
func (a *archive) addText(name string, write func(io.Writer) error) {
	var b bytes.Buffer
	a.err = errors.Join(a.err, write(&b))
	a.add(name, b.Bytes())
}

// finish returns the compressed archive, or the errors that occurred while building it.
func (a *archive) finish() ([]byte, error) {
	if err := errors.Join(a.err, a.tar.Close(), a.zip.Close()); err != nil {
		return nil, err
	}
	return a.content.Bytes(), nil
}

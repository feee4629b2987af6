package cli

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/inspect/doctor"
	"github.com/kubewright/kubewright/internal/inspect/logs"
	"github.com/kubewright/kubewright/internal/ui"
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
			a := newArchive(fmt.Sprintf("kubewright-%s-%s", w.cluster.Name, time.Now().UTC().Format("20060102-150405")))
			if out == "" {
				out = a.dir + ".tar.gz"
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

// gather adds all available diagnostics to the archive. For hosts and logs that cannot be read, it adds the error
// instead.
func gather(ctx context.Context, a *archive, w *clusterSession, in input) error {
	a.passwords = w.cluster.Passwords()
	a.addConfiguration("cluster.yaml", in.content)
	d, err := doctor.Diagnose(ctx, w.Session, w.apply, w.noBundle)
	if err != nil {
		return err
	}
	a.addJSON("diagnosis.json", d)
	a.addText("doctor.txt", func(b *bytes.Buffer) error { return showDiagnosis(b, d) })
	a.addText("status.txt", func(b *bytes.Buffer) error { return showStatus(b, d.Status) })
	a.addText("check.txt", func(b *bytes.Buffer) error { return showChecks(b, d.Checks) })
	if d.Plan != nil {
		a.addText("plan.txt", func(b *bytes.Buffer) error { return d.Plan.Text(b, plan.TextOptions{Notes: true}) })
	}
	hosts, missing := w.Facts()
	w.event(event.Event{Kind: event.Note, Message: fmt.Sprintf("collecting logs from %s",
		words.Count(len(hosts), "host"))})
	logs := make([][]archiveFile, len(w.cluster.Hosts))
	var gathering errgroup.Group
	gathering.SetLimit(logConcurrency)
	for i, h := range w.cluster.Hosts {
		if _, answered := hosts[h.Name]; answered {
			gathering.Go(func() error {
				logs[i] = collectLogs(ctx, w, h.Name)
				return nil
			})
		}
	}
	_ = gathering.Wait() // errors are recorded in the archive
	for i, h := range w.cluster.Hosts {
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
	if err := ctx.Err(); err != nil {
		return err
	}
	return addRuns(a, w.cluster.Name)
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

// collectLogs returns the logs of a host's components. If they cannot be read, it returns a file that contains the
// error.
func collectLogs(ctx context.Context, w *clusterSession, host string) []archiveFile {
	limited, cancel := context.WithTimeout(ctx, logTimeout)
	defer cancel()
	logs, err := logs.ReadAll(limited, w.Session, host)
	if err != nil {
		return []archiveFile{{"missing.txt", []byte(err.Error() + "\n")}}
	}
	var list []archiveFile
	for _, l := range logs {
		text := "-- " + l.Source + "\n" + strings.Join(l.Lines, "\n") + "\n"
		if l.Problem != "" {
			text += "-- cannot read this log: " + l.Problem + "\n"
		}
		list = append(list, archiveFile{filepath.Base(l.Name) + ".log", []byte(text)})
	}
	return list
}

// addRuns adds this workstation's most recent runs on the cluster to the archive.
func addRuns(a *archive, cluster string) error {
	dir, err := runsDir()
	if err != nil {
		return err
	}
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
	files   int
	removed int // number of redactions
	// passwords lists the known passwords, which are redacted wherever they occur in the archive.
	passwords []string

	content bytes.Buffer
	zip     *gzip.Writer
	tar     *tar.Writer
	made    time.Time
	err     error // err joins all errors that occurred while building the archive.
}

func newArchive(dir string) *archive {
	a := &archive{dir: dir, made: time.Now()}
	a.zip = gzip.NewWriter(&a.content)
	a.tar = tar.NewWriter(a.zip)
	return a
}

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

func (a *archive) addConfiguration(name string, content []byte) {
	content, n := maskConfiguration(content)
	a.removed += n
	a.add(name, content)
}

func (a *archive) addJSON(name string, v any) {
	b, err := json.MarshalIndent(v, "", "  ")
	a.err = errors.Join(a.err, err)
	a.add(name, append(b, '\n'))
}

func (a *archive) addText(name string, write func(*bytes.Buffer) error) {
	var b bytes.Buffer
	a.err = errors.Join(a.err, write(&b))
	a.add(name, []byte(ui.Printable(b.String())))
}

func (a *archive) finish() ([]byte, error) {
	if err := errors.Join(a.err, a.tar.Close(), a.zip.Close()); err != nil {
		return nil, err
	}
	return a.content.Bytes(), nil
}

package support

import (
	"context"
	"path"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/inspect/logs"
)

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

// AddHosts adds the facts and logs of each host. For hosts and logs that cannot be read, it adds the error instead.
func (a *Archive) AddHosts(ctx context.Context, s *engine.Session, all []v1alpha1.Host) {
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
			a.add(dir+"/missing.txt", []byte(missing[h.Name].String()))
			continue
		}
		a.AddJSON(dir+"/facts.json", facts)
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
		return []archiveFile{{name: "missing.txt", content: []byte(err.Error() + "\n")}}
	}

	var list []archiveFile
	for _, l := range all {
		text := "-- " + l.Source + "\n" + strings.Join(l.Lines, "\n") + "\n"
		if l.Problem != "" {
			text += "-- cannot read this log: " + l.Problem + "\n"
		}
		list = append(list, archiveFile{name: filepath.Base(l.Name) + ".log", content: []byte(text)})
	}
	return list
}

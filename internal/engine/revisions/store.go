// Package revisions reads and writes the copies of a cluster's history. Control plane and etcd hosts keep the log, so
// that every majority of them has the newest. Only control planes keep the cluster files and the actions.
package revisions

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// Hosts gives access to the files of the history on each host. fleet.Fleet implements it.
type Hosts interface {
	ReadHistory(ctx context.Context, host string, names ...string) (protocol.ReadHistoryReply, error)
	WriteHistory(ctx context.Context, host, name string, content []byte) error
}

// ErrNoCopy reports that no host that was read has an intact copy of a cluster file.
var ErrNoCopy = errors.New("no reachable control plane node has a copy of the cluster file")

// Store is one run's view of the history. It reads each host once. Save may be called concurrently for different
// hosts; no other concurrent use is safe.
type Store struct {
	hosts Hosts
	warn  func(string)
	log   history.Log
	// updated is true once the run has changed the log, which is then newer than every copy.
	updated bool

	mu     sync.Mutex
	copies map[string]protocol.ReadHistoryReply
	// files holds the cluster files that were read or added, by name.
	files map[string][]byte
	// actionsOn holds the actions that each host had when it was read. They are all among actions, unless expired.
	actionsOn map[string]history.Actions
	actions   history.Actions
}

// New returns a Store that has not read any host. It reports damaged copies to warn.
func New(hosts Hosts, warn func(string)) *Store {
	return &Store{hosts: hosts, warn: warn, copies: map[string]protocol.ReadHistoryReply{}, files: map[string][]byte{},
		actionsOn: map[string]history.Actions{}}
}

// Log returns the newest log.
func (s *Store) Log() history.Log { return s.log }

// LastRuns returns each host's record of the last run.
func (s *Store) LastRuns() (list []history.LastRun) {
	for _, host := range slices.Sorted(maps.Keys(s.copies)) {
		list = append(list, history.ParseLastRun(s.copies[host].Files[protocol.HistoryLastRun]))
	}
	return list
}

// Load reads the history from those of the hosts that were not read before, and adopts the newest log of the cluster.
// If a host cannot be read and the others have no history, it fails, because the history is then unknown.
func (s *Store) Load(ctx context.Context, clusterID string, hosts []string) error {
	hosts = slices.DeleteFunc(slices.Clone(hosts), func(host string) bool {
		_, alreadyRead := s.copies[host]
		return alreadyRead
	})
	errs := make([]error, len(hosts))
	var readers sync.WaitGroup
	for i, host := range hosts {
		readers.Go(func() { _, errs[i] = s.copyOn(ctx, host) })
	}

	readers.Wait()
	// Keep the log in memory if this run has changed it, or if no further copy was read: no copy can be newer.
	if s.updated || len(hosts) == 0 {
		return nil
	}

	s.log = s.newestLog(clusterID)
	if err := s.importUnrecorded(ctx); err != nil {
		return err
	}
	if len(s.log.Revisions) == 0 {
		return errors.Join(errs...)
	}
	return nil
}

// copyOn returns a host's copy, which it reads on first use.
func (s *Store) copyOn(ctx context.Context, host string) (protocol.ReadHistoryReply, error) {
	s.mu.Lock()
	c, read := s.copies[host]
	s.mu.Unlock()
	if read {
		return c, nil
	}
	c, err := s.hosts.ReadHistory(ctx, host, protocol.HistoryLog, protocol.HistoryLastRun, protocol.HistoryActions)
	if err == nil {
		s.readActions(host, c)
		s.setCopy(host, c)
	}
	return c, err
}

func (s *Store) setCopy(host string, c protocol.ReadHistoryReply) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.copies[host] = c
}

// newestLog returns the cluster's log with the highest serial number among the copies that were read, or an empty log.
// It warns about damaged copies. If no copy is intact, it turns on deletion protection, which they may have had.
func (s *Store) newestLog(clusterID string) (newest history.Log) {
	anyDamaged := false
	for _, host := range slices.Sorted(maps.Keys(s.copies)) {
		hostCopy := s.copies[host]
		content, exists := hostCopy.Files[protocol.HistoryLog]
		log, err := history.Parse(content)
		if exists && err != nil {
			hostCopy.Unreadable = append(slices.Clip(hostCopy.Unreadable), protocol.HistoryLog+": "+err.Error())
		}
		anyDamaged = anyDamaged || (err != nil && slices.Contains(hostCopy.Names, protocol.HistoryLog))
		for _, why := range hostCopy.Unreadable {
			s.warn(fmt.Sprintf("%s: ignoring a damaged copy of the history in %s: %s", host, protocol.HistoryDir, why))
		}
		if log.Cluster == clusterID && log.Serial > newest.Serial {
			newest = log
		}
	}

	if anyDamaged && newest.Serial == 0 {
		newest.DeletionProtection = true
	}
	return newest
}

// importUnrecorded adds the last applied cluster file to the log, unless a revision already has that file. It considers
// only the newest file on any host, and only if that is not older than the latest revision, because a control plane
// node that has missed runs holds an outdated file.
func (s *Store) importUnrecorded(ctx context.Context) error {
	var newest protocol.ReadHistoryReply
	for _, host := range slices.Sorted(maps.Keys(s.copies)) {
		if c := s.copies[host]; c.Applied != "" && (newest.Applied == "" || c.AppliedAt.After(newest.AppliedAt)) {
			newest = c
		}
	}

	if newest.Applied == "" { // no host has an applied file
		return nil
	}
	outdated := newest.AppliedAt.Before(s.log.Latest().Time)
	if outdated || slices.Contains(s.log.Files(), newest.Applied) {
		return nil
	}

	file, err := s.File(ctx, newest.Applied)
	if err == nil {
		s.log = s.log.Import(file, newest.AppliedAt)
	}
	return err
}

// File returns a cluster file from any host that has an intact copy.
func (s *Store) File(ctx context.Context, name string) ([]byte, error) {
	s.mu.Lock()
	content, cached := s.files[name]
	copies := maps.Clone(s.copies)
	s.mu.Unlock()
	if cached {
		return content, nil
	}

	failure := ErrNoCopy
	for _, host := range slices.Sorted(maps.Keys(copies)) {
		if c := copies[host]; c.Applied != name && !slices.Contains(c.Names, name) { // the host lacks the file
			continue
		}
		reply, err := s.hosts.ReadHistory(ctx, host, name)
		content := reply.Files[name]
		if err != nil {
			failure = err
		} else if history.FileName(content) == name { // the name is derived from the content, so the copy is intact
			s.mu.Lock()
			s.files[name] = content
			s.mu.Unlock()
			return content, nil
		}
	}
	return nil, failure
}

// Update replaces the log in memory. The files are the cluster files that it newly refers to.
func (s *Store) Update(log history.Log, files ...[]byte) {
	for _, content := range files {
		s.files[history.FileName(content)] = content
	}
	if !reflect.DeepEqual(log, s.log) {
		// The time orders logs that have diverged, such as those of hosts that return after an etcd recovery.
		log.Serial = max(log.Serial+1, time.Now().UnixMilli())
		s.log = log
		s.updated = true
	}
}

// Save brings a host's copy up to date, and writes nothing if it already is. If withFiles is false, the host keeps no
// cluster files. Files are written before the log that refers to them, and removed after it.
func (s *Store) Save(ctx context.Context, host string, withFiles bool) error {
	hostCopy, err := s.copyOn(ctx, host)
	if err != nil || len(s.log.Revisions) == 0 {
		return err
	}

	var keptFiles []string
	if withFiles {
		if keptFiles, err = s.saveFiles(ctx, host, hostCopy.Names); err != nil {
			return err
		}
	}

	encodedLog, err := json.Marshal(s.log)
	if err != nil {
		return err
	}
	if !bytes.Equal(encodedLog, hostCopy.Files[protocol.HistoryLog]) {
		if err := s.hosts.WriteHistory(ctx, host, protocol.HistoryLog, encodedLog); err != nil {
			return err
		}
	}

	for _, name := range hostCopy.Names {
		if path.Ext(name) == ".yaml" && !slices.Contains(keptFiles, name) {
			if err := s.hosts.WriteHistory(ctx, host, name, nil); err != nil { // empty content removes the file
				return err
			}
		}
	}

	// Remember what the host has now, for the next call.
	hostCopy.Names = keptFiles
	hostCopy.Files = map[string][]byte{protocol.HistoryLog: encodedLog}
	s.setCopy(host, hostCopy)
	return nil
}

// saveFiles writes the cluster files that a host lacks, and returns those of the log that it then has.
func (s *Store) saveFiles(ctx context.Context, host string, present []string) (saved []string, err error) {
	for _, name := range s.log.Files() {
		if !slices.Contains(present, name) {
			content, err := s.File(ctx, name)
			if err != nil {
				continue // a later run copies the file, if a host that has it returns
			}
			if err := s.hosts.WriteHistory(ctx, host, name, content); err != nil {
				return nil, err
			}
		}
		saved = append(saved, name)
	}
	return saved, nil
}

package operation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// StoredConfig is the cluster configuration that a control plane stores.
type StoredConfig struct {
	// File is an exact copy of the last applied cluster file, or of the last one with which the cluster was healthy.
	File []byte
	// Written is the time at which the file was stored, according to the host's clock.
	Written time.Time
	// Revision is the number of the file if it was read from the history, or 0.
	Revision int
	// Inventory lists the hosts of the cluster. It is empty for a revision.
	Inventory facts.Inventory
}

// LastHealthy returns the cluster file of the last run that left the cluster healthy.
func LastHealthy(ctx context.Context, s *engine.Session) (StoredConfig, error) {
	return newestStoredConfig(ctx, s, true)
}

// newestStoredConfig returns the newest copy of the last applied cluster file or, if healthy is true, of the last one
// with which the cluster was healthy. It queries all control planes, because one that was unreachable during a run has
// an older copy. A copy that the session's history knows outranks any other, which may be truncated.
func newestStoredConfig(ctx context.Context, s *engine.Session, healthy bool) (StoredConfig, error) {
	revisionFiles := s.Revisions().Log().Files()
	isRevision := func(c StoredConfig) bool { return slices.Contains(revisionFiles, history.FileName(c.File)) }
	outranks := func(a, b StoredConfig) bool {
		if isRevision(a) != isRevision(b) {
			return isRevision(a)
		}
		return a.Written.After(b.Written)
	}

	var newest StoredConfig
	var errs []error
	for _, h := range s.Cluster().With(v1alpha1.ControlPlane) {
		stored, err := ReadStoredConfig(ctx, s, h.Name, healthy)
		if err != nil {
			errs = append(errs, err)
		} else if outranks(stored, newest) {
			newest = stored
		}
	}

	if len(newest.File) == 0 {
		return newest, errors.Join(errs...)
	}
	return newest, nil
}

// ReadStoredConfig reads the last applied cluster file from a host or, if the healthy argument is true, the last file
// with which the cluster was healthy. It takes no locks and changes nothing.
func ReadStoredConfig(ctx context.Context, s *engine.Session, host string, healthy bool) (StoredConfig, error) {
	hosts, missing := s.Facts()
	f, answered := hosts[host]
	if !answered {
		return StoredConfig{}, errors.New(missing[host].String())
	}

	client, err := s.Fleet().Connected(ctx, host)
	if err != nil {
		return StoredConfig{}, err
	}
	report := files.ClusterFileReport{Healthy: healthy}
	results, err := client.Look(ctx, []resource.Report{report})
	if err != nil {
		return StoredConfig{}, err
	}

	var stored files.ClusterFileFound
	if why := results.Get(report, &stored); why != "" {
		return StoredConfig{}, fmt.Errorf("%s: reading the stored cluster file: %s", host, why)
	}
	if err := checkStoredFile(host, f, stored.Content, healthy); err != nil {
		return StoredConfig{}, err
	}

	config := StoredConfig{File: stored.Content, Written: stored.Written}
	if f.Inventory != nil {
		config.Inventory = *f.Inventory
	}
	return config, nil
}

// checkStoredFile returns an error that explains why a host has no stored cluster file, or nil if it has one.
func checkStoredFile(host string, f facts.Host, content []byte, healthy bool) error {
	switch {
	case len(content) > 0:
		return nil
	case f.Identity.Cluster == "":
		return fmt.Errorf("%s does not belong to a Kubewright cluster; name one of the cluster's control planes", host)
	case f.Inventory == nil:
		return fmt.Errorf(
			"%s belongs to cluster %s but is not a control plane; name a control plane, since only they store the "+
				"cluster file", host, f.Identity.ClusterName)
	case healthy:
		return fmt.Errorf("%s has no record of a run that left the cluster healthy", host)
	}

	var known []string
	for _, h := range f.Inventory.Hosts {
		known = append(known, fmt.Sprintf("%s at %s (%s)", h.Name, h.Address, strings.Join(h.Roles, ", ")))
	}

	return fmt.Errorf(
		"%s has no stored cluster file: none has been applied by a Kubewright version that stores it. Name another "+
			"control plane, or write the file again with these hosts: %s",
		host, strings.Join(known, "; "))
}

// Differences describes how the hosts in a stored cluster file differ from the inventory, which can happen if a run did
// not finish. It returns nil if they match.
func Differences(spec *v1alpha1.Cluster, inventory facts.Inventory) []string {
	inventoryHosts := map[string]facts.InventoryHost{}
	for _, h := range inventory.Hosts {
		inventoryHosts[h.Name] = h
	}

	var differences []string
	for _, h := range spec.Hosts {
		recorded, ok := inventoryHosts[h.Name]
		delete(inventoryHosts, h.Name)
		roles := lists.Map(h.Roles, func(r v1alpha1.Role) string { return string(r) })
		switch {
		case !ok:
			differences = append(differences, fmt.Sprintf("%s is in the file but has never been reached", h.Name))
		case recorded.Address != h.Address || recorded.Port != h.SSH.Port:
			differences = append(differences, fmt.Sprintf("%s is at %s in the file but was last reached at %s", h.Name,
				addressAndPort(h.Address, h.SSH.Port), addressAndPort(recorded.Address, recorded.Port)))
		case !slices.Equal(recorded.Roles, roles):
			differences = append(differences, fmt.Sprintf("%s has the roles %s in the file but previously had %s",
				h.Name,
				strings.Join(roles, ", "), strings.Join(recorded.Roles, ", ")))
		}
	}

	// The remaining hosts are only in the inventory.
	for _, name := range slices.Sorted(maps.Keys(inventoryHosts)) {
		if h := inventoryHosts[name]; h.Left {
			differences = append(differences, fmt.Sprintf("%s, last at %s, was removed from the cluster but not reset",
				name,
				h.Address))
		} else {
			differences = append(differences,
				fmt.Sprintf("%s is not in the file but has not been removed from the cluster yet; it was last "+
					"reached at %s",
					name, addressAndPort(h.Address, h.Port)))
		}
	}
	return differences
}

func addressAndPort(address string, port int) string {
	if port == 0 {
		return address
	}
	return fmt.Sprintf("%s, port %d", address, port)
}

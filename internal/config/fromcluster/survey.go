// Package fromcluster reads a running kubeadm cluster, converts it to a cluster file, and lists the obstacles to
// adopting it. It changes nothing, and only survey.go performs I/O.
//
// One reader turns configuration files into settings. It reads both a host's current files and those that the
// components render from a cluster file. A current setting that is missing afterwards is lost. The conversion starts
// with a minimal cluster file and adds a field for each lost setting; the remaining losses are obstacles.
package fromcluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/probe/survey"
)

// Limits of a survey.
const (
	parallelHosts = 32
	queryTimeout  = 5 * time.Minute
	// maxQueries limits the chain of files that refer to each other.
	maxQueries = 12
)

// Querier requests a report from a host. *fleet.Fleet implements it.
type Querier interface {
	Exchange(ctx context.Context, host string, r resource.Report, result any) error
}

func query[T any](ctx context.Context, q Querier, host string, r resource.ReportOf[T], result *T) error {
	return q.Exchange(ctx, host, r, result)
}

// Fleet is a Querier that can connect to further hosts.
type Fleet interface {
	Querier
	Add(ctx context.Context, hosts []v1alpha1.Host) error
	Facts() (hosts map[string]facts.Host, missing facts.UnreachableHosts)
}

// observed is the state of a running cluster.
type observed struct {
	survey.Cluster
	// hosts holds the hosts that were read, and failures the reason for each of the others, by name.
	hosts    map[string]host
	failures map[string]string
}

// host is the state of one host.
type host struct {
	survey.Details
	facts facts.Host
	// files holds the configuration files by path. They may contain passwords.
	files    map[string]string
	settings settings
	// invalid lists the files that cannot be parsed.
	invalid []string
}

// Check surveys the hosts of a cluster file, and returns the obstacles to adopting them as blocking findings.
func Check(ctx context.Context, q Querier, c *cluster.Cluster, hosts map[string]facts.Host,
	b *bundle.Bundle) ([]plan.Finding, error) {
	executor := component.Executor(c, hosts)
	if executor == "" {
		return nil, errors.New("cannot read the cluster: all control plane nodes are unreachable")
	}
	o, err := readAPI(ctx, q, executor)
	if err != nil {
		return nil, err
	}
	if err := o.readHosts(ctx, q, c.Hosts, hosts, nil); err != nil {
		return nil, err
	}

	d := desired{Cluster: c, sources: map[string]string{}}
	for _, f := range c.Files {
		d.sources[f.Source] = string(f.Content)
	}
	etcd, _ := b.Image("etcd")
	return o.findings(d, versions{kubernetes: b.Kubernetes, etcd: imageVersion(etcd.Name)}), nil
}

// Import surveys the cluster of options.First, which must be in the fleet, and converts it to a cluster file.
func Import(ctx context.Context, f Fleet, options Options) (*Result, error) {
	reachable, missing := f.Facts()
	first, connected := reachable[options.First.Name]
	switch {
	case !connected:
		return nil, fmt.Errorf("cannot read the cluster: %s", missing[options.First.Name])
	case first.Identity.Cluster != "":
		return nil, fmt.Errorf("%s already belongs to the Kubewright cluster %q; use that cluster's file",
			options.First.Address, first.Identity.ClusterName)
	}

	o, err := readAPI(ctx, f, options.First.Name)
	if err != nil {
		return nil, err
	}
	hosts, err := options.hostsOf(o.Nodes, first)
	if err != nil {
		return nil, err
	}
	if err := f.Add(ctx, hosts); err != nil {
		return nil, err
	}

	reachable, missing = f.Facts()
	if err := o.readHosts(ctx, f, hosts, reachable, missing); err != nil {
		return nil, err
	}
	return convert(o, hosts, options)
}

// readAPI returns the Nodes and the compared API objects, which it queries through the API server on the named host.
// The result has no hosts yet; readHosts adds them.
func readAPI(ctx context.Context, q Querier, name string) (*observed, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()

	h, err := readHost(ctx, q, name, facts.Host{})
	switch {
	case err != nil:
		return nil, fmt.Errorf("cannot read the configuration of %s: %w", name, err)
	case h.Installer != "":
		return nil, fmt.Errorf("%s: %s. %s", name, otherInstaller(h.Installer), migrateAdvice)
	case !h.runs(apiServer):
		return nil, fmt.Errorf("%s is not a control plane node of a kubeadm cluster: it has no %s", name,
			manifestPath(apiServer))
	}

	server := net.JoinHostPort(h.settings.text(apiServer, "--advertise-address"),
		cmp.Or(h.settings.text(apiServer, "--secure-port"), "6443"))
	o := &observed{hosts: map[string]host{}, failures: map[string]string{}}
	report := survey.ClusterReport{API: kubeapi.API{Servers: []string{server}},
		Objects: append(comparedObjects(), metricsAPI)}
	if err := query(ctx, q, name, report, &o.Cluster); err != nil {
		return nil, fmt.Errorf("cannot read the Kubernetes API on %s with /etc/kubernetes/admin.conf: %w", name, err)
	}
	return o, nil
}

// readHosts surveys the reachable hosts. It fails only if ctx is done.
func (o *observed) readHosts(ctx context.Context, q Querier, hosts []v1alpha1.Host, reachable map[string]facts.Host,
	missing facts.UnreachableHosts) error {
	results := make([]host, len(hosts))
	errs := make([]error, len(hosts))
	var group errgroup.Group
	group.SetLimit(parallelHosts)
	for i, h := range hosts {
		f, connected := reachable[h.Name]
		if !connected {
			errs[i] = errors.New(cmp.Or(missing[h.Name].Cause(), "it is unreachable"))
			continue
		}
		group.Go(func() error {
			results[i], errs[i] = readHost(ctx, q, h.Name, f)
			return ctx.Err()
		})
	}

	err := group.Wait()
	for i, h := range hosts {
		if errs[i] != nil {
			o.failures[h.Name] = errs[i].Error()
		} else {
			o.hosts[h.Name] = results[i]
		}
	}
	return err
}

// readHost fetches the files that the reader asks for, until they refer to no further files. It then queries the host's
// details once, and returns the host with its settings.
func readHost(ctx context.Context, q Querier, name string, f facts.Host) (host, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()

	h := host{facts: f, files: map[string]string{}}
	fetched := map[string]bool{}
	hasDetails := false
	for range maxQueries {
		r := readSettings(h.files, h.Details)
		// Kubewright's configuration refers to these files, even if the current one does not.
		patterns := slices.DeleteFunc(append(r.patterns, debianKubeletFlags, rpmKubeletFlags, containerdDropIns),
			func(p string) bool { return fetched[p] })
		if len(patterns) == 0 && hasDetails { // nothing is left to fetch
			ownHostname := f.Hostname != name // it differs from the Node's name
			r.preparation(h.Swap, f.EnforcesSELinux(), ownHostname)
			h.settings = r.settings
			h.invalid = r.invalid
			return h, nil
		}

		if len(patterns) == 0 {
			if err := query(ctx, q, name, r.request, &h.Details); err != nil {
				return h, err
			}
			hasDetails = true
			continue // containerd's defaults can name further directories
		}

		var contents map[string]string
		if err := query(ctx, q, name, survey.FilesReport{Patterns: patterns}, &contents); err != nil {
			return h, err
		}
		maps.Copy(h.files, contents)
		for _, p := range patterns {
			fetched[p] = true
		}
	}
	return h, errors.New("the configuration files include each other too deeply")
}

// runs reports whether the host has the static Pod of a program.
func (h host) runs(program string) bool { return h.files[manifestPath(program)] != "" }

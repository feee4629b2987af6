package operation

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// externalTime is the time limit for a control plane to query the external etcd. All members are queried in parallel.
const externalTime = 10 * time.Second

// queryExternalEtcd queries the external etcd from every reachable control plane, because each has its own network path
// to it. Queries that fail are returned as findings.
func (o observer) queryExternalEtcd(ctx context.Context) (etcd.External, []plan.Finding, error) {
	external := etcd.RecordedExternal(o.Cluster, o.Hosts, o.Leaving)
	if !o.Cluster.Etcd.External.Wanted() {
		return external, nil, nil
	}

	external.Found = map[string]etcd.ExternalFound{}
	var mu sync.Mutex
	var failed []plan.Finding
	err := o.session.Fleet().Each(ctx, func(name string) {
		h := o.Cluster.Host(name)
		if _, answered := o.Hosts[name]; !answered || h == nil || !slices.Contains(h.Roles, v1alpha1.ControlPlane) {
			return
		}
		limited, cancel := context.WithTimeout(ctx, externalTime)
		defer cancel()

		client, err := o.session.Fleet().Connected(limited, name)
		if err != nil {
			return // the host's own steps report the error
		}
		found, err := o.queryExternalEtcdFrom(limited, client, name, external.Hosts)

		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			failed = append(failed, plan.Finding{Host: name, Severity: plan.Error,
				Message: "cannot query the external etcd: " + err.Error(),
				Remedy:  "Run the command again; if it still fails, run \"kubewright doctor\""})
			return
		}
		external.Found[name] = found
	})
	return external, failed, err
}

// queryExternalEtcdFrom queries the external etcd from one control plane, with the credentials in the cluster file. If
// the host has been part of a running cluster, it also queries with the credentials that are installed on the host.
func (o observer) queryExternalEtcdFrom(ctx context.Context, client *agent.Client, host string,
	hosts map[string]facts.Host) (found etcd.ExternalFound, err error) {
	fileReport, hostReport := etcd.ExternalQuestions(o.Cluster, hosts, host)
	reports := []resource.Report{fileReport}
	if hostReport != nil {
		reports = append(reports, *hostReport)
	}

	results, err := client.Look(ctx, reports)
	if err != nil {
		return found, err
	}
	if why := results.Get(fileReport, &found.File); why != "" {
		return found, errors.New(why)
	}
	if hostReport != nil {
		// Ignore the error: the host's own etcd client configuration may be damaged, and is then re-created.
		_ = results.Get(hostReport, &found.Machine)
	}
	return found, nil
}

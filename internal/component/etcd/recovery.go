package etcd

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// Suffixes of the names of the steps that rebuild etcd from one surviving member. Each follows the name of the etcd
// cluster, as in "etcd ends".
const (
	// Ends names the step that stops a member whose data is discarded.
	Ends = " ends"
	// Alone names the step that restarts the surviving member as a single-member cluster.
	Alone = " alone"
	// Settles names the step that restarts the surviving member with its normal flags.
	Settles = " settles"
)

// forceNew is the etcd flag that makes a member drop all other members and become a single-member cluster
// (bootstrapWALFromSnapshot in server/etcdserver/bootstrap.go of v3.7). It must be removed afterwards, or every restart
// would do so again.
const forceNew = "force-new-cluster"

// RecoveryInput holds the data from which a recovery is planned.
type RecoveryInput struct {
	Input
	// Host is the host of the surviving member, whose data is kept.
	Host v1alpha1.Host
	// Others lists the other reachable hosts that have a member or member data.
	Others []string
}

// Recovery returns the steps that turn the member on in.Host into a single-member cluster with its existing data. The
// other members are stopped first, and their data is set aside.
func Recovery(in RecoveryInput) ([]plan.Step, error) {
	alone, err := in.memberStep(Alone, map[string]string{forceNew: "true"})
	if err != nil {
		return nil, err
	}
	steps := in.StopOthers()
	for _, s := range steps {
		alone.Requires = append(alone.Requires, plan.After(s.StepID))
	}
	return append(steps, alone), nil
}

// StopOthers returns the steps that stop the other members and set their data aside.
func (in RecoveryInput) StopOthers() []plan.Step {
	var steps []plan.Step
	for _, name := range in.Others {
		steps = append(steps, plan.Step{StepID: plan.StepID{Host: name, Name: in.Etcd.Name + Ends},
			Resources: []resource.Resource{
				staticpod.Stopped{Names: []string{in.Etcd.Name}, Dir: staticpod.Dir},
				files.SetAside{Path: in.Etcd.DataDir + "/member"},
			}})
	}
	return steps
}

// RestartNormally returns the step that restarts the surviving member with its normal flags.
func (in RecoveryInput) RestartNormally() (plan.Step, error) { return in.memberStep(Settles, nil) }

// Relisting returns the steps that restart the control plane on each reachable node, so that it lists the cluster's
// state again. These components connect directly to an API server and would resume their watches. Clients behind a load
// balancer need no restart, because their watches end in a way that makes them relist.
func (in RecoveryInput) Relisting(at time.Time) []plan.Step {
	var steps []plan.Step
	for _, h := range in.Reachable(in.Cluster.With(v1alpha1.ControlPlane)) {
		if !in.Etcd.Events() && component.APIVersion(in.Hosts[h.Name]) != "" {
			steps = append(steps, plan.Step{StepID: plan.StepID{Host: h.Name, Name: "control plane restarts"},
				Resources: []resource.Resource{container.Relisted{Pods: component.ControlPlanePods(),
					Since: "etcd was recovered at " + at.UTC().Format(time.RFC3339)}}})
		}
	}
	return steps
}

// memberStep returns a step that runs the surviving member with additional flags. The step is named after the etcd
// cluster, followed by suffix.
func (in RecoveryInput) memberStep(suffix string, extraFlags map[string]string) (plan.Step, error) {
	image, found := in.BundleOf(in.Host).Image("etcd")
	if !found {
		return plan.Step{},
			fmt.Errorf("the bundle for Kubernetes %s does not contain the etcd image; create it again with %s",
				in.Bundle.Kubernetes, in.Bundle.Request())
	}

	const noClusterToJoin = ""
	current := in.Hosts[in.Host.Name].Kubernetes.EtcdOf(in.Etcd.Name)
	etcdFlags, err := flags(in.Cluster, in.Etcd, in.Host, current, noClusterToJoin)
	if err != nil {
		return plan.Step{}, err
	}
	maps.Copy(etcdFlags, extraFlags)
	spec := pod(in.Cluster, in.Etcd, in.Host, etcdFlags, image.Name)
	manifest, runningProbe, err := manifest(in.Context, in.Host, spec, image)
	if err != nil {
		return plan.Step{}, err
	}

	return plan.Step{
		StepID:    plan.StepID{Host: in.Host.Name, Name: in.Etcd.Name + suffix},
		Resources: []resource.Resource{manifest},
		// readiness needs a quorum, which is now this one member
		Health: plan.Health{Ensures: []resource.Probe{runningProbe, readyProbe(in.Etcd, in.Host)}},
	}, nil
}

// MayRecover returns an error if etcd must not or cannot be recovered from the member on host. alreadyAlone reports
// that the member already is a single-member cluster, as an interrupted recovery leaves it. in.Hosts must hold all
// reachable hosts, including those removed from the cluster file.
func MayRecover(in Input, host string) (alreadyAlone bool, err error) {
	h := in.Cluster.Host(host)
	if h == nil || !in.Etcd.HasHost(host) {
		return false, fmt.Errorf("%s is not an etcd host in the cluster file", host)
	}
	f, answered := in.Hosts[host]
	if !answered {
		return false, fmt.Errorf("%s is unreachable; choose a reachable host that has etcd member data", host)
	}

	for _, name := range slices.Sorted(maps.Keys(in.Hosts)) {
		e := in.Hosts[name].Kubernetes.EtcdOf(in.Etcd.Name)
		switch {
		case !e.Quorum: // as expected before a recovery
		case name == host && len(e.Members) == 1:
			alreadyAlone = true
		default:
			return false,
				fmt.Errorf(
					"nothing to recover: the etcd member on %s has quorum. Run \"kubewright status\" to see what "+
						"is wrong, and \"kubewright apply\" to repair members", name)
		}
	}

	if bundleProblems := in.CheckBundles(*h, in.Bundle); bundleProblems != nil {
		return false, errors.New(bundleProblems[0].String())
	}
	e := f.Kubernetes.EtcdOf(in.Etcd.Name)
	dataDir := e.DataDir
	bundledImage := ""
	if i, found := in.Bundle.Image("etcd"); found {
		bundledImage = i.Name
	}

	runningImage := f.Kubernetes.Manifests[in.Etcd.Name+".yaml"]
	switch {
	case dataDir != "" && dataDir != in.Etcd.DataDir:
		return false, fmt.Errorf(
			"the etcd member on %s has its data in %s, but the cluster file sets %s; set %s.dataDir: %s", host,
			dataDir, in.Etcd.DataDir, in.Etcd.Field, dataDir)
	case !e.Log:
		return false,
			fmt.Errorf(
				"%s has no etcd member data: there is no write-ahead log in %s. Choose a host that has one, or "+
					"restore a snapshot", host, in.Etcd.DataDir+"/member/wal")
	case e.Learner:
		return false,
			fmt.Errorf(
				"the etcd member on %s is a learner and may be far behind the others; choose a host with a "+
					"voting member", host)
	case runningImage != "" && runningImage != bundledImage:
		return false,
			fmt.Errorf(
				"cannot change the etcd version during a recovery: %s runs %s, but the bundle for Kubernetes %s "+
					"has %s. Use the bundle that the cluster currently runs: select it with --kubernetes, or "+
					"pull or build it with --versions etcd=VERSION", host, runningImage, in.Bundle.Kubernetes,
				bundledImage)
	}
	return alreadyAlone, nil
}

// HasMember reports whether a host has data or a manifest of a member of e.
func HasMember(e cluster.EtcdCluster, f facts.Host) bool {
	return f.Kubernetes.EtcdOf(e.Name).Data || f.Kubernetes.Manifests[e.Name+".yaml"] != ""
}

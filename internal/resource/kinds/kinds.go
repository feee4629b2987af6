// Package kinds registers all kinds of resources, probes and reports by the names under which they are sent to agents
// and recorded on hosts. These names must never change.
package kinds

import (
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/collected"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/drain"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/firewall"
	"github.com/kubewright/kubewright/internal/resource/helm"
	"github.com/kubewright/kubewright/internal/resource/installed"
	"github.com/kubewright/kubewright/internal/resource/kernel"
	"github.com/kubewright/kubewright/internal/resource/keyrotation"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kubehealth"
	"github.com/kubewright/kubewright/internal/resource/kubenode"
	"github.com/kubewright/kubewright/internal/resource/objectset"
	"github.com/kubewright/kubewright/internal/resource/ownpods"
	"github.com/kubewright/kubewright/internal/resource/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/reboot"
	"github.com/kubewright/kubewright/internal/resource/staticpod"
	"github.com/kubewright/kubewright/internal/resource/survey"
	"github.com/kubewright/kubewright/internal/resource/systemd"
	"github.com/kubewright/kubewright/internal/resource/testpod"
	"github.com/kubewright/kubewright/internal/resource/useraccess"
	"github.com/kubewright/kubewright/internal/resource/vxlanfilter"
	"github.com/kubewright/kubewright/internal/resource/workload"
)

// kinds maps the kind in an ID to the type of a resource, probe or report.
type kinds[T interface{ ID() resource.ID }] map[string]reflect.Type

func kindsOf[T interface{ ID() resource.ID }](all ...T) kinds[T] {
	k := kinds[T]{}
	for _, each := range all {
		kind := each.ID().Kind
		if k[kind] != nil {
			panic(fmt.Sprintf("%T and %v both have the kind %q", each, k[kind], kind))
		}
		k[kind] = reflect.TypeOf(each)
	}
	return k
}

func (k kinds[T]) decode(e resource.Encoded) (decoded T, err error) {
	t, known := k[e.Kind]
	if !known {
		return decoded, fmt.Errorf("unknown kind %q: this agent does not support it", e.Kind)
	}
	v := reflect.New(t)
	if err := json.Unmarshal(e.Spec, v.Interface()); err != nil {
		return decoded, fmt.Errorf("decoding %s: %w", e.Kind, err)
	}
	return v.Elem().Interface().(T), nil
}

var probeKinds = kindsOf[resource.Probe](
	reboot.Booted{}, reboot.KuredIdle{}, kubenode.Rejoined{}, helm.Ready{},
	systemd.UnitActive{}, systemd.Activates{}, systemd.Answers{}, systemd.HTTPAnswers{}, firewall.NftablesTables{},
	container.RuntimeAnswers{}, staticpod.Runs{}, kubenode.Ready{}, workload.Rollout{},
	kubenode.CriticalPodsRun{}, keyrotation.RootCAPublished{}, etcdmember.ExternalAnswers{}, kernel.LoopbackAddress{},
	etcdmember.Healthy{}, objectset.Ready{}, workload.Provided{}, vxlanfilter.Works{},
)

// ChecksCluster reports whether a probe concerns the whole cluster, rather than a host or a node.
func ChecksCluster(p resource.Probe) bool {
	switch p.(type) {
	case workload.Rollout, workload.Provided, helm.Ready, objectset.Ready, keyrotation.RootCAPublished:
		return true
	}
	return false
}

var reportKinds = kindsOf[resource.Report](
	testpod.Node{}, testpod.Image{}, testpod.Start{}, testpod.Reach{}, testpod.Delete{}, testpod.Enforce{},
	testpod.Deploy{}, testpod.Connect{}, testpod.Undeploy{}, testpod.Pullable{}, testpod.Pull{},
	kubenode.LiveNodesReport{}, container.ErrorsReport{}, collected.ManagedReport{},
	files.ExposedKeysReport{}, installed.Report{}, workload.PlacementReport{},
	files.ClusterFileReport{}, credential.CertificatesReport{}, kernel.LogReport{}, kernel.SyncReport{},
	kernel.RoomReport{}, kernel.ListenersReport{}, kernel.NameServersReport{}, kernel.PathsReport{},
	kernel.ConflictsReport{}, firewall.DropRulesReport{},
	kernel.ReachReport{}, kernel.ListenUDPReport{}, kernel.SendUDPReport{}, kernel.AwaitUDPReport{},
	staticpod.Report{}, container.LogsReport{}, container.LogReport{}, podnetwork.PodReachReport{},
	kubeapi.DNSServiceReport{}, ownpods.Report{}, ownpods.TestResult{},
	kubenode.NodesReport{}, kubeapi.RequestsReport{}, kubeapi.PodTargetsReport{}, kubeapi.EndingAPIsReport{},
	kubeapi.PoliciesReport{},
	useraccess.RecordsReport{}, useraccess.Store{}, useraccess.BindingsReport{}, useraccess.Bind{}, useraccess.Unbind{},
	survey.FilesReport{}, survey.DetailsReport{}, survey.ClusterReport{},
	drain.Report{}, drain.EvictionsReport{}, helm.Report{},
	drain.ResidentsReport{}, drain.BudgetReport{}, drain.RecoveryReport{}, drain.Recordon{},
	kubenode.UntaintedReport{}, kubenode.HandlerUsersReport{}, kubenode.Queue{},
	keyrotation.PodTokensReport{}, keyrotation.HoldersReport{}, keyrotation.CredentialsReport{},
	kubenode.RuntimeUsersReport{}, podnetwork.AddressLeasesReport{}, kubenode.CapacityReport{},
	podnetwork.FlannelRoutesReport{}, kubenode.PathsReport{}, kubehealth.KubeletsReport{},
	etcdmember.Report{}, etcdmember.ExternalReport{}, etcdmember.BackupsReport{},
	etcdmember.StoreProbeReport{}, etcdmember.StoreKeysReport{}, etcdmember.CopiesReport{},
	kubehealth.LeasesReport{}, kubehealth.AdmissionReport{}, kubehealth.PodsReport{}, kubehealth.WorkloadsReport{},
	kubehealth.WebhooksReport{}, kubehealth.ConversionsReport{}, kubehealth.APIServicesReport{},
	kubehealth.NamespacesReport{}, kubehealth.LoadBalancersReport{}, objectset.Report{},
	kubehealth.ReadyReport{},
)

// Decode returns the resource that resource.Encode serialized.
func Decode(e resource.Encoded) (resource.Resource, error) { return resourceKinds.decode(e) }

// DecodeProbe returns the probe that resource.Encode serialized.
func DecodeProbe(e resource.Encoded) (resource.Probe, error) { return probeKinds.decode(e) }

// DecodeReport returns the report that resource.Encode serialized.
func DecodeReport(e resource.Encoded) (resource.Report, error) { return reportKinds.decode(e) }

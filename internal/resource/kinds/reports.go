package kinds

import (
	"context"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/collected"
	"github.com/kubewright/kubewright/internal/resource/container/ownpods"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/firewall"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/kube/bgp"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/helm"
	"github.com/kubewright/kubewright/internal/resource/kube/keyrotation"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/kube/objectset"
	"github.com/kubewright/kubewright/internal/resource/kube/useraccess"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
	"github.com/kubewright/kubewright/internal/resource/probe/bgpsession"
	"github.com/kubewright/kubewright/internal/resource/probe/installed"
	"github.com/kubewright/kubewright/internal/resource/probe/kubehealth"
	"github.com/kubewright/kubewright/internal/resource/probe/survey"
	"github.com/kubewright/kubewright/internal/resource/probe/testpod"
)

var reportKinds, collectors = registerReports(
	report(bgp.Report{}), report(bgpsession.Report{}),
	report(collected.ManagedReport{}), report(container.ErrorsReport{}), report(container.LogReport{}),
	report(container.LogsReport{}), report(credential.CertificatesReport{}), report(drain.BudgetReport{}),
	report(drain.EvictionsReport{}), report(drain.Recordon{}), report(drain.RecoveryReport{}), report(drain.Report{}),
	report(drain.ResidentsReport{}), report(etcdmember.BackupsReport{}), report(etcdmember.CopiesReport{}),
	report(etcdmember.ExternalReport{}), report(etcdmember.Report{}), report(etcdmember.StoreKeysReport{}),
	report(etcdmember.StoreProbeReport{}), report(files.ClusterFileReport{}), report(files.ExposedKeysReport{}),
	report(firewall.DropRulesReport{}), report(helm.Report{}), report(installed.Report{}),
	report(kernel.AwaitUDPReport{}), report(kernel.ConflictsReport{}), report(kernel.ListenUDPReport{}),
	report(kernel.ListenersReport{}), report(kernel.LogReport{}), report(kernel.NameServersReport{}),
	report(kernel.PathsReport{}), report(kernel.ReachReport{}), report(kernel.RoomReport{}),
	report(kernel.SendUDPReport{}), report(kernel.SyncReport{}), report(keyrotation.CredentialsReport{}),
	report(keyrotation.HoldersReport{}), report(keyrotation.PodTokensReport{}), report(kubeapi.DNSServiceReport{}),
	report(kubeapi.EndingAPIsReport{}), report(kubeapi.PodTargetsReport{}), report(kubeapi.PoliciesReport{}),
	report(kubeapi.RequestsReport{}), report(kubehealth.APIServicesReport{}), report(kubehealth.AdmissionReport{}),
	report(kubehealth.ConversionsReport{}), report(kubehealth.KubeletsReport{}), report(kubehealth.LeasesReport{}),
	report(kubehealth.LoadBalancersReport{}), report(kubehealth.NamespacesReport{}), report(kubehealth.PodsReport{}),
	report(kubehealth.ReadyReport{}), report(kubehealth.WebhooksReport{}), report(kubehealth.WorkloadsReport{}),
	report(kubenode.CapacityReport{}), report(kubenode.HandlerUsersReport{}), report(kubenode.LiveNodesReport{}),
	report(kubenode.NodesReport{}), report(kubenode.PathsReport{}), report(kubenode.Queue{}),
	report(kubenode.RuntimeUsersReport{}), report(kubenode.UntaintedReport{}), report(objectset.Report{}),
	report(ownpods.Report{}), report(ownpods.TestResult{}), report(podnetwork.AddressLeasesReport{}),
	report(podnetwork.FlannelRoutesReport{}), report(podnetwork.PodReachReport{}), report(staticpod.Report{}),
	report(survey.ClusterReport{}), report(survey.DetailsReport{}), report(survey.FilesReport{}),
	report(testpod.Connect{}), report(testpod.Delete{}), report(testpod.Deploy{}), report(testpod.Enforce{}),
	report(testpod.Image{}), report(testpod.Node{}), report(testpod.Pullable{}), report(testpod.Pull{}),
	report(testpod.Reach{}), report(testpod.Start{}), report(testpod.Undeploy{}), report(useraccess.BindingsReport{}),
	report(useraccess.Bind{}), report(useraccess.RecordsReport{}), report(useraccess.Store{}),
	report(useraccess.Unbind{}), report(workload.PlacementReport{}),
)

// collector runs the reports of one kind for the agent, which only has to encode their results.
type collector struct {
	sample resource.Report
	look   func(context.Context, *resource.Env, resource.Report) (any, error)
}

// report declares a kind of report. It is the only place where the type of a result is erased.
func report[T any](sample resource.ReportOf[T]) collector {
	return collector{sample, func(ctx context.Context, env *resource.Env, r resource.Report) (any, error) {
		return r.(resource.ReportOf[T]).Look(ctx, env)
	}}
}

func registerReports(all ...collector) (kinds[resource.Report], map[string]collector) {
	var declared []kind[resource.Report]
	byName := map[string]collector{}
	for _, c := range all {
		declared = append(declared, kind[resource.Report]{sample: c.sample})
		byName[c.sample.ID().Kind] = c
	}
	return kindsOf(declared), byName
}

// DecodeReport returns the report that resource.Encode serialized.
func DecodeReport(e resource.Encoded) (resource.Report, error) { return reportKinds.decode(e) }

// Look collects a report that DecodeReport returned.
func Look(ctx context.Context, env *resource.Env, r resource.Report) (any, error) {
	return collectors[r.ID().Kind].look(ctx, env, r)
}

package repository

// layers lists the packages from top to bottom, one layer per line. A package may import only from lines below its own.
// Names omit "internal/". "dir/*" stands for each package directly in dir that is not listed by name.
//
// A package whose name ends in "test" holds fakes and test helpers. Unless it is listed by name, it counts as part of
// the tests of its parent directory.
var layers = []string{
	"test/* test/e2e/hosts tools/*",
	"cmd/* test/e2e/testlog",
	"cli cmd/kubewright/embedded",
	"cli/* host/command",
	"cli/cmdline",
	"ui/*",
	"ui",
	"operation inspect/doctor inspect/support",
	"inspect/*",
	"engine component/all",
	"cluster/keyring cluster/upgrade engine/fleet engine/revisions inspect/preflight",
	"cluster/inventory",
	"component/* component/addon/*",
	"component/shared/*",
	"component",
	"engine/run engine/share host/renewal",
	"client/agent",
	"host/server",
	"host/gather",
	"host/lock host/owned host/peer",
	"client/agent/packed client/agent/protocol cluster/clustertest inspect/inspecttest",
	"engine/plan",
	"resource/kinds resource/local",
	"resource/container/collected",
	"resource/container/*",
	"resource/container/containerd",
	"resource/*",
	"resource/volume resource/workload",
	"resource/kubenode",
	"resource/ownership",
	"resource/kubeapi",
	"resource/container resource/credential",
	"resource/files",
	"resource/systemd config/kubeconfig",
	"resource",
	"host/backup host/registry bundle/content",
	"client/kube client/etcd",
	"client/ssh client/kube/capacity bundle/pull bundle/push machines",
	"bundle/build bundle/pull/signature machines/inside",
	"bundle bundle/own bundle/build/ask bundle/debian",
	"bundle/own/* bundle/pgpkeys bundle/pull/pulltest bundle/debian/debiantest",
	"cluster/history cluster/source config/importer",
	"cluster config/*",
	"cluster/facts engine/event host/measure",
	"cluster/application cluster/rotation",
	"cluster/pki api/v1alpha1/schema",
	"api/v1alpha1",
	"cluster/extraargs cluster/kubeyaml cluster/timing limited ui/words",
}

// upwardTestImports lists the exceptions for tests: those in the first folder may import packages in the second.
var upwardTestImports = [][2]string{
	{"resource", "resource"},        // for the list of all kinds, and to prepare a host with other kinds
	{"host/server", "client/agent"}, // to call the server as the workstation does

	// These tests check a decision together with the packages that supply its input or report its result.
	{"cluster/keyring", "component/all"},
	{"cluster/upgrade", "component/all"},
	{"inspect/preflight", "component/all"},
	{"inspect/preflight", "cluster/upgrade"},
	{"inspect/preflight", "inspect/status"},
	{"inspect/status", "inspect/doctor"},
}

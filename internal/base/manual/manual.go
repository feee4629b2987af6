// Package manual holds the addresses of the manual's pages that messages refer to. They are URLs, because the manual
// is not installed with the program. The package depends on nothing.
package manual

const pages = "https://github.com/kubewright/kubewright/blob/main/docs/"

// SeeDisasters is the last sentence of a message about lost etcd members or control plane hosts. It has no period,
// which a terminal would take as part of the URL.
const SeeDisasters = "For recovery steps, see " + pages + "operate/disasters.md"

// SeeInconsistentEtcd is the last sentence of a message about etcd members whose data differs.
const SeeInconsistentEtcd = "For recovery steps, see " + pages + "troubleshooting.md#etcd-members-have-different-data"

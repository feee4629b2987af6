package v1alpha1

import (
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// A cluster file can have three kinds of problems:
//
//   - An error (document.reject) means that the file describes no cluster. Every command fails.
//   - A refusal (document.refuse) is a value that can be read, but is known to be wrong or is a risk that the file does
//     not accept. It must not be applied. A cluster may already run with it, so Parse accepts it: the cluster can still
//     be inspected, backed up, restored and rolled back.
//   - A warning (document.warn) is a value that is only unusual, or that depends on the workstation or the hosts.
//
// A new rule about a value that an earlier release accepted must be a refusal, because stored files must stay readable.

// Risk names a dangerous setting that is refused unless the cluster file lists it in acceptRisks.
type Risk string

// The risks. The manual describes each.
const (
	AdoptedRanges        Risk = "AdoptedRanges"
	DockerMirrorLogin    Risk = "DockerMirrorLogin"
	HostPortsAsNodePorts Risk = "HostPortsAsNodePorts"
	InlinePasswords      Risk = "InlinePasswords"
	KubeletReadOnlyPort  Risk = "KubeletReadOnlyPort"
	NoAuthorization      Risk = "NoAuthorization"
	NoCorruptionCheck    Risk = "NoCorruptionCheck"
	NoKubeProxy          Risk = "NoKubeProxy"
	NoNodeRestriction    Risk = "NoNodeRestriction"
	PublicRanges         Risk = "PublicRanges"
	WorkerWithAPIName    Risk = "WorkerWithAPIName"
)

// Risks lists all risks.
var Risks = []Risk{AdoptedRanges, DockerMirrorLogin, HostPortsAsNodePorts, InlinePasswords, KubeletReadOnlyPort,
	NoAuthorization, NoCorruptionCheck, NoKubeProxy, NoNodeRestriction, PublicRanges, WorkerWithAPIName}

// checkAcceptances validates the fields that lift refusals.
func (v *validation) checkAcceptances(c *Cluster) {
	for i, risk := range c.AcceptRisks {
		oneOf(v, fmt.Sprintf("acceptRisks[%d]", i), risk, Risks...)
	}
	for i, name := range c.LiteralVariables {
		v.matches(fmt.Sprintf("literalVariables[%d]", i), name, variableName,
			"a name without $ or braces, such as POD_IP")
	}
}

var variableName = lazyRegexp(`^\w+$`)

// refuse records a refusal of a value that is known to be wrong. want describes the right spelling.
func (d *document) refuse(field, want, wrong string) {
	d.refusals = append(d.refusals, d.problem(field, want, wrong))
}

// refuseAt is like refuse, for a node whose position is not recorded.
func (d *document) refuseAt(n *yaml.Node, field, want, wrong string) {
	d.refusals = append(d.refusals, d.problemAt(n, field, want, wrong))
}

// refuseRisk records a refusal that acceptRisks can lift. want describes the safe alternative.
func (d *document) refuseRisk(risk Risk, field, want, wrong string) {
	p := d.problem(field, fmt.Sprintf("%s; if this is intended, add %s to acceptRisks", want, risk), wrong)
	p.risk = risk
	d.refusals = append(d.refusals, p)
}

// refuseVariable records a refusal that literalVariables can lift. The message does not quote the name, which may be a
// part of a password.
func (d *document) refuseVariable(field, name string) {
	p := d.problem(field, "the value itself; if the $ is intended, add the variable's name to literalVariables",
		"environment variables are not expanded, so the value would be used as written")
	p.variable = name
	d.refusals = append(d.refusals, p)
}

// standingRefusals returns the refusals that the cluster file does not lift. Fields with an error are omitted.
func (d *document) standingRefusals(c *Cluster) (standing []Problem) {
	literal := map[string]bool{}
	for _, name := range c.LiteralVariables {
		literal[name] = true
	}

	for _, p := range d.refusals {
		switch {
		case p.Field != "" && d.rejected[p.Field]:
		case p.risk != "" && slices.Contains(c.AcceptRisks, p.risk):
		case p.variable != "" && literal[p.variable]:
		case c.Adopted && IsPermanent(p.Field): // the cluster has had the value since before its adoption
		default:
			p.variable = "" // so that a value with several variables is reported once
			standing = append(standing, p)
		}
	}
	return standing
}

// permanentFields lists the fields that a running cluster cannot change, or only by losing data.
var permanentFields = strings.Fields(`endpoint.name apiServer.port kubelet.rootDir runtime.root registry.dataDir
	network.podRanges network.serviceRanges network.dnsDomain network.calico.blockSize network.calico.blockSizeIPv6
	etcd.dataDir etcd.clientPort etcd.peerPort etcd.events.dataDir etcd.events.clientPort etcd.events.peerPort
	etcd.external.prefix addons.coreDNS.serviceAddress`)

// entryOrIndex matches the start of the path of a pool's or host's setting, and the index of a list item.
var entryOrIndex = lazyRegexp(`^(pools|hosts)\[\d+\]\.|\[\d+\]$`)

// IsPermanent reports whether a running cluster cannot change a field, such as "network.podRanges[0]".
func IsPermanent(field string) bool {
	return slices.Contains(permanentFields, entryOrIndex().ReplaceAllString(field, ""))
}

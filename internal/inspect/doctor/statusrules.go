package doctor

import (
	"regexp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/engine/plan"
)

// The rules in this file take their evidence and remedies from findings in which status already names a cause.

// nodeStateRules returns the rules about what keeps a node's runtime or kubelet from working.
func nodeStateRules() []rule {
	kubeletDown := hostSays(`^kubelet\.service |the kubelet has not (re)?started|` + nodeSilent)
	serviceDown := either(both(evidenceSays(`^kubelet\.service `), kubeletDown),
		both(evidenceSays(`^(containerd|crio|docker|cri-docker)\.service `), hostSays(runtimeDown)))
	return []rule{
		{
			name: "the store of the container runtime is corrupt", evidence: ofKind(plan.KindCorruptStore),
			explains: either(hostSays(runtimeDown), both(sameHost, symptomIs(plan.KindPodSandbox))),
		}, {
			name: "images are corrupt", evidence: ofKind(plan.KindCorruptImage),
			explains: hostSays(`exec format error|executable file not found|exec: .*no such file`),
		}, {
			name: "the kubelet's state files are damaged", evidence: ofKind(plan.KindKubeletState),
			explains: kubeletDown,
		}, {
			name:     "a file on the host gives a service a wrong flag",
			evidence: quoting(`(unknown flag|invalid argument|flag provided but not defined).*--\S+ is set in /`),
			explains: serviceDown,
		}, {
			name: "a process is suspended", evidence: quoting(` is suspended `),
			explains: serviceDown,
		}, {
			name: "leases of Pod addresses are leaked or lost", evidence: ofKind(plan.KindAddressLease),
			explains: either(both(evidenceSays(`that do not exist`), hostSays(`no IP addresses available`)),
				both(evidenceSays(`have lost`), both(sameHost, symptomIs(plan.KindPodAddress)))),
		},
	}
}

// apiRules returns the rules about objects that keep Kubernetes from admitting, scheduling or deleting others.
func apiRules() []rule {
	rejectsPods := unexplained(func(f plan.Finding) bool {
		return f.Kind == plan.KindAdmission && f.Severity == plan.SeverityError
	})
	// A stuck namespace can be both the symptom of one cause and the cause of another symptom.
	terminating := func(d *Diagnosis) []plan.Finding {
		return slices.DeleteFunc(slices.Clone(d.Status.Findings),
			func(f plan.Finding) bool { return f.Kind != plan.KindTerminating })
	}
	return []rule{
		{
			name:     "a webhook blocks requests",
			evidence: anyOf(quoting(blamedWebhook.String()), ofKind(plan.KindWebhook)),
			explains: quotesWebhook,
		}, {
			name:     "a leader Lease cannot be acquired",
			evidence: quoting(`has no leader, .*; (updates are rejected|other candidates wait)`),
		}, {
			name: "the API rejects new Pods", evidence: rejectsPods,
			explains: both(namesNamespace, symptomSays(`FailedCreate|is forbidden`)),
		}, {
			name: "no node accepts new Pods", evidence: quoting(`^no node accepts new Pods`),
			explains: symptomSays(`^the node is cordoned|untolerated taint|were unschedulable`),
		}, {
			name: "an aggregated API is not available", evidence: ofKind(plan.KindAPIService),
			explains: quotesAPI,
		}, {
			name: "a namespace is stuck in Terminating", evidence: terminating,
			explains: func(e, f plan.Finding) bool {
				namespace := workloadNamespace(f)
				return namespace != "" && strings.HasPrefix(e.Message, "namespace "+namespace+" ")
			},
		},
	}
}

var (
	blamedWebhook = regexp.MustCompile(`webhook (\S+) of \w+WebhookConfiguration `)
	apiService    = regexp.MustCompile(`^APIService ([^. ]+)\.(\S+) `)
	workload      = regexp.MustCompile(`^(?:Deployment|DaemonSet|StatefulSet) ([^/ ]+)/`)
)

// quotesWebhook reports whether the symptom names a webhook that the evidence blames.
func quotesWebhook(e, f plan.Finding) bool {
	return slices.ContainsFunc(blamedWebhook.FindAllStringSubmatch(e.Message, -1),
		func(m []string) bool { return hasName(f.Message, m[1]) })
}

// quotesAPI reports whether the symptom names the group and version of the APIService in the evidence.
func quotesAPI(e, f plan.Finding) bool {
	m := apiService.FindStringSubmatch(e.Message)
	return m != nil && strings.Contains(f.Message, m[2]+"/"+m[1])
}

// workloadNamespace returns the namespace of the workload that a finding is about, or "".
func workloadNamespace(f plan.Finding) string {
	if m := workload.FindStringSubmatch(f.Message); m != nil {
		return m[1]
	}
	return ""
}

// namesNamespace reports whether the evidence names the namespace of the workload in the symptom.
func namesNamespace(e, f plan.Finding) bool { return hasName(e.Message, workloadNamespace(f)) }

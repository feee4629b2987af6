package v1alpha1

import (
	"cmp"
	"fmt"
)

// The Pod Security Standards.
const (
	Privileged = "privileged"
	Baseline   = "baseline"
	Restricted = "restricted"
)

// AdmissionFlag is the kube-apiserver flag that sets the admission configuration file.
const AdmissionFlag = "admission-control-config-file"

// PodSecurity sets the defaults for Pod Security admission. Namespace labels override them.
type PodSecurity struct {
	// Enforce is the standard that new Pods must meet: privileged (default) allows everything, baseline prevents Pods
	// from taking over their node, and restricted is the strictest. Running Pods are not affected.
	Enforce string `json:"enforce,omitempty"`
	// Warn is the standard whose violations produce a client warning and an audit annotation. The default is baseline,
	// or restricted if enforce is restricted.
	Warn string `json:"warn,omitempty"`
	// ExemptNamespaces are never checked, regardless of their labels. kube-system and kube-flannel are always exempt.
	ExemptNamespaces []string `json:"exemptNamespaces,omitempty"`
}

// OwnAdmission reports whether the user supplies an admission configuration file that replaces Kubewright's.
func (a APIServer) OwnAdmission() bool {
	_, given := a.ExtraArgs[AdmissionFlag]
	return given
}

func (a *APIServer) setAdmissionDefaults() {
	if a.OwnAdmission() {
		return
	}
	p := &a.PodSecurity
	p.Enforce = cmp.Or(p.Enforce, Privileged)
	if p.Enforce == Restricted {
		p.Warn = cmp.Or(p.Warn, Restricted)
	}
	p.Warn = cmp.Or(p.Warn, Baseline)
	a.EventRateLimit = cmp.Or(a.EventRateLimit, 200)
}

// checkAdmission validates the Pod Security defaults and the event rate limit. Kubewright writes both into its
// admission configuration file, so neither may be set if the user supplies that file.
func (v *validation) checkAdmission(a APIServer) {
	const security, limit = "apiServer.podSecurity", "apiServer.eventRateLimit"
	oneOf(v, security+".enforce", a.PodSecurity.Enforce, Privileged, Baseline, Restricted)
	oneOf(v, security+".warn", a.PodSecurity.Warn, Privileged, Baseline, Restricted)
	for i, name := range a.PodSecurity.ExemptNamespaces {
		if !dnsLabel().MatchString(name) {
			v.wrongOrMissing(fmt.Sprintf("%s.exemptNamespaces[%d]", security, i), name, "the name of a namespace")
		}
	}

	v.between(limit, a.EventRateLimit, 1, 100_000)
	for _, field := range []string{security, limit} {
		if a.OwnAdmission() && v.isSet(field) {
			v.reject(field, "only one of the two", "the file in apiServer.extraArgs.%s would override it", AdmissionFlag)
		}
	}
}

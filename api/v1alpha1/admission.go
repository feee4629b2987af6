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

// AdmissionFlag names the configuration of admission plugins.
const AdmissionFlag = "admission-control-config-file"

// PodSecurity are the defaults of Pod Security admission. Labels of a namespace override them.
type PodSecurity struct {
	// Enforce is the standard below which new Pods are rejected: privileged (default), which allows everything;
	// baseline, which keeps Pods from taking over their node; or restricted. Pods that run stay.
	Enforce string `json:"enforce,omitempty"`
	// Warn is the standard below which clients get a warning and the audit log an annotation; by default baseline, or
	// restricted where that is enforced.
	Warn string `json:"warn,omitempty"`
	// ExemptNamespaces are never checked, whatever their labels say. kube-system and kube-flannel always are exempt.
	ExemptNamespaces []string `json:"exemptNamespaces,omitempty"`
}

// OwnAdmission says whether the user configures admission plugins, by a file in place of Kubewright's.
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
		if a.OwnAdmission() && v.stated(field) {
			v.say(field, "only one of the two", "the file in apiServer.extraArgs.%s would override it", AdmissionFlag)
		}
	}
}

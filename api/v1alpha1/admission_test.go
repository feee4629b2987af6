package v1alpha1

import (
	"fmt"
	"strings"
	"testing"
)

func TestAdmissionAndMounts(t *testing.T) {
	const own = "extraArgs: {admission-control-config-file: /a}"
	for _, c := range [][2]string{
		{"apiServer: {podSecurity: {enforce: baseline, exemptNamespaces: [a]}, eventRateLimit: 5}", "<nil>"},
		{"apiServer: {" + own + "}", "<nil>"},
		{"apiServer: {podSecurity: {enforce: strict}}", "privileged, baseline or restricted"},
		{`apiServer: {podSecurity: {exemptNamespaces: ['a", "b']}}`, "the name of a namespace"},
		{"apiServer: {podSecurity: {exemptNamespaces: ['']}}", "the name of a namespace"},
		{"apiServer: {eventRateLimit: -1}", "apiServer.eventRateLimit"},
		{"apiServer: {podSecurity: {enforce: baseline}, " + own + "}", "would override it"},
		{"apiServer: {eventRateLimit: 5, " + own + "}", "would override it"},
		{"scheduler: {extraMounts: [{path: /run/a, writable: true}]}", "<nil>"},
		{"controllerManager: {extraMounts: [{path: a}]}", "the absolute path of a directory"},
		{"apiServer: {extraMounts: [{path: /}]}", "the absolute path of a directory"},
	} {
		if _, err := Parse("cluster.yaml", []byte(small+c[0])); !strings.Contains(fmt.Sprint(err), c[1]) {
			t.Errorf("%s: %v; expected %s", c[0], err, c[1])
		}
	}
}

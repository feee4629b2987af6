package v1alpha1

import (
	"fmt"
	"strings"
	"testing"
)

func TestMonitoring(t *testing.T) {
	const on = "monitoring: {credentials: {username: prometheus, passwordFile: p}}\n"
	const open = "scheduler: {extraArgs: {bind-address: 0.0.0.0}}\n"
	for _, c := range [][2]string{
		{on, "<nil>"},
		{open + "apiServer: {port: 10271}", "<nil>"},
		{on + open, "safe only on 127.0.0.1"},
		{on + "controllerManager: {extraArgs: {bind-address: '::'}}", "safe only on 127.0.0.1"},
		{on + "scheduler: {extraArgs: {authorization-always-allow-paths: /a}}", "monitoring sets this flag"},
		{on + "apiServer: {port: 10271}", "port 10271 is used by monitoring"},
		{"monitoring: {credentials: {username: prometheus}}", "one of passwordFile"},
		{"monitoring: {credentials: {passwordFile: p}}", "credentials.username"},
		{"monitoring: {credentials: {username: 'a:b', passwordFile: p}}", "a name such as prometheus"},
		{on + "etcd: {metricsAddress: '::'}", "<nil>"},
		{"etcd: {metricsAddress: 10.0.0.11}", "expected 0.0.0.0 or ::"},
		{"etcd: {metricsAddress: 0.0.0.0, external: {endpoints: ['https://e:1']}}", "does not apply to an external"},
		{"kubeProxy: {metricsAddress: 0.0.0.0, config: {metricsBindAddress: '127.0.0.1:10249'}}", "is managed"},
		{"kubeProxy: {config: {metricsBindAddress: 0.0.0.0}}", "monitoring instead"},
	} {
		if _, err := Parse("cluster.yaml", []byte(small+c[0])); !strings.Contains(fmt.Sprint(err), c[1]) {
			t.Errorf("%s: %v; expected %s", c[0], err, c[1])
		}
	}
}

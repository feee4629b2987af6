package v1alpha1

import (
	"fmt"
	"strings"
	"testing"
)

func parseStore(store string) (*Cluster, error) {
	return Parse("cluster.yaml", []byte(`{apiVersion: kubewright.dev/v1alpha1, kind: Cluster, name: a,
hosts: [{name: a, address: 10.0.0.1, roles: [control-plane]}], backup: {s3: [{`+store+`}]}}`))
}

func TestStoreLoginAndProxy(t *testing.T) {
	const keys, role = "credentials: {username: k, passwordEnv: S}", "instanceRole: true"
	for store, wrong := range map[string]string{
		keys:                              "",
		role:                              "",
		keys + ", sessionToken: {env: T}": "",
		role + `, proxy: {url: "http://p:3128", ` + keys + "}": "",

		"":                                "credentials",
		"sessionToken: {env: T}":          "credentials",
		role + ", " + keys:                "instanceRole",
		role + ", sessionToken: {env: T}": "instanceRole",
		keys + ", sessionToken: hunter2":  "sessionToken",
		keys + ", sessionToken: {env: T, file: t}": "sessionToken",
		keys + ", sessionToken: {env: hunter2/+=}": "sessionToken.env",
		role + `, proxy: "http://me:hunter2@p"`:    "proxy",

		role + `, proxy: {url: "http://me:hunter2@p"}`:                  "proxy.url",
		role + ", proxy: {" + keys + "}":                                "proxy.url",
		role + `, proxy: {url: "http://p", credentials: {username: a}}`: "proxy.credentials",
	} {
		_, err := parseStore("bucket: backups, " + store)
		if (err == nil) != (wrong == "") || (err != nil &&
			(!strings.Contains(err.Error(), "backup.s3[0]."+wrong) || strings.Contains(err.Error(), "hunter2"))) {
			t.Errorf("%s: %v; want %q to be invalid, and no secret", store, err, wrong)
		}
	}
}

func TestDefaultPathStyle(t *testing.T) {
	for store, want := range map[string]bool{
		"bucket: backups":                                 false,
		"bucket: my.backups":                              true,
		"bucket: my.backups, pathStyle: false":            false,
		`bucket: backups, endpoint: "https://s3.example"`: true,
	} {
		c, err := parseStore("instanceRole: true, " + store)
		if err != nil {
			t.Fatal(err)
		}
		if got := *c.Backup.S3[0].PathStyle; got != want {
			t.Errorf("%s: pathStyle is %v", store, got)
		}
	}
}

func TestHeartbeatURLIsNeverQuoted(t *testing.T) {
	const url = `"https://ping.example/hunter2"`
	for source, valid := range map[string]bool{
		"{file: heartbeat.url}":        true,
		"{env: URL}":                   true,
		"{command: [pass, heartbeat]}": true,

		"{file: a, env: B}": false, url: false, "[" + url + "]": false, "{url: " + url + "}": false,
		"{file: " + url + "}": false, "{env: " + url + "}": false, "{command: [" + url + "]}": false,
		"{command: " + url + "}": false,
	} {
		_, err := Parse("cluster.yaml", []byte(`{apiVersion: kubewright.dev/v1alpha1, kind: Cluster, name: a,
hosts: [{name: a, address: 10.0.0.1, roles: [control-plane]}], backup: {heartbeatURL: `+source+`}}`))
		if (err == nil) != valid || (err != nil && strings.Contains(err.Error(), "hunter2")) {
			t.Errorf("%s: got %v; want valid = %t, and no secret", source, err, valid)
		}
	}
}

func TestBackupDefaults(t *testing.T) {
	const bucket = "s3: [{bucket: backups, instanceRole: true}]"
	for section, want := range map[string]string{
		"":                                  "48 7 0 true",
		"retention: {daily: 30}":            "48 30 0 true",
		"retention: {weekly: 4}":            "48 7 4 true",
		"retention: {hourly: 0, weekly: 4}": "0 7 4 true",
		"retention: {hourly: 0, daily: 0}":  "48 7 0 true",
		"copies: false":                     "48 7 0 false",
		"directory: /mnt/backups":           "48 7 0 false",
		bucket:                              "48 7 0 false",
		bucket + ", copies: true":           "48 7 0 true",
	} {
		c, err := Parse("cluster.yaml", []byte(`{apiVersion: kubewright.dev/v1alpha1, kind: Cluster, name: a,
hosts: [{name: a, address: 10.0.0.1, roles: [control-plane]}], backup: {`+section+`}}`))
		if err != nil {
			t.Fatalf("%s: %v", section, err)
		}
		r := c.Backup.Retention
		if got := fmt.Sprint(*r.Hourly, *r.Daily, r.Weekly, *c.Backup.Copies); got != want {
			t.Errorf("%s: hourly, daily, weekly and copies are %s, want %s", section, got, want)
		}
	}
}

package operation

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kubewright/kubewright/internal/engine/agent"
)

// No part of a host's answer may become a setting of the kubeconfig that kubectl reads on the workstation.
func TestOpenedKubeconfigIsBuiltLocally(t *testing.T) {
	hostile := []byte("users:\n- name: past\n  user:\n    exec: {command: /bin/false}\n")
	answer, err := json.Marshal(map[string]any{"server": "example.invalid:443", "kubeconfig": hostile,
		"credentials": map[string]any{"ca": hostile, "certificate": hostile, "key": hostile}})
	if err != nil {
		t.Fatal(err)
	}

	var opened agent.OpenBackup
	if err := json.Unmarshal(answer, &opened); err != nil {
		t.Fatal(err)
	}

	var config *api.Config
	if err := withTunnel(t.Context(), nil, opened, func(kubeconfig []byte) (err error) {
		config, err = clientcmd.Load(kubeconfig)
		return err
	}); err != nil {
		t.Fatal(err)
	}

	want := api.NewAuthInfo()
	want.ClientCertificateData = hostile
	want.ClientKeyData = hostile
	got := config.AuthInfos["past"]

	// the map is empty but not nil, which DeepEqual distinguishes
	got.ImpersonateUserExtra = want.ImpersonateUserExtra
	if len(config.AuthInfos) != 1 || !reflect.DeepEqual(got, want) {
		t.Fatalf("the user is %#v, want only a certificate and a key", got)
	}
	if server := config.Clusters["past"].Server; !strings.HasPrefix(server, "https://127.0.0.1:") {
		t.Errorf("the server is %s, want the local port", server)
	}
}

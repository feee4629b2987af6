package kubeconfig

import (
	"encoding/json"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
)

// WithoutCredentials encodes a kubeconfig from New without its key and certificate, so that they never reach a disk. It
// returns them as an environment variable ("NAME=value"), which the kubeconfig reads through a credential plugin.
func WithoutCredentials(config *api.Config) (file []byte, variable string, err error) {
	const name, version = "KUBEWRIGHT_CREDENTIAL", "client.authentication.k8s.io/v1"
	config = config.DeepCopy()
	user := config.AuthInfos[config.CurrentContext]
	credential, err := json.Marshal(map[string]any{"apiVersion": version, "kind": "ExecCredential",
		"status": map[string]string{
			"clientCertificateData": string(user.ClientCertificateData), "clientKeyData": string(user.ClientKeyData),
		}})
	if err != nil {
		return nil, "", err
	}

	*user = api.AuthInfo{Exec: &api.ExecConfig{APIVersion: version, Command: "printenv", Args: []string{name},
		InteractiveMode: api.NeverExecInteractiveMode}}
	file, err = clientcmd.Write(*config)
	return file, name + "=" + string(credential), err
}

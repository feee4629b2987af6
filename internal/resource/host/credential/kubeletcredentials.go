package credential

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/resource"
)

// Paths of the kubelet's credentials, as configured by kubeadm (cmd/kubeadm/app/constants, v1.37.1) and as stored by
// the kubelet (client-go/util/certificate).
const (
	kubeletConf          = "/etc/kubernetes/kubelet.conf"
	bootstrapKubeletConf = "/etc/kubernetes/bootstrap-kubelet.conf"
	kubeletPKIDir        = "/var/lib/kubelet/pki"
	// KubeletClientPair is the link to the file with the current certificate and key.
	KubeletClientPair = kubeletPKIDir + "/kubelet-client-current.pem"
	// pairPrefix and pairTime form the names of those files. The timestamp is in the host's local time.
	pairPrefix = "kubelet-client-"
	pairTime   = "2006-01-02-15-04-05"
)

// problemAbsent is the problem value for a missing file. Other problem values describe what is wrong with the file.
const problemAbsent = "absent"

// kubeletConfPart returns the kubelet's kubeconfig, which contains no key and refers to KubeletClientPair.
func kubeletConfPart() part { return part{"kubelet.conf", kubeletConf, 0o600} }

// currentPairPart returns the link KubeletClientPair.
func currentPairPart() part { return part{"pair", KubeletClientPair, 0o600} }

// kubeletCertificateProblem returns the reason why the kubelet has no usable certificate, or "" if it has one. The
// certificate must be for this node, issued by the host's CA, and not expired. The kubelet renews it before expiry.
func kubeletCertificateProblem(env *resource.Env, node string) (why string, err error) {
	info, err := env.Files.Stat(KubeletClientPair)
	if errors.Is(err, fs.ErrNotExist) {
		return problemAbsent, nil
	}
	if err != nil {
		return "", err
	}
	if info.Type&fs.ModeSymlink == 0 {
		return "it is not a symbolic link, so the kubelet cannot renew it", nil
	}

	pair, err := resource.ReadIfExists(env, KubeletClientPair)
	if err != nil {
		return "", err
	}
	if pair == nil { // a dangling link
		return problemAbsent, nil
	}

	authority, err := resource.ReadIfExists(env, authorityPath(pki.Kubernetes))
	switch {
	case err != nil:
		return "", err
	case authority == nil:
		return "it cannot be verified because " + authorityPath(pki.Kubernetes) + " is missing", nil
	}
	// The kubelet stores the certificate and the key in one file.
	return pki.Invalid(pair, pair, authority, nodeUser(node), env.Kernel.Now()), nil
}

// nodeUser returns the user name by which the node authorizer identifies a node.
func nodeUser(node string) string { return "system:node:" + node }

// observeKubelet checks the kubelet's credentials. The values "certificate" and "conf" describe their problems or are
// empty, and "pairs" lists the existing certificate files. The server and the CA in kubelet.conf are checked only if
// server is not empty. trust, if set, holds the CA certificates to expect instead of the host's.
func observeKubelet(ctx context.Context, env *resource.Env, node, server, trust string) (resource.Observed, error) {
	o := resource.Observed{State: resource.Absent, Values: map[string]string{}}
	if _, err := currentPairPart().observe(ctx, env, &o); err != nil {
		return resource.Observed{}, err
	}
	conf, err := kubeletConfPart().observe(ctx, env, &o)
	if err != nil {
		return resource.Observed{}, err
	}

	if o.Values["certificate"], err = kubeletCertificateProblem(env, node); err != nil {
		return resource.Observed{}, err
	}
	if o.Values["conf"], err = kubeletConfProblem(env, conf, server, trust); err != nil {
		return resource.Observed{}, err
	}
	pairs, err := kubeletPairs(env)
	o.Values["pairs"] = strings.Join(pairs, " ")
	return o, err
}

// noPair is the problem value for a kubelet.conf with which the kubelet would neither use nor renew KubeletClientPair.
const noPair = "it does not refer to the certificate that the kubelet renews"

// kubeletConfProblem returns what is wrong with text, the content of kubelet.conf, or "" if nothing is. It checks the
// server and the CA only if server is not empty. trust, if set, replaces the host's CA certificate in that check.
func kubeletConfProblem(env *resource.Env, text []byte, server, trust string) (string, error) {
	if text == nil {
		return problemAbsent, nil
	}

	conf, err := readKubeconfig(text)
	if err != nil {
		return err.Error(), nil
	}
	if conf.user.ClientCertificate != KubeletClientPair || conf.user.ClientKey != KubeletClientPair {
		return noPair, nil
	}
	if server == "" {
		return "", nil
	}
	authority, err := trusted(env, pki.Kubernetes, trust)
	return conf.mismatch(server, authority), err
}

// kubeletPairs returns the names of the kubelet's client certificate files, including the key file of a pending
// request.
func kubeletPairs(env *resource.Env) ([]string, error) {
	names, err := resource.ListIfExists(env, kubeletPKIDir)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(names, func(name string) bool {
		return (!strings.HasPrefix(name, pairPrefix) && name != "kubelet-client.key.tmp") ||
			name == path.Base(KubeletClientPair)
	}), nil
}

// kubeletConfChanges returns the changes that kubelet.conf needs.
func kubeletConfChanges(o resource.Observed) []resource.Change {
	switch why := o.Value("conf"); why {
	case "":
		return kubeletConfPart().changes(o)
	case problemAbsent:
		return []resource.Change{{What: "kubelet.conf", Old: "absent", New: "present"}}
	default:
		return []resource.Change{{What: "kubelet.conf", Why: why}}
	}
}

// writeKubeletConf points kubelet.conf at KubeletClientPair, the link to the certificate and key that the kubelet
// renews. The kubelet-finalize phase of kubeadm v1.37.1 does the same. o is the result of observeKubelet.
func writeKubeletConf(ctx context.Context, env *resource.Env, o resource.Observed, cluster, server, user string) error {
	if len(kubeletConfChanges(o)) == 0 {
		return nil
	}

	authority, err := needCA(env, pki.Kubernetes)
	if err != nil {
		return err
	}
	text, err := writeKubeconfig(cluster, server, user, authority, api.AuthInfo{ClientCertificate: KubeletClientPair,
		ClientKey: KubeletClientPair})
	if err != nil {
		return err
	}

	if o.Value("conf") == "" { // the content has no problem, so it is kept, and only the permissions change
		if text, err = resource.ReadIfExists(env, kubeletConf); err != nil {
			return err
		}
	}
	return kubeletConfPart().write(ctx, env, o, text)
}

// undoKubelet removes the credentials that were added since the first observation, and restores the original ones.
func undoKubelet(env *resource.Env, previous resource.Observed) error {
	if err := kubeletConfPart().undo(env, previous); err != nil {
		return err
	}
	if err := currentPairPart().undo(env, previous); err != nil {
		return err
	}

	originalPairs := strings.Fields(previous.Value("pairs"))
	pairs, err := kubeletPairs(env)
	if err != nil {
		return err
	}

	for _, name := range pairs {
		if slices.Contains(originalPairs, name) {
			continue
		}
		if err := env.Files.Remove(path.Join(kubeletPKIDir, name)); err != nil {
			return err
		}
	}
	return nil
}

// KubeletAccess returns a kubeconfig for accessing the API as the host's kubelet. It embeds the files to which the
// kubelet's own kubeconfig refers.
func KubeletAccess(env *resource.Env, node string) ([]byte, error) {
	text, err := resource.ReadFile(env, kubeletConf)
	if err != nil {
		return nil, fmt.Errorf("cannot read the kubelet's kubeconfig for the Kubernetes API: %w", err)
	}
	conf, err := readKubeconfig(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", kubeletConf, err)
	}
	if conf.user.ClientCertificate == "" { // there is no certificate file to embed
		return text, nil
	}

	pair, err := resource.ReadFile(env, conf.user.ClientCertificate)
	if err != nil {
		return nil, fmt.Errorf("cannot read the kubelet's client certificate for the Kubernetes API: %w", err)
	}

	authority := conf.authority
	if conf.authorityFile != "" {
		if authority, err = resource.ReadFile(env, conf.authorityFile); err != nil {
			return nil, fmt.Errorf("cannot read the CA certificate of the Kubernetes API: %w", err)
		}
	}

	credentials := conf.user
	credentials.ClientCertificate = ""
	credentials.ClientKey = ""
	// The kubelet stores the certificate and the key in one file.
	credentials.ClientCertificateData = pair
	credentials.ClientKeyData = pair
	return writeKubeconfig("cluster", conf.server, nodeUser(node), authority, credentials)
}

package authority

import (
	"cmp"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/keyuse"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/kube/keyrotation"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Names of the steps that replace data derived from old keys, in the API and in Pods.
const (
	ObjectsStep = "keys in the API"
	TokensStep  = "tokens of Pods"
)

// ObjectSteps returns the steps that update API objects and Pod tokens to match the current stage of each key rotation.
func ObjectSteps(in component.Context) ([]plan.Step, []plan.Finding) {
	if !in.Running {
		return nil, nil
	}
	step := plan.Step{StepID: plan.StepID{Host: in.Executor, Name: ObjectsStep},
		Order: plan.Order{Provides: []plan.Goal{component.KeysInUse}}}
	for _, h := range in.With(v1alpha1.ControlPlane) {
		step.Needs = append(step.Needs, component.APIServer(h.Name))
	}

	// Aggregated API servers read these two CAs from a ConfigMap, under the given keys.
	for _, ca := range []struct {
		name rotation.Name
		key  string
	}{
		{name: rotation.Kubernetes, key: "client-ca-file"},
		{name: rotation.FrontProxy, key: "requestheader-client-ca-file"},
	} {
		if k := in.Keys.Key(ca.name); k.From > 0 { // the CA has been rotated
			step.Resources = append(step.Resources,
				keyrotation.AggregationCAs{API: in.API, Key: ca.key, Certificates: k.Trust(), Retired: k.Retired})
		}
	}

	// These stages change the trusted CAs, which Pods read from the kube-root-ca.crt ConfigMaps.
	if k := in.Keys.Key(rotation.Kubernetes); k.Stage == rotation.Trusting || k.Stage == rotation.Retiring {
		step.Ensures = append(step.Ensures, keyrotation.RootCAPublished{API: in.API, Certificates: k.Trust()})
	}
	// Kubelets refresh the tokens of Pods, but tokens in Secrets must be reissued with the new signing key.
	if k := in.Keys.Key(rotation.ServiceAccounts); k.Stage == rotation.Retiring {
		step.Resources = append(step.Resources, keyrotation.TokenSecrets{API: in.API, KeyID: pki.KeyID([]byte(k.New))})
	}
	// Re-encrypt stored objects once all API servers use the new key. This is slow, so it is postponed while an urgent
	// rotation retires a key that the user has distrusted.
	if k := in.Keys.Key(rotation.Encryption); k.Stage == rotation.Issued && !in.Urgent {
		step.Resources = append(step.Resources, reencryption(in, k))
	}

	steps := tokenSteps(in)
	if len(step.Resources) > 0 { // step.Ensures needs no check: a rotated Kubernetes CA also adds a resource
		steps = append(steps, step)
	}
	return steps, nil
}

// reencryption returns the resource that re-encrypts stored objects with key k. The resource connects to etcd with the
// same settings as the API servers.
func reencryption(in component.Context, k rotation.Key) keyrotation.Rewritten {
	clientURLs := func(e cluster.EtcdCluster) (list []string) {
		for _, member := range e.Hosts {
			list = append(list, e.ClientURL(member))
		}
		return list
	}

	rewrite := keyrotation.Rewritten{
		API: in.API, Marker: k.Marker, Resources: k.Resources,
		Prefix: cmp.Or(in.Hosts[in.Executor].Kubernetes.Settings[facts.EtcdPrefix], "/registry"),
		Etcd:   clientURLs(in.Cluster.MainEtcd()), EventsEtcd: clientURLs(in.Cluster.EventsEtcd()),
		EtcdCA: rotation.Etcd.Path(), EtcdClient: credential.PKIDir + "/apiserver-etcd-client",
	}

	if e := in.Cluster.Etcd.External; e.Wanted() {
		rewrite.Etcd = e.Endpoints
		rewrite.EtcdCA = etcdmember.ExternalDir + "/ca.crt"
		rewrite.EtcdClient = etcdmember.ExternalDir + "/client"
		rewrite.EventsEtcd = e.EventsEndpoints
	}
	return rewrite
}

// forcesNewTokens reports whether the old signing key is about to be revoked before kubelets refresh the tokens
// themselves, which takes up to an hour.
func forcesNewTokens(in component.Context) bool {
	k := in.Keys.Key(rotation.ServiceAccounts)
	return k.Stage == rotation.Issued && in.Cluster.WantedKeys().Keys[rotation.ServiceAccounts].Distrusts(k)
}

// tokenSteps returns a step for each reachable node that makes its kubelet refresh Pod tokens immediately. It returns
// nil unless the old service account key is about to be revoked before kubelets would refresh the tokens themselves.
func tokenSteps(in component.Context) []plan.Step {
	if !forcesNewTokens(in) {
		return nil
	}

	signingKey := in.Keys.Key(rotation.ServiceAccounts)
	var steps []plan.Step
	refreshTokens := []resource.Resource{keyrotation.PodTokens{KeyID: pki.KeyID([]byte(signingKey.New))}}
	for _, h := range in.Reachable(in.Cluster.Nodes()) {
		steps = append(steps, plan.Step{
			StepID: plan.StepID{Host: h.Name, Name: TokensStep}, Disruption: plan.Disruption{Group: cluster.GroupOf(h)},
			Resources: refreshTokens,
			Order: plan.Order{Needs: []plan.Goal{component.Kubelet(h.Name)},
				Provides: []plan.Goal{keyuse.Goal(in, h)}},
		})
	}
	return steps
}

// MarkWorkloads annotates the Pod templates of Kubewright's Deployments and DaemonSets, so that their Pods are replaced
// after a new Kubernetes CA is published. Some of them read the CA only at startup.
func MarkWorkloads(in component.Context, steps []plan.Step) {
	restartMarker := in.Keys.At(rotation.Kubernetes, rotation.Trusted)
	if restartMarker == "" { // no new CA has been trusted yet
		return
	}

	for i := range steps {
		s := &steps[i]
		for j, r := range s.Resources {
			object, isObject := r.(kubeapi.Object)
			if !isObject {
				continue
			}
			annotated, isWorkload := object.WithPodAnnotation(facts.KeysAnnotation, restartMarker)
			if !isWorkload {
				continue
			}
			s.Resources[j] = annotated

			// The rotation of an expired CA skips to the stage Retiring. The Pods are then replaced in the same round
			// that publishes the new CA, so this step must wait for the publication.
			if in.Running && in.Keys.Key(rotation.Kubernetes).Stage == rotation.Retiring {
				published := plan.After(plan.StepID{Host: in.Executor, Name: ObjectsStep})
				s.Requires = append(slices.Clip(s.Requires), published)
			}
		}
	}
}

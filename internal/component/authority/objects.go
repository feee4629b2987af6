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
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/keyrotation"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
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
	if k := in.Keys.Key(rotation.ServiceAccounts); k.Stage == rotation.Retiring {
		step.Resources = append(step.Resources, keyrotation.TokenSecrets{API: in.API, KeyID: pki.KeyID([]byte(k.New))})
	}
	// Rewriting all objects must not delay the retirement of a distrusted key.
	if k := in.Keys.Key(rotation.Encryption); k.Stage == rotation.Issued && !in.Urgent {
		step.Resources = append(step.Resources, rewritten(in, k))
	}

	steps := tokenSteps(in)
	if len(step.Resources) > 0 {
		steps = append(steps, step)
	}
	return steps, nil
}

// rewritten returns the resource that re-encrypts stored objects with key k. It connects to etcd with the same settings
// as the API servers.
func rewritten(in component.Context, k rotation.Key) keyrotation.Rewritten {
	urls := func(e cluster.EtcdCluster) (list []string) {
		for _, m := range e.Hosts {
			list = append(list, e.ClientURL(m))
		}
		return list
	}

	r := keyrotation.Rewritten{
		API: in.API, Marker: k.Marker, Resources: k.Resources,
		Prefix: cmp.Or(in.Hosts[in.Executor].Kubernetes.Settings[facts.EtcdPrefix], "/registry"),
		Etcd:   urls(in.Cluster.MainEtcd()), EventsEtcd: urls(in.Cluster.EventsEtcd()),
		EtcdCA: rotation.Etcd.Path(), EtcdClient: credential.PKIDir + "/apiserver-etcd-client",
	}

	if e := in.Cluster.Etcd.External; e.Wanted() {
		r.Etcd = e.Endpoints
		r.EtcdCA = etcdmember.ExternalDir + "/ca.crt"
		r.EtcdClient = etcdmember.ExternalDir + "/client"
		r.EventsEtcd = e.EventsEndpoints
	}
	return r
}

// forcesNewTokens reports whether the old signing key is about to be revoked before kubelets refresh the tokens
// themselves, which takes up to an hour.
func forcesNewTokens(in component.Context) bool {
	k := in.Keys.Key(rotation.ServiceAccounts)
	return k.Stage == rotation.Issued && in.Cluster.WantedKeys().Keys[rotation.ServiceAccounts].Distrusts(k)
}

// tokenSteps returns steps that make kubelets refresh Pod tokens immediately, if that is necessary.
func tokenSteps(in component.Context) []plan.Step {
	if !forcesNewTokens(in) {
		return nil
	}

	k := in.Keys.Key(rotation.ServiceAccounts)
	var steps []plan.Step
	tokens := []resource.Resource{keyrotation.PodTokens{KeyID: pki.KeyID([]byte(k.New))}}
	for _, h := range in.Reachable(in.Cluster.Nodes()) {
		steps = append(steps, plan.Step{
			StepID: plan.StepID{Host: h.Name, Name: TokensStep}, Disruption: plan.Disruption{Group: cluster.GroupOf(h)},
			Resources: tokens,
			Order: plan.Order{Needs: []plan.Goal{component.Kubelet(h.Name)},
				Provides: []plan.Goal{keyuse.Goal(in, h)}},
		})
	}
	return steps
}

// MarkWorkloads annotates the Pod templates of Kubewright's Deployments and DaemonSets, so that their Pods are replaced
// after a new Kubernetes CA is published. Some of them read the CA only at startup.
func MarkWorkloads(in component.Context, steps []plan.Step) {
	mark := in.Keys.At(rotation.Kubernetes, rotation.Trusted)
	if mark == "" { // no new CA has been trusted yet
		return
	}

	for i := range steps {
		s := &steps[i]
		for j, r := range s.Resources {
			object, isObject := r.(kubeapi.Object)
			if !isObject {
				continue
			}
			annotated, isWorkload := object.WithPodAnnotation(facts.KeysAnnotation, mark)
			if !isWorkload {
				continue
			}
			s.Resources[j] = annotated

			// An expired CA is replaced without intermediate stages, so the new CA is not published until this round.
			if in.Running && in.Keys.Key(rotation.Kubernetes).Stage == rotation.Retiring {
				published := plan.After(plan.StepID{Host: in.Executor, Name: ObjectsStep})
				s.Requires = append(slices.Clip(s.Requires), published)
			}
		}
	}
}

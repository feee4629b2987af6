package files

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// IdentityPath is the file in which a machine stores its facts.Identity, which names the cluster it belongs to.
const IdentityPath = resource.Dir + "/identity.json"

// Identity records which cluster a machine belongs to. The machine's own identity is not stored; the machine reports it
// in facts.Identity.Machine.
type Identity struct {
	// Cluster is the cluster's random ID.
	Cluster string `json:"cluster"`
	// ClusterName is the cluster's user-facing name.
	ClusterName string `json:"clusterName"`
}

// ID returns the same ID on every host.
func (Identity) ID() resource.ID { return resource.ID{Kind: "identity", Name: "machine"} }

func readIdentity(env *resource.Env) (id facts.Identity, present bool, err error) {
	f, err := ReadText(env, IdentityPath)
	if err != nil || !f.Present {
		return id, false, err
	}
	if err := json.Unmarshal([]byte(f.Text), &id); err != nil {
		return id, true,
			fmt.Errorf("%s is corrupt (%w); find out which cluster the machine belongs to, then remove the file",
				IdentityPath, err)
	}
	return id, true, nil
}

// Observe reads the identity. The resource is blocked if the machine belongs to another cluster.
func (i Identity) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	id, present, err := readIdentity(env)
	if err != nil || !present {
		return resource.Observed{State: resource.Absent}, err
	}
	o := resource.Observed{State: resource.Present,
		Values: map[string]string{"cluster": id.Cluster, "clusterName": id.ClusterName}}
	if id.Cluster != "" && id.Cluster != i.Cluster {
		o.Blocked = fmt.Sprintf("the machine belongs to cluster %s (%s)", id.ClusterName, id.Cluster)
	}
	return o, nil
}

// Diff shows the cluster's name rather than its random ID, which means nothing to users.
func (i Identity) Diff(o resource.Observed) []resource.Change {
	switch {
	case o.State == resource.Absent || o.Value("cluster") == "":
		return []resource.Change{{What: "cluster", New: i.ClusterName}}
	case o.Value("clusterName") != i.ClusterName || o.Value("cluster") != i.Cluster:
		return []resource.Change{{What: "cluster", Old: o.Value("clusterName"), New: i.ClusterName}}
	}
	return nil
}

// Apply writes the identity.
func (i Identity) Apply(_ context.Context, env *resource.Env, _ resource.Observed) error {
	id := facts.Identity{Cluster: i.Cluster, ClusterName: i.ClusterName}
	b, err := json.MarshalIndent(id, "", "  ")
	if err != nil {
		return fmt.Errorf("encoding %s: %w", IdentityPath, err)
	}
	return env.Files.Write(IdentityPath, resource.Attributes{Mode: 0o644}, strings.NewReader(string(b)+"\n"))
}

// Undo removes the identity, unless the machine now belongs to another cluster.
func (i Identity) Undo(_ context.Context, env *resource.Env, _ resource.Observed) error {
	id, present, err := readIdentity(env)
	if err != nil || !present || id.Cluster != i.Cluster {
		return err
	}
	return env.Files.Remove(IdentityPath)
}

package files

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// IdentityPath is where a machine keeps who and whose it is: facts.Identity.
const IdentityPath = resource.Dir + "/identity.json"

// Identity is whose the machine is. Who it is, it says itself: facts.Identity.Machine.
type Identity struct {
	// Cluster is the random name of the cluster.
	Cluster string `json:"cluster"`
	// ClusterName is what users call it.
	ClusterName string `json:"clusterName"`
}

// ID is the same everywhere.
func (Identity) ID() resource.ID { return resource.ID{Kind: "identity", Name: "machine"} }

func readIdentity(env *resource.Env) (id facts.Identity, present bool, err error) {
	f, err := ReadText(env, IdentityPath)
	if err != nil || !f.Present {
		return id, false, err
	}
	if err := json.Unmarshal([]byte(f.Text), &id); err != nil {
		return id, true,
			fmt.Errorf("%s is damaged (%w); find out which cluster the machine belongs to, and remove the file",
				IdentityPath, err)
	}
	return id, true, nil
}

// Observe reads it. A machine of another cluster is left alone.
func (i Identity) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	id, present, err := readIdentity(env)
	if err != nil || !present {
		return resource.Observed{State: resource.Absent}, err
	}
	o := resource.Observed{State: resource.Present,
		Values: map[string]string{"cluster": id.Cluster, "clusterName": id.ClusterName}}
	if id.Cluster != "" && id.Cluster != i.Cluster {
		o.Blocked = fmt.Sprintf("the machine belongs to the cluster %s (%s); reset it there first", id.ClusterName,
			id.Cluster)
	}
	return o, nil
}

// Diff shows what users call the cluster; random names are nobody's concern.
func (i Identity) Diff(o resource.Observed) []resource.Change {
	switch {
	case o.State == resource.Absent || o.Value("cluster") == "":
		return []resource.Change{{What: "cluster", New: i.ClusterName}}
	case o.Value("clusterName") != i.ClusterName || o.Value("cluster") != i.Cluster:
		return []resource.Change{{What: "cluster", Old: o.Value("clusterName"), New: i.ClusterName}}
	}
	return nil
}

// Apply writes it.
func (i Identity) Apply(_ context.Context, env *resource.Env, _ resource.Observed) error {
	id := facts.Identity{Cluster: i.Cluster, ClusterName: i.ClusterName}
	b, err := json.MarshalIndent(id, "", "  ")
	if err != nil {
		return fmt.Errorf("encoding %s: %w", IdentityPath, err)
	}
	return env.Files.Write(IdentityPath, resource.Attributes{Mode: 0o644}, strings.NewReader(string(b)+"\n"))
}

// Undo removes it: the machine is nobody's. One that meanwhile belongs to another cluster stays as it is.
func (i Identity) Undo(_ context.Context, env *resource.Env, _ resource.Observed) error {
	id, present, err := readIdentity(env)
	if err != nil || !present || id.Cluster != i.Cluster {
		return err
	}
	return env.Files.Remove(IdentityPath)
}

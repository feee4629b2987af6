package backup

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/base/child"
)

// Wanted identifies an object to recover from a backup.
type Wanted struct {
	// Kind is a resource type as kubectl accepts it: "deployment", "certificates.cert-manager.io". A namespace is
	// recovered with all its contents.
	Kind string `json:"kind"`
	Name string `json:"name"`
	// Namespace is empty for a cluster-scoped object.
	Namespace string `json:"namespace,omitempty"`
}

func (w Wanted) String() string {
	if w.Namespace != "" {
		return w.Kind + "/" + w.Name + " in " + w.Namespace
	}
	return w.Kind + "/" + w.Name
}

func (w Wanted) isNamespace() bool {
	return slices.Contains([]string{"ns", "namespace", "namespaces"}, w.Kind)
}

// Recover reads the wanted object from the named backup in a store, and re-creates it in the running cluster. Existing
// objects are never modified: they are skipped when a whole namespace is recovered, and are an error otherwise. Recover
// returns the objects that it created, even if the API server rejected others.
func (h Host) Recover(ctx context.Context, store, name string, wanted Wanted) (created []string, err error) {
	opened, err := h.OpenNamed(ctx, store, name)
	if err != nil {
		return nil, err
	}
	defer opened.Close()

	backupKubeconfig := filepath.Join(opened.dir, "kubeconfig")
	if err := os.WriteFile(backupKubeconfig, opened.Kubeconfig, 0o600); err != nil {
		return nil, err
	}
	h.say("reading %s", wanted)
	items, err := opened.read(ctx, backupKubeconfig, wanted)
	if err != nil {
		return nil, err
	}

	var errs []error
	for _, item := range items {
		description := item.GetKind() + " " + strings.TrimPrefix(item.GetNamespace()+"/"+item.GetName(), "/")
		manifest, err := json.Marshal(stripServerFields(item))
		if err != nil {
			return created, err
		}

		_, err = kubectl(ctx, opened.dir, h.Kubeconfig, manifest, "create", "-f", "-")
		if err != nil && wanted.isNamespace() && strings.Contains(err.Error(), "AlreadyExists") {
			continue // only the missing objects of a namespace are recovered
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", description, err))
			if ctx.Err() != nil {
				break
			}
			continue
		}
		h.say("recovered %s", description)
		created = append(created, description)
	}
	return created, errors.Join(errs...)
}

// creationRank orders the objects of a namespace for creation. ServiceAccounts go first, because Pods are rejected
// without them. ResourceQuotas go last, because a new quota rejects objects until its usage has been computed.
func creationRank(u unstructured.Unstructured) int {
	return map[string]int{"ServiceAccount": -1, "Pod": 1, "ResourceQuota": 2}[u.GetKind()]
}

// regeneratedKinds lists the resource types that controllers and kubelets re-create.
var regeneratedKinds = []string{"events", "events.events.k8s.io", "endpoints", "endpointslices.discovery.k8s.io",
	"leases.coordination.k8s.io", "controllerrevisions.apps"}

// read returns the objects that w selects from the opened backup, in the order in which to create them. For a
// namespace, these are the Namespace object and then its contents, without the objects that controllers re-create.
func (p *Opened) read(ctx context.Context, kubeconfig string, w Wanted) ([]unstructured.Unstructured, error) {
	var noStdin []byte
	get := func(args ...string) ([]unstructured.Unstructured, error) {
		text, err := kubectl(ctx, p.dir, kubeconfig, noStdin, append([]string{"get", "--output=json"}, args...)...)
		if err != nil {
			return nil, err
		}

		var list unstructured.UnstructuredList
		if err := json.Unmarshal(text, &list); err != nil {
			return nil, err
		}
		if len(list.Items) > 0 || list.GetKind() == "List" {
			return list.Items, nil
		}
		// kubectl prints a single named object without a list around it.
		var single unstructured.Unstructured
		if err := json.Unmarshal(text, &single.Object); err != nil {
			return nil, err
		}
		return []unstructured.Unstructured{single}, nil
	}

	if !w.isNamespace() {
		args := []string{w.Kind, w.Name}
		if w.Namespace != "" {
			args = append(args, "--namespace="+w.Namespace)
		}
		return get(args...)
	}
	items, err := get("namespace", w.Name)
	if err != nil {
		return nil, err
	}

	// Aggregated APIs are unavailable in the temporary cluster, so kubectl may fail after listing all other resources.
	kinds, err := kubectl(ctx, p.dir, kubeconfig, noStdin, "api-resources", "--namespaced", "--verbs=list,create",
		"--output=name")
	if err != nil && len(kinds) == 0 {
		return nil, err
	}
	kindsToRead := slices.DeleteFunc(strings.Fields(string(kinds)),
		func(kind string) bool { return slices.Contains(regeneratedKinds, kind) })
	contents, err := get(strings.Join(kindsToRead, ","), "--namespace="+w.Name)
	if err != nil {
		return nil, err
	}

	for _, item := range contents {
		if !isRegenerated(item) {
			items = append(items, item)
		}
	}
	slices.SortStableFunc(items[1:], func(a, b unstructured.Unstructured) int { // the Namespace stays first
		return cmp.Compare(creationRank(a), creationRank(b))
	})
	return items, nil
}

// isRegenerated reports whether a controller re-creates the object.
func isRegenerated(u unstructured.Unstructured) bool {
	secretType, _, _ := unstructured.NestedString(u.Object, "type")
	hasController := slices.ContainsFunc(u.GetOwnerReferences(), func(o metav1.OwnerReference) bool {
		return o.Controller != nil && *o.Controller
	})
	return hasController ||
		(u.GetKind() == "ConfigMap" && u.GetName() == "kube-root-ca.crt") ||
		(u.GetKind() == "ServiceAccount" && u.GetName() == "default") ||
		(u.GetKind() == "Secret" && secretType == "kubernetes.io/service-account-token")
}

// stripServerFields removes the fields that the API server and controllers set, so the object can be created again.
func stripServerFields(u unstructured.Unstructured) *unstructured.Unstructured {
	for _, field := range []string{"uid", "resourceVersion", "creationTimestamp", "deletionTimestamp",
		"deletionGracePeriodSeconds", "generation", "managedFields", "ownerReferences"} {
		unstructured.RemoveNestedField(u.Object, "metadata", field)
	}
	unstructured.RemoveNestedField(u.Object, "status")
	if u.GetKind() == "PersistentVolumeClaim" { // let the controller bind it again
		annotations := u.GetAnnotations()
		delete(annotations, "pv.kubernetes.io/bind-completed")
		delete(annotations, "pv.kubernetes.io/bound-by-controller")
		u.SetAnnotations(annotations)
	}
	return &u
}

// kubectl runs kubectl and returns its standard output, even if it failed.
func kubectl(ctx context.Context, dir, kubeconfig string, stdin []byte, args ...string) ([]byte, error) {
	c, stderr := command(ctx, dir, "kubectl", append([]string{"--kubeconfig=" + kubeconfig}, args...)...)
	var out bytes.Buffer
	c.Stdin = bytes.NewReader(stdin)
	c.Stdout = &out
	if err := child.Run(c); err != nil {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		return out.Bytes(), errors.New(stderr.last())
	}
	return out.Bytes(), nil
}

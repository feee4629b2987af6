package useraccess

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/access"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// recordAnnotation holds a copy of the credential's record on each of its bindings.
const recordAnnotation = "kubewright.dev/credential"

const rbacVersion = rbacv1.GroupName + "/v1"

// bindingRef returns the reference to a RoleBinding, or to a ClusterRoleBinding if namespace is empty.
func bindingRef(namespace, name string) kube.Ref {
	if namespace == "" {
		return kube.Ref{APIVersion: rbacVersion, Kind: "ClusterRoleBinding", Name: name}
	}
	return kube.Ref{APIVersion: rbacVersion, Kind: "RoleBinding", Namespace: namespace, Name: name}
}

// BindingsReport finds the bindings of credentials. Its result is a Bindings.
type BindingsReport struct {
	API kubeapi.API `json:"api"`
}

// Bindings holds the role bindings that give permissions to the holders of credentials.
type Bindings struct {
	Credentials []access.Binding `json:"credentials,omitempty"`
	// BySubject holds the names of the other bindings of each user, and of each credential's group.
	BySubject map[string][]string `json:"bySubject,omitempty"`
}

// ID is the same on every host.
func (BindingsReport) ID() resource.ID {
	return resource.ID{Kind: "credential-bindings", Name: "cluster"}
}

// Look reads all bindings. It uses no label selector, because a holder may be allowed to remove the label.
func (r BindingsReport) Look(ctx context.Context, env *resource.Env) (Bindings, error) {
	c, err := r.API.Open(ctx, env)
	if err != nil {
		return Bindings{}, err
	}

	found := Bindings{BySubject: map[string][]string{}}
	for _, kind := range []string{"ClusterRoleBinding", "RoleBinding"} {
		err := c.Visit(ctx, kube.Ref{APIVersion: rbacVersion, Kind: kind}, kube.Query{Read: kube.Current}, found.add)
		if err != nil {
			return Bindings{}, fmt.Errorf("listing %ss: %w", kind, err)
		}
	}
	return found, nil
}

// add adds a binding of either kind. Both have the same fields.
func (b *Bindings) add(binding *rbacv1.RoleBinding) {
	if id, ok := access.ParseName(binding.Name); ok {
		b.Credentials = append(b.Credentials,
			access.Binding{ID: id, Namespace: binding.Namespace, Record: recordOn(binding, id)})
		return
	}
	for _, s := range binding.Subjects {
		_, isCredential := access.ParseName(s.Name)
		if s.Kind == rbacv1.UserKind || (s.Kind == rbacv1.GroupKind && isCredential) {
			b.BySubject[s.Name] = append(b.BySubject[s.Name], bindingRef(binding.Namespace, binding.Name).String())
		}
	}
}

// recordOn returns the record on a binding that Kubewright has created, or nil for any other binding.
func recordOn(binding *rbacv1.RoleBinding, id string) *access.Credential {
	managed := slices.ContainsFunc(binding.ManagedFields,
		func(f metav1.ManagedFieldsEntry) bool { return f.Manager == kube.FieldManager })
	var record access.Credential
	err := json.Unmarshal([]byte(binding.Annotations[recordAnnotation]), &record)
	if !managed || err != nil || record.ID != id || record.Expires.IsZero() {
		return nil
	}
	record.Role = binding.RoleRef.Name
	return &record
}

// Bind creates the bindings of a credential. It creates none unless the role and all namespaces exist: a binding to a
// missing role would silently grant whatever gets that name later.
type Bind struct {
	API        kubeapi.API       `json:"api"`
	Credential access.Credential `json:"credential"`
}

// ID is the same on every host.
func (Bind) ID() resource.ID { return resource.ID{Kind: "bind-credential", Name: "cluster"} }

// Look can be repeated. After an error, some of the bindings may exist.
func (b Bind) Look(ctx context.Context, env *resource.Env) (struct{}, error) {
	c, err := b.API.Open(ctx, env)
	if err != nil {
		return struct{}{}, err
	}

	var bindings []*unstructured.Unstructured
	for _, namespace := range b.Credential.Scopes() {
		if err := checkNamespace(ctx, c, namespace); err != nil {
			return struct{}{}, err
		}
		roleKind, err := findRole(ctx, c, b.Credential.Role, namespace)
		if err != nil {
			return struct{}{}, err
		}
		bindings = append(bindings, bindingObject(b.Credential, namespace, roleKind))
	}

	for _, binding := range bindings {
		if _, err := c.Apply(ctx, binding, false /* dryRun */); err != nil {
			return struct{}{}, fmt.Errorf("creating %s: %w; \"kubewright kubectl\" works without a new binding",
				kube.RefOf(binding), err)
		}
	}
	return struct{}{}, nil
}

// checkNamespace returns an error if a namespace does not exist. The empty name stands for the cluster.
func checkNamespace(ctx context.Context, c *kube.Client, name string) error {
	if name == "" {
		return nil
	}
	_, err := c.Get(ctx, kube.Ref{APIVersion: "v1", Kind: "Namespace", Name: name})
	if kube.IsNotFound(err) {
		return fmt.Errorf("namespace %s does not exist; to create it, run: kubewright kubectl create namespace %[1]s",
			name)
	}
	return err
}

// findRole returns the kind of the named role. A ClusterRole takes precedence, so that the administrator of a namespace
// cannot redefine a name such as "view".
func findRole(ctx context.Context, c *kube.Client, name, namespace string) (kind string, err error) {
	candidates := []kube.Ref{{APIVersion: rbacVersion, Kind: "ClusterRole", Name: name}}
	missing := "there is no ClusterRole " + name
	if namespace != "" {
		candidates = append(candidates, kube.Ref{APIVersion: rbacVersion, Kind: "Role", Namespace: namespace,
			Name: name})
		missing += ", and no such Role in namespace " + namespace
	}

	for _, role := range candidates {
		if _, err := c.Get(ctx, role); !kube.IsNotFound(err) {
			return role.Kind, err
		}
	}
	return "", errors.New(missing + "; the built-in roles are view, edit, admin and " + access.AdminRole)
}

func bindingObject(c access.Credential, namespace, roleKind string) *unstructured.Unstructured {
	record, _ := json.Marshal(c) // these plain values cannot fail
	ref := bindingRef(namespace, c.Name())
	binding := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": ref.APIVersion, "kind": ref.Kind,
		"roleRef":  map[string]any{"apiGroup": rbacv1.GroupName, "kind": roleKind, "name": c.Role},
		"subjects": []any{map[string]any{"apiGroup": rbacv1.GroupName, "kind": rbacv1.GroupKind, "name": c.Name()}},
	}}
	binding.SetName(ref.Name)
	binding.SetNamespace(namespace)
	binding.SetAnnotations(map[string]string{recordAnnotation: string(record)})
	return binding
}

// Unbind deletes the bindings of credentials.
type Unbind struct {
	API      kubeapi.API      `json:"api"`
	Bindings []access.Binding `json:"bindings"`
}

// ID is the same on every host.
func (Unbind) ID() resource.ID { return resource.ID{Kind: "unbind-credentials", Name: "cluster"} }

// Look tries every binding, and fails unless all are gone.
func (u Unbind) Look(ctx context.Context, env *resource.Env) (struct{}, error) {
	c, err := u.API.Open(ctx, env)
	if err != nil {
		return struct{}{}, err
	}

	var failures []error
	for _, b := range u.Bindings {
		ref := bindingRef(b.Namespace, access.Prefix+b.ID)
		if err := deleteBinding(ctx, c, ref); err != nil {
			failures = append(failures, fmt.Errorf("deleting %s: %w", ref, err))
		}
	}
	return struct{}{}, errors.Join(failures[:min(len(failures), kubeapi.MaxNames)]...)
}

// deleteBinding deletes a binding even if it has finalizers, because a terminating binding still grants its role.
func deleteBinding(ctx context.Context, c *kube.Client, ref kube.Ref) error {
	if err := c.Delete(ctx, ref); err != nil {
		return err
	}
	_, err := c.Patch(ctx, ref, types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`))
	if kube.IsNotFound(err) {
		return nil
	}
	return err
}

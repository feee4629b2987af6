package volume

import (
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

const (
	// RetainedLabel marks the volumes that were retained, so that users can list them. Kubewright never reads it.
	RetainedLabel = "kubewright.dev/retained"
	// maxListed is the number of claims that a message names.
	maxListed = 100
)

// Claim is a volume claim that a deletion takes along.
type Claim struct {
	// Namespace and Name are empty if only the PersistentVolume is deleted.
	Namespace, Name string
	// Volume names the PersistentVolume. It is empty if the claim is not bound, and so has no data.
	Volume string
	// Uncertain is set if the claim may also stay.
	Uncertain bool
	// provisioned is set if a provisioner can erase the volume.
	provisioned bool
	// volumeDeleted is set if the PersistentVolume object is deleted too.
	volumeDeleted bool
}

// Ref returns the reference to the claim.
func (c Claim) Ref() kube.Ref { return claimRef(c.Namespace, c.Name) }

// readVolume reads the PersistentVolume that c.Volume names, and records whether it has a provisioner. A claim can name
// any volume, even that of another claim. So readVolume clears c.Volume unless the volume exists, and either is bound
// to this claim or is itself among the deleted objects.
func (c *Claim) readVolume(ctx context.Context, client *kube.Client) error {
	name := c.Volume
	c.Volume = "" // restored below if the volume passes the checks
	if !validName(name) {
		return nil
	}

	volume, err := client.Read[corev1.PersistentVolume](ctx, volumeRef(name))
	if kube.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("reading %s: %w", volumeRef(name), err)
	}

	boundTo := volume.Spec.ClaimRef
	boundToClaim := boundTo != nil && claimRef(boundTo.Namespace, boundTo.Name) == c.Ref()
	if c.volumeDeleted || boundToClaim {
		c.Volume = name
		c.provisioned = volume.Annotations["pv.kubernetes.io/provisioned-by"] != ""
	}
	return nil
}

// String names the claim and the location of its data.
func (c Claim) String() string {
	name := c.Ref().String()
	if c.Uncertain { // the claim's owners could not be read, so its deletion is not certain
		name = "possibly " + name
	}
	switch {
	case c.Volume == "":
		return name + " (not bound to a volume)"
	case c.Name == "": // only the PersistentVolume is deleted
		return volumeRef(c.Volume).String() + " (its data stays on the storage)"
	case c.volumeDeleted:
		return name + " and " + volumeRef(c.Volume).String() + " (its data stays on the storage)"
	}
	return name + " (its data stays in " + volumeRef(c.Volume).String() + ")"
}

// AttachCommand returns the shell command that reserves the volume for the next claim of the same name. It waits for
// the release of the volume, because the patch would break a claim that is still bound.
func (c Claim) AttachCommand() string {
	return fmt.Sprintf(`kubectl wait pv %[1]s --for=jsonpath='{.status.phase}'=Released && `+
		`kubectl patch pv %[1]s -p '{"spec":{"claimRef":{"uid":null}}}'`, c.Volume)
}

// DeleteCommand returns the shell command that deletes the released volume. Its provisioner, if any, erases the data.
func (c Claim) DeleteCommand() string {
	if !c.provisioned {
		return "kubectl delete pv " + c.Volume
	}
	return fmt.Sprintf(`kubectl patch pv %s -p '{"spec":{"persistentVolumeReclaimPolicy":"Delete"}}'`, c.Volume)
}

// Claims is the result of Find.
type Claims []Claim

// String names the claims and their volumes, to follow "this deletes " in a warning. It returns "" if there are none.
func (all Claims) String() string {
	return words.Join(words.Strings(all), maxListed)
}

// Remedy returns the commands that attach or delete each volume, on lines of their own. It returns "" if there are
// none.
func (all Claims) Remedy() string {
	var parts []string
	for _, c := range all {
		if c.Volume != "" && !c.volumeDeleted {
			parts = append(parts, fmt.Sprintf("To get the data of %s/%s back, run this before the claim is created "+
				"again:\n  %s\nTo delete that volume instead:\n  %s", c.Namespace, c.Name, c.AttachCommand(),
				c.DeleteCommand()))
		}
	}
	if len(parts) > maxListed {
		parts = append(parts[:maxListed], "To list all retained volumes:\n  kubectl get pv --selector "+RetainedLabel)
	}
	return strings.Join(parts, "\n")
}

// Retain sets the reclaim policy to Retain for the volumes that Find returns, and reports each as progress. Call it
// immediately before the deletion, and delete nothing if it fails. It is safe to repeat.
func Retain(ctx context.Context, env *resource.Env, c *kube.Client, deleted []kube.Ref) error {
	claims, err := Find(ctx, c, deleted)
	if err != nil {
		return err
	}

	for _, claim := range claims {
		if claim.Volume == "" { // an unbound claim has no data
			continue
		}
		if err := retain(ctx, c, claim.Volume); err != nil {
			return kubeapi.MarkTransient(fmt.Errorf("the deletion was not started, because the reclaim policy of %s "+
				"could not be set to Retain: %w", volumeRef(claim.Volume), err))
		}
		env.ReportProgress("set the reclaim policy Retain before deleting " + claim.String())
	}
	return nil
}

// retain sets the reclaim policy of a PersistentVolume to Retain, labels it, and verifies the policy.
func retain(ctx context.Context, c *kube.Client, name string) error {
	_, patchErr := c.Patch(ctx, volumeRef(name), types.MergePatchType, []byte(`{"metadata":{"labels":{"`+RetainedLabel+
		`":"true"}},"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`))
	// Only the result counts. A webhook may have reverted the patch, or rejected it for a volume that is retained
	// anyway.
	v, err := c.Read[corev1.PersistentVolume](ctx, volumeRef(name))
	switch {
	case err != nil || v.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimRetain:
		return err
	case patchErr != nil:
		return patchErr
	}
	return fmt.Errorf("a webhook or controller changed it back to %s", v.Spec.PersistentVolumeReclaimPolicy)
}

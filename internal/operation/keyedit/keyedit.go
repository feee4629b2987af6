// Package keyedit writes key rotations into a cluster file, based on the keys' state in the cluster. It does no I/O.
package keyedit

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/config/clusterfile"
	"github.com/kubewright/kubewright/internal/inspect/status"
)

// Action selects the change to a key.
type Action int

// The actions.
const (
	Rotate   Action = iota // create the next generation
	Distrust               // block the previous generation
	Forget                 // stop serving the cross-certificate of the previous generation
)

// Edit is a change of rotation settings.
type Edit struct {
	Action Action
	// All selects every key that exists. DistrustOld blocks the keys that a rotation replaces.
	All, DistrustOld bool
}

// Apply returns the cluster file with updated rotation settings for the selected keys, and notes for the user. It
// never decreases a setting. The argument names lists the keys that the user selected, and keys holds their state in
// the cluster.
func (e Edit) Apply(file string, content []byte, names []rotation.Name, keys []status.KeyStatus) ([]byte, []string,
	error) {
	spec, err := v1alpha1.Parse(file, content)
	if err != nil {
		return nil, nil, err
	}

	var notes []string
	for _, name := range rotation.Names() {
		inCluster := status.KeyStatus{Name: name}
		if i := slices.IndexFunc(keys, func(k status.KeyStatus) bool { return k.Name == name }); i >= 0 {
			inCluster = keys[i]
		}
		exists := inCluster.Generation != 0
		selected := slices.Contains(names, name) || (e.All && exists)
		if !selected {
			continue
		}
		if why := status.WithoutKey(spec, name); why != "" {
			return nil, nil, fmt.Errorf("%s: %s", name.Flag(), why)
		}

		inFile := keyInFile(spec, name)
		want, keyNotes, err := e.wantedKey(inFile, inCluster)
		if err != nil {
			return nil, nil, err
		}
		notes = append(notes, keyNotes...)
		if content, err = raiseSettings(file, content, name, inFile, want); err != nil {
			return nil, nil, err
		}
	}
	return content, notes, nil
}

// wantedKey returns the settings that the edit gives a key, and notes for the user. Distrust and Forget apply to the
// previous generation, so they fail for a key that has never been rotated.
func (e Edit) wantedKey(inFile v1alpha1.Authority, inCluster status.KeyStatus) (v1alpha1.Authority, []string, error) {
	switch {
	case e.Action == Rotate:
		want, notes := rotatedKey(inFile, inCluster, e.DistrustOld)
		return want, notes, nil
	case inCluster.Generation <= 1:
		return v1alpha1.Authority{}, nil, fmt.Errorf("%s: %s has never been rotated; to rotate it, run "+
			`"kubewright certificates rotate %[1]s --apply"`, inCluster.Name.Flag(), inCluster.Name.Title())
	case e.Action == Distrust:
		return v1alpha1.Authority{Generation: inCluster.Generation, Distrust: inCluster.Generation - 1}, nil, nil
	}
	return v1alpha1.Authority{Generation: inCluster.Generation, Forget: inCluster.Generation - 1}, nil, nil
}

// raiseSettings writes those settings of a key into the cluster file that are higher in want than in current.
func raiseSettings(file string, content []byte, name rotation.Name, current, want v1alpha1.Authority) ([]byte, error) {
	for _, f := range []struct {
		field         string
		current, want int
	}{
		// Set the key's "generation" field first, because its "distrust" and "forget" fields must be lower.
		{".generation", current.Generation, want.Generation},
		{".distrust", current.Distrust, want.Distrust},
		{".forget", current.Forget, want.Forget},
	} {
		if f.want <= f.current {
			continue
		}
		var err error
		if content, err = clusterfile.Set(file, content, name.Field()+f.field, f.want); err != nil {
			return nil, err
		}
	}
	return content, nil
}

// keyInFile returns a key's rotation settings from the cluster file. It uses the Authority type even for keys that are
// not CAs, because that type has all the fields.
func keyInFile(spec *v1alpha1.Cluster, name rotation.Name) v1alpha1.Authority {
	cas := spec.Certificates.Authorities
	accounts := spec.Certificates.ServiceAccounts
	return map[rotation.Name]v1alpha1.Authority{
		rotation.Kubernetes: cas.Kubernetes, rotation.Etcd: cas.Etcd, rotation.FrontProxy: cas.FrontProxy,
		rotation.Kubelet: cas.Kubelet, rotation.Encryption: {Generation: spec.Encryption.Generation},
		rotation.ServiceAccounts: {Generation: accounts.Generation, Distrust: accounts.Distrust},
	}[name]
}

// rotatedKey returns the cluster file settings that rotate a key, and notes for the user. It increments the key's
// generation number as found in the cluster, not in the file, so a stale file or a repeated command gives the same
// result.
func rotatedKey(inFile v1alpha1.Authority, inCluster status.KeyStatus, distrust bool) (v1alpha1.Authority, []string) {
	want := v1alpha1.Authority{Generation: max(inFile.Generation, inCluster.Generation+1)}
	if distrust && inCluster.Name != rotation.Encryption { // the encryption key has no distrust setting
		want.Distrust = want.Generation - 1
	}

	var notes []string
	rotating := inCluster.Generation > 0 && inCluster.Stage != rotation.Done
	if rotating {
		note := fmt.Sprintf("%s is being rotated to generation %d (%s).\n  A second rotation, to %d, will follow. "+
			"To finish only the first, set the\n  generation back to %[2]d and apply.", inCluster.Name.Title(),
			inCluster.Generation, inCluster.Stage, want.Generation)
		if inCluster.Name != rotation.Encryption && inCluster.Generation > 1 {
			note += " To finish the first without waiting:\n  kubewright certificates distrust " + inCluster.Name.Flag()
		}
		notes = append(notes, note)
	}

	if inFile.Certificate != "" {
		notes = append(notes, fmt.Sprintf("%s is supplied by you: put the new certificate in %s.",
			inCluster.Name.Title(),
			inFile.Certificate))
	}
	return want, notes
}

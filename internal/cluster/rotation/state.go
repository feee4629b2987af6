package rotation

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// State is the rotation progress of all keys of a cluster. It contains no secrets. The zero State describes a cluster
// that still has the keys it was created with.
type State struct {
	// Serial increases with each change. The highest serial on any control plane node is authoritative.
	Serial int          `json:"serial"`
	Keys   map[Name]Key `json:"keys,omitempty"`
	// Files holds the current digest of each managed file, and Former its earlier digests, by path. A file is replaced
	// only if it has one of these digests.
	Files  map[string]string   `json:"files,omitempty"`
	Former map[string][]string `json:"former,omitempty"`
}

// Key is the public part of a key's rotation state.
type Key struct {
	// Generation is the generation of the new key. From is the generation of the old key, or 0 if there was none.
	Generation int   `json:"generation"`
	From       int   `json:"from,omitempty"`
	Stage      Stage `json:"stage"`
	// Since holds the start time of each stage. It is nil if only the key's generation is recorded.
	Since map[Stage]time.Time `json:"since,omitempty"`
	// Old and New are the PEM certificates or public keys.
	Old string `json:"old,omitempty"`
	New string `json:"new,omitempty"`
	// OldChain holds the intermediate certificates that accompany leaf certificates of the old CA. Leaf certificates of
	// the new CA are accompanied by Bridge, which links to earlier CA generations, and Chain, which links to the user's
	// root CA.
	OldChain string `json:"oldChain,omitempty"`
	Bridge   string `json:"bridge,omitempty"`
	Chain    string `json:"chain,omitempty"`
	// Source is the digest of the user-supplied certificate that the new CA is based on.
	Source string `json:"source,omitempty"`
	// Retired lists the digests of CA certificates that are no longer trusted.
	Retired []string `json:"retired,omitempty"`
	// Marker is the prefix of etcd values that are encrypted with the new key, and Resources lists the resources that
	// it encrypts.
	Marker    string   `json:"marker,omitempty"`
	Resources []string `json:"resources,omitempty"`
}

// Key returns the state of the named key, or its initial state if it was never rotated.
func (s State) Key(name Name) Key {
	if k, recorded := s.Keys[name]; recorded {
		return k
	}
	if name == Kubelet {
		return Key{Stage: Done}
	}
	return Key{Generation: 1, Stage: Done}
}

// OfCA returns the state of a CA, given its name in package pki.
func (s State) OfCA(ca string) Key {
	for name, k := range s.Keys {
		if name.CA() == ca {
			return k
		}
	}
	return Key{}
}

// Knows reports whether digest is the current or a former digest of the file at path.
func (s State) Knows(path, digest string) bool {
	return digest != "" && (s.Files[path] == digest || slices.Contains(s.Former[path], digest))
}

// Recorded reports whether the record holds the key and therefore manages its files.
func (k Key) Recorded() bool { return k.Since != nil }

// newSigns reports whether the new key, rather than the old one, is used for signing. The first kubelet CA always
// signs, because it takes over from the Kubernetes CA and has no old key of its own.
func (k Key) newSigns() bool { return k.Stage.Reached(Issuing) || k.From == 0 }

// Trust returns all trusted certificates or public keys in PEM form, starting with the one that signs.
func (k Key) Trust() string {
	switch {
	case k.Stage.Reached(Retiring):
		return k.New
	case k.newSigns():
		return k.New + k.Old
	case k.Stage == Made:
		return k.Old
	}
	return strings.TrimSpace(k.Old) + "\n" + k.New
}

// LeafChain returns the intermediate certificates that currently accompany leaf certificates. The bridge is first,
// because OpenSSL tries only one path to a root.
func (k Key) LeafChain() string {
	if k.newSigns() {
		return k.Bridge + k.Chain
	}
	return k.OldChain
}

// HasKubeletCA reports whether the cluster's first kubelet CA has reached the given stage.
func (s State) HasKubeletCA(stage Stage) bool {
	k := s.Key(Kubelet)
	return k.Recorded() && (k.From > 0 || k.Stage.Reached(stage))
}

// The following methods return restart markers. A process that reads a key only at startup has a marker in its
// configuration, so that it restarts when the marker changes. Markers are empty until the first rotation affects them,
// so nothing restarts before then.

// Accepts returns a restart marker that changes when the new key becomes trusted and again when the old key is retired.
func (s State) Accepts(name Name) string {
	k := s.Key(name)
	switch {
	case !s.changed(name):
		return ""
	case k.Stage == Made:
		return fmt.Sprintf("%s %d", name, k.From)
	case k.Stage.Reached(Retiring):
		return fmt.Sprintf("%s %d", name, k.Generation)
	}
	return fmt.Sprintf("%s %d and %d", name, k.From, k.Generation)
}

// At returns a restart marker that changes when a rotation reaches the given stage.
func (s State) At(name Name, stage Stage) string {
	k := s.Key(name)
	generation := k.From
	if k.Stage.Reached(stage) {
		generation = k.Generation
	}
	if !k.Recorded() || (generation <= 1 && name != Kubelet) || generation == 0 {
		return ""
	}
	return fmt.Sprintf("%s %d", name, generation)
}

// Content returns a restart marker that changes with the content of the file at name.Path(), which happens three times
// per rotation.
func (s State) Content(name Name) string {
	digest := strings.TrimPrefix(s.Files[name.Path()], "sha256:")
	if !s.changed(name) || digest == "" {
		return ""
	}
	return fmt.Sprintf("%s %.8s", name, digest)
}

func (s State) changed(name Name) bool { return len(s.Former[name.Path()]) > 0 }

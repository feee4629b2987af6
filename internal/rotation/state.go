package rotation

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// State is how far the keys of a cluster have come. It holds no secret. The zero State is that of a cluster with the
// keys that Kubewright made on its first day.
type State struct {
	// Serial rises with each change: the highest on any control plane counts.
	Serial int          `json:"serial"`
	Keys   map[Name]Key `json:"keys,omitempty"`
	// Files are the digests that files have now, and Former those that they had, by path. Only these are replaced.
	Files  map[string]string   `json:"files,omitempty"`
	Former map[string][]string `json:"former,omitempty"`
}

// Key is the public part of one.
type Key struct {
	// Generation is that of the new key, and From that of the old; 0 if there was none.
	Generation int   `json:"generation"`
	From       int   `json:"from,omitempty"`
	Stage      Stage `json:"stage"`
	// Since is when each stage began. It is nil of a key of which only the generation is recorded.
	Since map[Stage]time.Time `json:"since,omitempty"`
	// Old and New are certificates, or public keys, in PEM form.
	Old string `json:"old,omitempty"`
	New string `json:"new,omitempty"`
	// OldChain is what leaves of the old CA come with. Those of the new one come with Bridge, which leads to earlier
	// generations, and Chain, which leads to the root of the user's.
	OldChain string `json:"oldChain,omitempty"`
	Bridge   string `json:"bridge,omitempty"`
	Chain    string `json:"chain,omitempty"`
	// Source is the digest of the user's certificate that the new CA is made of.
	Source string `json:"source,omitempty"`
	// Retired are the digests of the certificates of CAs that are shut out.
	Retired []string `json:"retired,omitempty"`
	// Marker is what values in etcd begin with that the new key encrypts, and Resources are whose values these are.
	Marker    string   `json:"marker,omitempty"`
	Resources []string `json:"resources,omitempty"`
}

// Key is that of a name, also if it was never rotated.
func (s State) Key(name Name) Key {
	if k, recorded := s.Keys[name]; recorded {
		return k
	}
	if name == Kubelet {
		return Key{Stage: Done}
	}
	return Key{Generation: 1, Stage: Done}
}

// OfCA is the key of a CA, by its name in package pki.
func (s State) OfCA(ca string) Key {
	for name, k := range s.Keys {
		if name.CA() == ca {
			return k
		}
	}
	return Key{}
}

// Knows says whether a file has, or had, the content of a digest.
func (s State) Knows(path, digest string) bool {
	return digest != "" && (s.Files[path] == digest || slices.Contains(s.Former[path], digest))
}

// Recorded says that the record holds the key, and so decides on its files.
func (k Key) Recorded() bool { return k.Since != nil }

// newSigns says which of the two does. The first kubelet CA takes over from a CA whose key is not its own.
func (k Key) newSigns() bool { return k.Stage.Reached(Issuing) || k.From == 0 }

// Trust is all that is accepted, the one that signs first.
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

// LeafChain is what leaves come with now. The bridge is first: OpenSSL tries only one way up.
func (k Key) LeafChain() string {
	if k.newSigns() {
		return k.Bridge + k.Chain
	}
	return k.OldChain
}

// HasKubeletCA says whether the cluster's first kubelet CA has reached a stage.
func (s State) HasKubeletCA(stage Stage) bool {
	k := s.Key(Kubelet)
	return k.Recorded() && (k.From > 0 || k.Stage.Reached(stage))
}

// Programs that read a key only when they start have a mark of it in their configuration. Marks are empty until the
// first rotation changes what they stand for, so nothing restarts before.

// Accepts is a mark that changes when the new key is trusted, and when the old one is shut out.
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

// At is a mark that changes when a rotation reaches a stage.
func (s State) At(name Name, stage Stage) string {
	k := s.Key(name)
	generation := k.From
	if k.Stage.Reached(stage) {
		generation = k.Generation
	}
	if !k.Recorded() || generation <= 1 && name != Kubelet || generation == 0 {
		return ""
	}
	return fmt.Sprintf("%s %d", name, generation)
}

// Content is a mark that changes with the file that says what is accepted and what signs: three times in a rotation.
func (s State) Content(name Name) string {
	digest := strings.TrimPrefix(s.Files[name.Path()], "sha256:")
	if !s.changed(name) || digest == "" {
		return ""
	}
	return fmt.Sprintf("%s %.8s", name, digest)
}

func (s State) changed(name Name) bool { return len(s.Former[name.Path()]) > 0 }

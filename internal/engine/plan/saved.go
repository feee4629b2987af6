package plan

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// savedKind is the kind that distinguishes a saved plan from a cluster file.
const savedKind = "SavedPlan"

// Saved is a plan stored for later execution, provided that nothing has changed in the meantime. It holds the plan's
// inputs and digest, but not its steps, which may contain secrets.
type Saved struct {
	Kind    string    `json:"kind"`
	Version int       `json:"version"`
	Made    time.Time `json:"made"`
	// File is the absolute path of the cluster file, and Content is that file's content when the plan was saved.
	File    string `json:"file"`
	Content []byte `json:"content"`
	// Kubernetes and Bundle identify the software bundle that the plan was made with.
	Kubernetes string `json:"kubernetes"`
	Bundle     string `json:"bundle"`
	// OtherBundles holds the digests of the bundles for the hosts of other platforms, by platform.
	OtherBundles map[string]string `json:"otherBundles,omitempty"`
	// Applications is the digest of the contents of applications. The plan's own digest misses changes that it
	// does not show, such as those in Secrets.
	Applications string `json:"applications,omitempty"`
	// Limit names the hosts that --limit selected.
	Limit []string `json:"limit,omitempty"`
	// Skipped lists the workers that were left out. They stay so, because their changes were never reviewed.
	Skipped facts.Skipped `json:"skipped,omitempty"`
	// Digest is the result of Plan.Digest.
	Digest string `json:"digest"`
	Counts Counts `json:"counts"`
}

// Save completes saved with the plan's digest and totals. It fails if the plan is incomplete or blocked, unless that
// concerns only applications.
func (p *Plan) Save(saved Saved) (Saved, error) {
	clusterPlan := p.WithoutApplications()
	counts := clusterPlan.Counts()
	switch {
	case p.MissesHosts() || counts.Unknown > 0:
		return saved,
			errors.New(
				"cannot save an incomplete plan: some hosts or resources could not be observed, so applying it " +
					"could make changes that were never reviewed")
	case clusterPlan.Blocked() || counts.Blocked > 0:
		return saved, errors.New("cannot save a blocked plan")
	}

	saved.Kind = savedKind
	saved.Version = 1
	saved.Digest = p.Digest()
	saved.Counts = p.Counts()
	saved.Skipped = p.Skipped
	return saved, nil
}

// ParseSaved parses a saved plan. The result ok is false if content is not a saved plan.
func ParseSaved(content []byte) (s Saved, ok bool, err error) {
	if json.Unmarshal(content, &s) != nil || s.Kind != savedKind {
		return Saved{}, false, nil
	}
	if s.Version != 1 {
		return s, true, fmt.Errorf("the saved plan has format version %d, which this version of kubewright does not support",
			s.Version)
	}
	return s, true, nil
}

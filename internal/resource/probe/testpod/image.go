package testpod

import (
	"context"
	"errors"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/internal/resource"
)

// Image finds the newest pause image on a node, which is older than the bundle's until the node is upgraded. Its result
// is the image's name.
type Image struct{}

const pause = "registry.k8s.io/pause:"

// ID is the same on every host.
func (Image) ID() resource.ID { return resource.ID{Kind: "test-pod-image", Name: "pause"} }

// Look returns the name of the pause image with the highest version that the container runtime has.
func (Image) Look(ctx context.Context, env *resource.Env) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()
	names, err := env.CRI.Images(ctx)
	if err != nil {
		return "", err
	}

	newestTag := ""
	for _, name := range names {
		tag, isPause := strings.CutPrefix(name, pause)
		if isPause && semver.Compare("v"+tag, "v"+newestTag) >= 0 {
			newestTag = tag
		}
	}

	if newestTag == "" {
		return "", errors.New("the container runtime has no pause image")
	}
	return pause + newestTag, nil
}

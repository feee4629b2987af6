package testpod

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/distribution/reference"

	"github.com/kubewright/kubewright/internal/resource"
)

const (
	// maxRepositories limits the repositories that are tried for one registry. Some need a Pod's imagePullSecrets.
	maxRepositories = 8
	// searchTime limits the search for images that can be pulled.
	searchTime = 15 * time.Second
)

// Pullable finds, for each registry, an image that the host has and can pull again. Its result maps registries to
// images. They are pulled by digest, which downloads no layer and moves no tag.
type Pullable struct {
	Registries []string `json:"registries"`
}

// ID is the same on every host.
func (Pullable) ID() resource.ID { return resource.ID{Kind: "test-pullable", Name: "images"} }

// Look returns a map from each registry to the first of its sample images that the host can pull again. It tries all
// registries concurrently, and omits those from which no pull succeeds.
func (p Pullable) Look(ctx context.Context, env *resource.Env) (map[string]string, error) {
	ctx, cancel := context.WithTimeout(ctx, searchTime)
	defer cancel()

	images, listErr := env.CRI.ImageDigests(ctx)
	pullable := map[string]string{}
	var mu sync.Mutex
	var pulls sync.WaitGroup
	for _, registry := range p.Registries {
		pulls.Go(func() {
			for _, image := range samplesOf(registry, images) {
				if env.CRI.Pull(ctx, image) == nil {
					mu.Lock()
					pullable[registry] = image
					mu.Unlock()
					return
				}
			}
		})
	}

	pulls.Wait()
	return pullable, listErr
}

// samplesOf returns images from different repositories of a registry.
func samplesOf(registry string, images []string) (samples []string) {
	sampled := map[string]bool{}
	for _, image := range images {
		repository, _, _ := strings.Cut(image, "@")
		if registryOf(repository) == registry && !sampled[repository] && len(samples) < maxRepositories {
			sampled[repository] = true
			samples = append(samples, image)
		}
	}
	return samples
}

// registryOf returns the registry of a repository. Every spelling of Docker Hub becomes docker.io.
func registryOf(repository string) string {
	host, _, hasPath := strings.Cut(repository, "/")
	if !hasPath || (!strings.ContainsAny(host, ".:") && host != "localhost") { // Docker omits its default registry
		return "docker.io"
	}

	named, err := reference.ParseNormalizedNamed(repository)
	if err != nil || reference.Domain(named) == "" {
		return host
	}
	return reference.Domain(named)
}

// Pull pulls an image that Pullable found. Its result is true.
type Pull struct {
	Image string `json:"image"`
}

// ID is named after the image.
func (p Pull) ID() resource.ID { return resource.ID{Kind: "test-pull", Name: p.Image} }

// Look returns the runtime's error.
func (p Pull) Look(ctx context.Context, env *resource.Env) (bool, error) {
	return true, env.CRI.Pull(ctx, p.Image)
}

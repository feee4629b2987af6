package container

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/distribution/reference"

	"github.com/kubewright/kubewright/internal/resource"
)

// ImagesCopied copies all named images from Docker to containerd. Some may not exist in any registry, and an air-gapped
// node cannot pull images at all.
type ImagesCopied struct {
	// Root is containerd's data directory.
	Root string `json:"root"`
	// Ctr is the path of containerd's ctr client.
	Ctr string `json:"ctr"`
	// Own lists the images that the bundle provides, which need no copy.
	Own []string `json:"own,omitempty"`
}

// dockerImage is an image in the output of "docker image inspect".
type dockerImage struct {
	ID                    string
	RepoTags, RepoDigests []string
	Size                  int64
	lacking               []string // names that containerd does not have
}

// dockerHost selects the local daemon explicitly, because root's Docker context may point elsewhere.
const dockerHost = "--host=unix:///run/docker.sock"

// ID returns the same ID on every host.
func (ImagesCopied) ID() resource.ID { return resource.ID{Kind: "images-copied", Name: "docker"} }

// Observe returns the size in bytes of each image that containerd lacks, keyed by its first missing name.
func (c ImagesCopied) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	images, err := c.missing(ctx, env)
	o := resource.Observed{State: resource.Present, Values: map[string]string{}}
	for _, i := range images {
		o.Values[i.lacking[0]] = strconv.FormatInt(i.Size, 10)
	}
	return o, err
}

// missing returns Docker's images that have a name which neither containerd nor the bundle has. It lists those names
// in each image's lacking field.
func (c ImagesCopied) missing(ctx context.Context, env *resource.Env) ([]dockerImage, error) {
	ids, err := env.Output(ctx, "docker", dockerHost, "image", "ls", "--quiet", "--no-trunc")
	if err != nil {
		return nil, fmt.Errorf("listing Docker's images: %w; Docker must keep running until they are copied", err)
	}

	// If containerd is not installed yet, it has no images.
	listed, _ := env.Output(ctx, c.Ctr, "--connect-timeout=2s", "--namespace=k8s.io", "images", "list", "--quiet")
	available := append(strings.Fields(listed), c.Own...)
	var missing []dockerImage
	uniqueIDs := slices.Compact(slices.Sorted(strings.FieldsSeq(ids))) // Docker lists an image once for each tag
	const batchSize = 20
	for batch := range slices.Chunk(uniqueIDs, batchSize) {
		out, err := env.Output(ctx, "docker", append([]string{dockerHost, "image", "inspect"}, batch...)...)
		if err != nil { // the kubelet may have just removed an image
			return nil, resource.TransientError{Err: fmt.Errorf("inspecting Docker's images: %w", err)}
		}
		var images []dockerImage
		if err := json.Unmarshal([]byte(out), &images); err != nil {
			return nil, fmt.Errorf("parsing the output of \"docker image inspect\": %w", err)
		}

		for _, image := range images {
			for _, short := range slices.Concat(image.RepoTags, image.RepoDigests) {
				if full := fullName(short); !slices.Contains(available, full) {
					image.lacking = append(image.lacking, full)
				}
			}
			if len(image.lacking) > 0 {
				missing = append(missing, image)
			}
		}
	}
	return missing, nil
}

// fullName expands a short Docker image name such as "nginx:1" to the fully qualified name that containerd uses.
func fullName(short string) string {
	first, _, hasSlash := strings.Cut(short, "/")
	switch {
	case !hasSlash:
		return "docker.io/library/" + short
	case first != "localhost" && !strings.ContainsAny(first, ".:"): // the first element is not a registry
		return "docker.io/" + short
	}

	// Docker Hub has several spellings, such as index.docker.io.
	named, err := reference.ParseNormalizedNamed(short)
	if err != nil {
		return short
	}
	return named.String()
}

// Diff does not list the images: nodes pull images all the time, which would make a saved plan stale.
func (ImagesCopied) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(len(o.Values) > 0,
		resource.Change{What: "images", Old: "in Docker", New: "copied to containerd"})
}

// Apply copies the missing images, and then any that were pulled in the meantime.
func (c ImagesCopied) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	if err := c.copyMissing(ctx, env); err != nil {
		return err
	}
	return c.copyMissing(ctx, env)
}

// copyMissing copies the missing images from Docker to containerd, one at a time. Docker keeps no manifests, so a copy
// has another digest than the original. A name with a repository digest is therefore added like a tag.
func (c ImagesCopied) copyMissing(ctx context.Context, env *resource.Env) error {
	images, err := c.missing(ctx, env)
	if err != nil {
		return err
	}

	// The script's arguments are the path of ctr, Docker's image ID, and the names to add. It imports the image under a
	// temporary name and adds the real names last, so that an interrupted import is not mistaken for a complete one.
	const copyOne = `ctr=$0 id=$1 new=kubewright.invalid/copying:latest; shift; export CONTAINERD_NAMESPACE=k8s.io
docker ` + dockerHost + ` image save "$id" | "$ctr" images import --local --all-platforms --index-name $new - &&
"$ctr" images tag --local --force $new "$@" && "$ctr" images remove $new`
	for n, image := range images {
		env.ReportProgress(fmt.Sprintf("copying %s (%d of %d)", image.lacking[0], n+1, len(images)))
		// containerd stores layers both compressed and unpacked.
		if err := needSpareRoom(env, c.Root, 2*image.Size, "the copy of "+image.lacking[0]); err != nil {
			return fmt.Errorf("%w, or remove unused images (\"docker image rm\")", err)
		}
		if _, err := env.Output(ctx, "sh", append([]string{"-c", copyOne, c.Ctr, image.ID},
			image.lacking...)...); err != nil {
			return fmt.Errorf("copying %s from Docker: %w; if the image is not needed, remove it (\"docker image rm\")",
				image.lacking[0], err)
		}
	}
	return nil
}

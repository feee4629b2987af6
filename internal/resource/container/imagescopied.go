package container

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// ImagesCopied is that containerd has all of Docker's images that have a name. Some are in no registry, and an
// air-gapped node could pull none.
type ImagesCopied struct {
	// Root is containerd's.
	Root string `json:"root"`
	// Ctr is the path of its client.
	Ctr string `json:"ctr"`
	// Own are names of images that come from the bundle.
	Own []string `json:"own,omitempty"`
}

// dockerImage is as "docker image inspect" prints it.
type dockerImage struct {
	ID                    string
	RepoTags, RepoDigests []string
	Size                  int64
	lacking               []string // names that containerd does not know
}

// dockerHost is named, since root may have chosen a context that leads elsewhere.
const dockerHost = "--host=unix:///run/docker.sock"

// ID is the same everywhere.
func (ImagesCopied) ID() resource.ID { return resource.ID{Kind: "images-copied", Name: "docker"} }

// Observe finds the bytes of each image that containerd lacks, by its first name.
func (c ImagesCopied) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	images, err := c.missing(ctx, env)
	o := resource.Observed{State: resource.Present, Values: map[string]string{}}
	for _, i := range images {
		o.Values[i.lacking[0]] = strconv.FormatInt(i.Size, 10)
	}
	return o, err
}

func (c ImagesCopied) missing(ctx context.Context, env *resource.Env) ([]dockerImage, error) {
	ids, err := env.Output(ctx, "docker", dockerHost, "image", "ls", "--quiet", "--no-trunc")
	if err != nil {
		return nil, fmt.Errorf("asking Docker for its images: %w; it has to run until they are copied", err)
	}
	// A containerd that is not there yet has none.
	known, _ := env.Output(ctx, c.Ctr, "--connect-timeout=2s", "--namespace=k8s.io", "images", "list", "--quiet")
	has := append(strings.Fields(known), c.Own...)
	var list []dockerImage
	for some := range slices.Chunk(slices.Compact(slices.Sorted(strings.FieldsSeq(ids))), 20) {
		out, err := env.Output(ctx, "docker", append([]string{dockerHost, "image", "inspect"}, some...)...)
		if err != nil { // the kubelet may just have removed one
			return nil, resource.TransientError{Err: fmt.Errorf("asking Docker for its images: %w", err)}
		}
		var images []dockerImage
		if err := json.Unmarshal([]byte(out), &images); err != nil {
			return nil, fmt.Errorf("reading what Docker says of its images: %w", err)
		}
		for _, i := range images {
			for _, short := range slices.Concat(i.RepoTags, i.RepoDigests) {
				if full := fullName(short); !slices.Contains(has, full) {
					i.lacking = append(i.lacking, full)
				}
			}
			if len(i.lacking) > 0 {
				list = append(list, i)
			}
		}
	}
	return list, nil
}

// fullName is how containerd names what Docker calls "nginx:1".
func fullName(short string) string {
	first, _, nested := strings.Cut(short, "/")
	switch {
	case !nested:
		return "docker.io/library/" + short
	case first != "localhost" && !strings.ContainsAny(first, ".:"):
		return "docker.io/" + short
	}
	return short
}

// Diff names none: nodes pull images all the time, which would make a saved plan stale.
func (ImagesCopied) Diff(o resource.Observed) []resource.Change {
	if len(o.Values) == 0 {
		return nil
	}
	return []resource.Change{{What: "images", Old: "in Docker", New: "copied to containerd"}}
}

// Apply copies them, and then those that came meanwhile.
func (c ImagesCopied) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	if err := c.copyMissing(ctx, env); err != nil {
		return err
	}
	return c.copyMissing(ctx, env)
}

// copyMissing takes one after the other. Docker keeps no manifests, so a digest goes along as one more name.
func (c ImagesCopied) copyMissing(ctx context.Context, env *resource.Env) error {
	images, err := c.missing(ctx, env)
	if err != nil {
		return err
	}
	// It gets its names when it is unpacked, so that an interrupted import is not taken for a whole one.
	const copyOne = `ctr=$0 id=$1 new=kubewright.invalid/copying:latest; shift; export CONTAINERD_NAMESPACE=k8s.io
docker ` + dockerHost + ` image save "$id" | "$ctr" images import --local --all-platforms --index-name $new - &&
"$ctr" images tag --local --force $new "$@" && "$ctr" images remove $new`
	for n, i := range images {
		env.Tell(fmt.Sprintf("copying %s (%d of %d)", i.lacking[0], n+1, len(images)))
		// containerd keeps layers both packed and unpacked
		if err := needSpareRoom(env, c.Root, 2*i.Size, "the copy of "+i.lacking[0]); err != nil {
			return fmt.Errorf("%w, or remove images that nobody needs (\"docker image rm\")", err)
		}
		if _, err := env.Output(ctx, "sh", append([]string{"-c", copyOne, c.Ctr, i.ID}, i.lacking...)...); err != nil {
			return fmt.Errorf("copying %s from Docker: %w; if nobody needs it, remove it (\"docker image rm\")",
				i.lacking[0], err)
		}
	}
	return nil
}

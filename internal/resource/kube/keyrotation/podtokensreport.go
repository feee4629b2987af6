package keyrotation

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"

	"github.com/kubewright/kubewright/internal/resource"
)

const (
	// maxToken is the size limit of a token in bytes. Tokens have about 1,000 bytes; larger files in the same volumes
	// are skipped.
	maxToken = 64 << 10
)

// PodTokensReport finds the Pods on a node whose projected service account tokens were signed by another key. Its
// result is a sorted list of "namespace/pod".
type PodTokensReport struct {
	KeyID string `json:"keyID"`
}

// ID is the same on every host.
func (r PodTokensReport) ID() resource.ID { return resource.ID{Kind: "pod-tokens", Name: "node"} }

// Look reads the kubelet's volumes.
func (r PodTokensReport) Look(ctx context.Context, env *resource.Env) ([]string, error) {
	return podsWithOldTokens(ctx, env, r.KeyID)
}

// podsWithOldTokens reads the kubelet's projected volumes, and returns the Pods ("namespace/name", sorted) that have a
// service account token signed by a key other than keyID.
func podsWithOldTokens(ctx context.Context, env *resource.Env, keyID string) ([]string, error) {
	root, err := resource.KubeletRoot(env)
	if err != nil {
		return nil, err
	}
	kubeletPods := root + "/pods"
	uids, err := resource.ListIfExists(env, kubeletPods)
	if err != nil {
		return nil, err
	}

	pods := []string{}
	for _, uid := range uids {
		if info, err := env.Files.Stat(path.Join(kubeletPods, uid)); err == nil && info.Type.IsRegular() {
			continue // a stray file, not a Pod's directory
		}

		projectedVolumes := path.Join(kubeletPods, uid, "volumes/kubernetes.io~projected")
		err := eachSmallFile(env, projectedVolumes, func(token string) {
			var claims struct {
				BoundTo struct {
					Namespace string
					Pod       struct{ Name, UID string }
				} `json:"kubernetes.io"`
			}
			// A token that is not bound to this Pod comes from a projected Secret: the kubelet does not renew it.
			if signedByOtherKey(token, keyID) && jwtPart(token, jwtClaims, &claims) && claims.BoundTo.Pod.UID == uid {
				pods = append(pods, claims.BoundTo.Namespace+"/"+claims.BoundTo.Pod.Name)
			}
		})
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
	}
	slices.Sort(pods)
	return slices.Compact(pods), nil
}

// eachSmallFile reads the files at and below a path that are small enough to be tokens. It does not follow links, and
// ignores files that are removed meanwhile.
func eachSmallFile(env *resource.Env, at string, do func(content string)) error {
	info, err := env.Files.Stat(at)
	switch {
	case err != nil: // handled below
	case info.Type.IsDir():
		var names []string
		names, err = env.Files.List(at)
		for _, name := range names {
			if err := eachSmallFile(env, path.Join(at, name), do); err != nil {
				return err
			}
		}
	case info.Type.IsRegular() && info.Size <= maxToken:
		var content []byte
		if content, err = resource.ReadFile(env, at); err == nil {
			do(string(content))
		}
	}

	// err comes from Stat, List or ReadFile. Each of them can find that the path has just been removed.
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

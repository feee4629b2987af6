package content

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/application"
)

// Limits for rendering one chart.
const (
	renderTimeout = 2 * time.Minute
	maxRendered   = 64 * limited.MiB
)

// findHelm returns the path of a helm that runs on this workstation. It prefers that of a bundle, which it extracts
// below dir.
func findHelm(ctx context.Context, store *bundle.Store, bundles []*bundle.Bundle, dir string) (string, error) {
	platform := runtime.GOOS + "/" + runtime.GOARCH
	for _, b := range bundles {
		if program, found := b.Program("helm"); found && b.Platform == platform {
			return store.UnpackProgram(ctx, program, dir)
		}
	}

	if path, err := exec.LookPath("helm"); err == nil {
		return path, nil
	}

	advice := "install Helm on this workstation"
	for _, b := range bundles {
		if b.Platform == platform {
			advice += fmt.Sprintf(", or add it to the bundle with %s", b.Request("helm"))
		}
	}
	return "", fmt.Errorf("cannot render the charts to find their images, because helm is neither on PATH nor in a "+
		"bundle for %s: %s", platform, advice)
}

// renderer runs "helm template", which contacts no cluster.
type renderer struct {
	helm        string
	dir         string // for temporary files
	kubernetes  string // empty for Helm's default
	apiVersions []string
	hideValues  func(message string, values []byte) string
}

// uses returns the images of a chart, including those of its hooks but not of its tests.
func (r renderer) uses(ctx context.Context, c application.Chart) ([]imageUse, error) {
	ctx, cancel := context.WithTimeout(ctx, renderTimeout)
	defer cancel()

	archive := filepath.Join(r.dir, "chart.tgz")
	if err := os.WriteFile(archive, c.Archive, 0o600); err != nil {
		return nil, err
	}
	args := []string{"template", c.Name, archive, "--namespace", cmp.Or(c.Namespace, "default"), "--skip-tests",
		"--values", "-"}
	if r.kubernetes != "" {
		args = append(args, "--kube-version", r.kubernetes)
	}
	for _, api := range r.apiVersions {
		args = append(args, "--api-versions="+api)
	}

	// Render twice, because hooks and jobs often differ between an installation and an upgrade.
	uses := listedUses(c.Images)
	for _, upgrade := range []bool{false, true} {
		rendered, err := r.run(ctx, append(slices.Clip(args), fmt.Sprint("--is-upgrade=", upgrade)), c.MergedValues)
		if err != nil && upgrade && ctx.Err() == nil {
			break // some charts refuse an upgrade unless they can look up their passwords in the cluster
		}
		if err != nil {
			return nil, fmt.Errorf("%w (if the chart requires a CRD, pass --api-versions GROUP/VERSION)", err)
		}

		renderedImages, err := renderedUses(rendered)
		if err != nil {
			return nil, remoteError{errors.New("parsing the output of helm template: " +
				r.hideValues(err.Error(), c.MergedValues))}
		}
		uses = append(uses, renderedImages...)
	}
	return uses, nil
}

// run runs helm with args and returns its standard output. It passes the values on standard input, because they may
// hold secrets. It hides the user's Helm and Kubernetes settings, which must not affect the result.
func (r renderer) run(ctx context.Context, args []string, values []byte) ([]byte, error) {
	cmd := exec.CommandContext(ctx, r.helm, args...)
	cmd.Env = append(os.Environ(), "HELM_CACHE_HOME="+r.dir, "HELM_CONFIG_HOME="+r.dir, "HELM_DATA_HOME="+r.dir,
		"HELM_DEBUG=false", "KUBECONFIG="+filepath.Join(r.dir, "no-kubeconfig"))
	stdout := &limited.Buffer{Limit: maxRendered}
	stderr := &limited.Buffer{Limit: limited.MiB}
	cmd.Stdin = bytes.NewReader(values)
	cmd.Stdout = stdout
	cmd.Stderr = stderr
	cmd.WaitDelay = time.Second

	err := cmd.Run()
	switch {
	case stdout.Full:
		return nil, fmt.Errorf("the output of helm template is %w", limited.TooLargeError{Limit: maxRendered})
	case err != nil:
		return nil, remoteError{fmt.Errorf("helm template failed (%w): %s", cmp.Or(ctx.Err(), err),
			r.hideValues(string(stderr.Content), values))}
	}
	return stdout.Content, nil
}

func renderedUses(rendered []byte) (uses []imageUse, err error) {
	decoder := yaml.NewYAMLToJSONDecoder(bytes.NewReader(rendered))
	for {
		var object any
		if err := decoder.Decode(&object); errors.Is(err, io.EOF) {
			return uses, nil
		} else if err != nil {
			return nil, err
		}
		uses = append(uses, findUses(object)...)
	}
}

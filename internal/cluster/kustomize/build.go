// Package kustomize builds kustomizations from local files with Kustomize's library. The agent must not link it.
//
// The library has options that turn off Helm and plugins, but none that stops it from downloading a URL or running git.
// Each file that can name another is therefore checked before the library receives it.
package kustomize

import (
	"errors"
	"io"
	"log"
	"regexp"
	"strings"

	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/kyaml/openapi"

	"github.com/kubewright/kubewright/internal/cluster/application"
)

// Build builds the kustomization in sources.Dir, and returns each object as JSON. It implements application.Kustomizer,
// and is not safe for concurrent use, because Kustomize's library has global state.
func Build(sources *application.Sources) ([][]byte, error) {
	files := newFileSystem(sources)
	objects, err := run(files)
	// The library keeps a kustomization's custom OpenAPI schema globally, and would use it for later builds too.
	if files.changesSchema {
		openapi.ResetOpenAPI()
	}
	switch {
	case files.err != nil: // prefer the original error of the file system, which the library ignores or rewords
		return nil, files.err
	case err == nil:
		return objects, nil
	case sources.Incomplete(): // ignore the error, which an encrypted file that was left unread may have caused
		return objects, nil
	}
	return nil, sources.Errorf(sources.Dir(), `Kustomize failed: %s. For details, run "kubectl kustomize" in this `+
		"directory", safeCause(err))
}

// run calls Kustomize's library, and returns each built object as JSON. It silences the library's log, and turns a
// panic into an error.
func run(files *fileSystem) (objects [][]byte, err error) {
	defer log.SetOutput(log.Writer())
	log.SetOutput(io.Discard) // the library logs the values of some vars
	defer func() {
		if recover() != nil { // for example, on an invalid OpenAPI schema
			objects = nil
			err = errors.New("panic")
		}
	}()

	built, err := krusty.MakeKustomizer(krusty.MakeDefaultOptions()).Run(files, files.sources.Dir())
	if err != nil {
		return nil, err
	}

	for _, r := range built.Resources() {
		object, err := r.MarshalJSON()
		if err != nil {
			return nil, err
		}
		objects = append(objects, object)
	}
	return objects, nil
}

// safeCauses matches the parts of the library's errors that hold only names. Other parts can quote whole objects,
// patches and the literals of Secrets.
var safeCauses = []string{
	`may not add resource with an already registered id: [\w./:\[\]-]+`,
	`no resource matches strategic merge patch "[^"]*"`,
	`failed to find unique target for patch [\w./:\[\]-]+`,
	`doc is missing (path|key): "?[\w./~-]+"?`,
	`nothing selected by [\w./:\[\]-]+`,
	`unable to find field "[^"]*" in replacement target`,
	`does not exist; cannot merge or replace|behavior must be merge or replace`,
	`missing (kind|metadata\.name)`,
	`file '[^']*' is not in or below '[^']*'`,
	`unable to find one of .{0,70} in directory '[^']*'`,
	`expected kind (!= )?'Component' for path '[^']*'`,
	`cycle detected|multiple kustomization files|kustomization\.yaml is empty`,
	`unknown field "[\w-]*"|cannot unmarshal \w+ into Go struct field [\w.]+`,
}

// safeCause returns the cause of an error from the library, without the content of any file.
func safeCause(err error) string {
	// Wrapped errors end with their cause.
	causes := regexp.MustCompile(strings.Join(safeCauses, "|")).FindAllString(err.Error(), -1)
	if len(causes) == 0 {
		return "the reason is not shown because it may quote a secret"
	}
	return causes[len(causes)-1]
}

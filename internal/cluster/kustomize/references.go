package kustomize

import (
	"cmp"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/kustomize/api/konfig"
	"sigs.k8s.io/kustomize/api/provider"
	"sigs.k8s.io/kustomize/api/types"
	"sigs.k8s.io/yaml"
)

// These patterns match, in lower case, at least the names that the library downloads (IsRemoteFile in internal/loader)
// or clones (NewRepoSpecFromURL in internal/git).
var (
	remoteFile = regexp.MustCompile(`^\s*https?:`)
	remoteBase = regexp.MustCompile(`^\s*(git::|[a-z]+://|github\.com[/:]|[a-z][a-z0-9-]*@)`)
)

const (
	// remoteRefusal does not quote the URL, which may hold a token.
	remoteRefusal = `%s names a URL or a Git repository, but only local files are read; download it, for example ` +
		`with "kustomize localize", and use a path that starts with ./`
	helmRefusal = "Kustomize cannot run Helm here; list the chart in charts in the cluster file"
)

// referrer checks the references of one file, and records their uses. Failures go to the file system.
type referrer struct {
	*fileSystem
	// path is the file, and root is the directory to which its references are relative.
	path, root string
}

func (r referrer) refuse(format string, a ...any) { r.fail(r.sources.Errorf(r.path, format, a...)) }

// checkKustomization refuses a kustomization that uses Helm, plugins or URLs, and records how it uses each path that it
// names. Failures are stored in r.err. It decodes the content exactly as Kustomize's library does, which ignores the
// case of keys.
func (r referrer) checkKustomization(content []byte) {
	var k types.Kustomization
	if err := k.Unmarshal(content); err != nil {
		r.refuse("invalid kustomization: %s", safeCause(err))
		return
	}
	k.FixKustomization() // this moves deprecated fields, such as bases, to their successors
	if len(k.HelmCharts) > 0 {
		r.refuse(helmRefusal)
	}

	r.changesSchema = r.changesSchema || len(k.OpenAPI) > 0

	// Each add method refuses URLs and records the paths. Its first argument names the field in error messages.
	r.addBases("resources", use{isYAML: true}, k.Resources...)
	r.addBases("components", use{}, k.Components...) // components are directories, not YAML files
	r.addYAML("crds", k.Crds...)
	r.addYAML("configurations", k.Configurations...)
	r.addYAML("openapi", k.OpenAPI["path"])

	//lint:ignore SA1019 The library still reads this deprecated field, so it can name a URL.
	jsonPatches := k.PatchesJson6902
	//lint:ignore SA1019 The same applies to this field.
	mergePatches := k.PatchesStrategicMerge
	for _, p := range slices.Concat(k.Patches, jsonPatches) {
		r.addYAML("a patch", p.Path)
		r.checkInline(p.Patch)
	}

	r.addMergePatches(mergePatches)
	r.addReplacements(k.Replacements)
	for _, g := range k.ConfigMapGenerator {
		r.addData("configMapGenerator", g.KvPairSources)
	}

	for _, g := range k.SecretGenerator {
		r.addData("secretGenerator", g.KvPairSources)
	}

	// Each item is either an inline configuration or a path, so it is checked as both.
	for _, item := range slices.Concat(k.Generators, k.Transformers, k.Validators) {
		r.addBases("a generator, transformer or validator", use{isYAML: true, pluginRoot: r.root}, item)
		r.checkInline(item)
		if r.err == nil {
			r.checkPlugins([]byte(item))
		}
	}
}

// pluginConfig holds the fields of all built-in generators and transformers that name a file or embed YAML.
type pluginConfig struct {
	types.KvPairSources
	Path, TargetFilePath   string
	Paths                  []types.PatchStrategicMerge
	Replacements           []types.ReplacementField
	Patch, Patches, JSONOp string
}

// checkPlugins checks the configurations of generators and transformers in content. It allows only built-in ones other
// than Helm, and records the paths that they name. Failures are stored in r.err.
func (r referrer) checkPlugins(content []byte) {
	// Ignore a parse error. Kustomize's library uses the same parser, so it cannot run a plugin from such content.
	plugins, _ := provider.NewDefaultDepProvider().GetResourceFactory().SliceFromBytes(content)
	for _, plugin := range plugins {
		var config pluginConfig
		text, err := plugin.AsYAML()
		switch kind := plugin.GetKind(); {
		case plugin.GetApiVersion() != konfig.BuiltinPluginApiVersion:
			r.refuse(`%.63s is a plugin, and plugins are not run; write the output of "kustomize build" to a file, `+
				"or use decryption.command for encrypted files", kind)
		case kind == "HelmChartInflationGenerator":
			r.refuse(helmRefusal)
		case err != nil || yaml.Unmarshal(text, &config) != nil:
			r.refuse("the configuration of %.63s has a field of the wrong type", kind)
		default:
			r.addYAML("a transformer", config.Path, config.TargetFilePath)
			r.addMergePatches(config.Paths)
			r.addReplacements(config.Replacements)
			r.addData("a generator", config.KvPairSources)
			r.checkInline(config.Patch, config.Patches, config.JSONOp)
		}
	}
}

func (r referrer) checkInline(texts ...string) {
	for _, text := range texts {
		if isInline(text) && r.err == nil {
			r.fail(r.sources.CheckYAML(r.path, text, true))
		}
	}
}

// isInline reports whether a text could be a YAML map or list, and so must not be quoted as a path.
func isInline(text string) bool { return strings.ContainsAny(text, ":{\n") }

// addMergePatches adds items that are either patches or paths.
func (r referrer) addMergePatches(items []types.PatchStrategicMerge) {
	for _, item := range items {
		r.addYAML("a patch", string(item))
		r.checkInline(string(item))
	}
}

func (r referrer) addReplacements(items []types.ReplacementField) {
	for _, item := range items {
		r.addYAML("replacements", item.Path)
	}
}

// addData adds the files of a generator, which can have any content.
func (r referrer) addData(field string, s types.KvPairSources) {
	r.add(field, use{}, s.EnvSource)
	r.add(field, use{}, s.EnvSources...)
	for _, source := range s.FileSources { // "path" or "key=path"
		r.add(field, use{}, source[strings.Index(source, "=")+1:])
	}
}

func (r referrer) addYAML(field string, names ...string) { r.add(field, use{isYAML: true}, names...) }

// addBases adds names that the library may treat as Git repositories.
func (r referrer) addBases(field string, u use, names ...string) {
	if slices.ContainsFunc(names, func(name string) bool { return remoteBase.MatchString(strings.ToLower(name)) }) {
		r.refuse(remoteRefusal, field)
	}
	r.add(field, u, names...)
}

// add refuses URLs, and records the use of all other names.
func (r referrer) add(field string, u use, names ...string) {
	for _, name := range names {
		if remoteFile.MatchString(strings.ToLower(name)) {
			r.refuse(remoteRefusal, field)
		}
		path := filepath.Clean(name)
		if !filepath.IsAbs(name) {
			path = filepath.Join(r.root, name)
		}
		before := r.uses[path]
		r.uses[path] = use{quotable: !isInline(name), isYAML: u.isYAML || before.isYAML,
			pluginRoot: cmp.Or(u.pluginRoot, before.pluginRoot)}
	}
}

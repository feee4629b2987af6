package redact

import (
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kubewright/kubewright/internal/base/kubeyaml"
)

// AddClusterFile makes the filter hide the secrets that are written in a cluster file: the values of extraArgs whose
// names suggest a secret, of any field that is named like a password, and the passwords in URLs. The file need not be
// valid, because errors quote it.
func (f *Filter) AddClusterFile(text string) {
	var values []string
	for _, at := range matches(text, []*regexp.Regexp{urlPasswords()}) {
		values = append(values, text[at.from:at.to])
	}

	secrets := secretSettings(text)
	for _, s := range secrets {
		values = append(values, s.value)
	}
	f.Add(values...)

	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range secrets {
		if !isDistinctive(s.value) && !slices.Contains(f.named, s) {
			f.named = append(f.named, s)
		}
	}
}

// setting is a flag or a field with its value.
type setting struct{ name, value string }

var (
	urlPasswords = lazyRegexp(urlPassword)
	// assignment matches a name and its value in text that is not valid YAML.
	assignment = lazyRegexp(`([\w.-]+)["']?[ \t]*[:=][ \t]*(?:"([^"\n]+)|'([^'\n]+)|([^\s,{}\[\]"']+))`)
	// afterName matches the text between a name and its value in YAML, JSON or a command line.
	afterName = lazyRegexp(`^\\?["']?[ \t]*[:=][ \t]*\\?["']?`)
	variable  = lazyRegexp(`^\$(?:\{\w+\}|[A-Z_][A-Z0-9_]*)$`)
)

// secretSettings returns the settings of a cluster file whose values are secret.
func secretSettings(text string) []setting {
	documents, err := kubeyaml.Documents(text)
	if err != nil {
		return secretAssignments(text)
	}

	finder := settingFinder{visited: map[visit]bool{}}
	for _, document := range documents {
		finder.search(visit{node: document})
	}
	return finder.secrets
}

// secretAssignments returns the secret settings in text whose structure is unknown. It takes names in lower case for
// flags, which leaves out fields such as passwordFile.
func secretAssignments(text string) []setting {
	var secrets []setting
	for _, match := range assignment().FindAllStringSubmatch(text, -1) {
		s := setting{name: strings.TrimLeft(match[1], "-"), value: match[2] + match[3] + match[4]}
		if s.isSecret(s.name == strings.ToLower(s.name)) {
			secrets = append(secrets, s)
		}
	}
	return secrets
}

// settingFinder collects the secret settings of YAML documents.
type settingFinder struct {
	secrets []setting
	visited map[visit]bool // aliases can form cycles
}

// visit is a node with its context. Through aliases, a node can be both inside and outside extraArgs.
type visit struct {
	node        *yaml.Node
	inExtraArgs bool
}

func (f *settingFinder) search(v visit) {
	v.node = resolveAlias(v.node)
	if f.visited[v] {
		return
	}
	f.visited[v] = true

	if v.inExtraArgs && v.node.Kind == yaml.ScalarNode { // a flag that was written as --name=value
		f.secrets = append(f.secrets, secretAssignments(v.node.Value)...)
	}
	for i, child := range v.node.Content {
		name := ""
		if isValue := v.node.Kind == yaml.MappingNode && i%2 == 1; isValue {
			name = v.node.Content[i-1].Value
		}
		if s := (setting{name: name, value: resolveAlias(child).Value}); s.isSecret(v.inExtraArgs) {
			f.secrets = append(f.secrets, s)
		}
		f.search(visit{node: child, inExtraArgs: v.inExtraArgs || name == "extraArgs"})
	}
}

func resolveAlias(n *yaml.Node) *yaml.Node {
	if n.Alias != nil {
		return n.Alias
	}
	return n
}

// isSecret reports whether the value is a secret. Errors must be able to name a path, and a variable that is not
// expanded. Other fields than flags count only as passwords, because a name such as existingSecret refers to an object.
func (s setting) isSecret(isFlag bool) bool {
	isPath := strings.HasPrefix(s.value, "/") && Mask(s.value) == s.value // Base64 may start with a slash, too
	if s.value == "" || isPath || variable().MatchString(s.value) {
		return false
	}
	if !isFlag && !hasAnySuffix(foldName(s.name), passwordWords) {
		return false
	}

	flag := "--" + s.name + "="
	firstLine, _, _ := strings.Cut(s.value, "\n")
	return Mask(flag+firstLine) == flag+Hidden
}

// afterNames returns the parts of a text in which the value of a setting follows its name.
func afterNames(text string, settings []setting) []span {
	var spans []span
	for _, s := range settings {
		for _, name := range occurrences(text, []string{s.name}) {
			separator := afterName().FindString(text[name.to:])
			if separator == "" {
				continue
			}

			from := name.to + len(separator)
			firstLine, _, _ := strings.Cut(s.value, "\n")
			for _, form := range encodings(firstLine) {
				if strings.HasPrefix(text[from:], form) {
					spans = append(spans, span{from: from, to: from + len(form)})
				}
			}
		}
	}
	return spans
}

package helm

import (
	"encoding/base64"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/internal/base/redact"
	"github.com/kubewright/kubewright/internal/resource"
)

const (
	// hiddenChanged is the placeholder for a hidden value that differs from the old hidden value.
	hiddenChanged = "(changed, not shown)"
	// shortValue is the length in bytes below which a value is hidden only where it fills a whole field. Hiding such a
	// value within other text would make the text unreadable, and would reveal the value.
	shortValue = 4
)

// redactor hides a release's values in text that was rendered from them. It does not recognize a value that a template
// has transformed, except by quoting or Base64.
type redactor struct {
	texts []string
}

// newRedactor returns a redactor for the strings in the given sets of values. It spares the names of images, without
// which a failed pull cannot be explained, and the chart's defaults. Strings and numbers whose names suggest a secret
// are always hidden.
func newRedactor(defaults map[string]any, values ...map[string]any) redactor {
	found := map[string]bool{}
	for _, v := range values {
		collect(found, nil, v, defaults)
	}
	return redactor{slices.Sorted(maps.Keys(found))}
}

// collect walks value, the Helm value at path, and adds to forms the texts that must be hidden: each form in which a
// string or number in it can appear in rendered output. byDefault is the chart's default for value. Numbers, strings
// that equal their default, and image names are added only if their key suggests a secret.
func collect(forms map[string]bool, path []string, value, byDefault any) {
	secret := len(path) > 0 && redact.NamesSecret(path[len(path)-1])
	switch v := value.(type) {
	case map[string]any:
		for key, item := range v {
			name := key
			if variable, ok := v["name"].(string); ok && key == "value" {
				// In an environment variable, {name: DB_PASSWORD, value: x}, the name tells whether it is a secret.
				name = variable
			}
			collect(forms, append(slices.Clip(path), name), item, lookUp(byDefault, key))
		}
	case []any:
		for _, item := range v {
			collect(forms, path, item, nil)
		}
	case float64:
		if secret {
			addForms(forms, strconv.FormatFloat(v, 'f', -1, 64))
			addForms(forms, strconv.FormatFloat(v, 'g', -1, 64)) // templates print large numbers this way
		}
	case string:
		if secret || (byDefault != value && !namesImage(path)) {
			addForms(forms, v)
		}
	}
}

// namesImage reports whether a path is the conventional one for an image's name or a part of it.
func namesImage(path []string) bool {
	n := len(path)
	return (n > 0 && path[n-1] == "image") || (n > 1 && path[n-2] == "image" &&
		slices.Contains([]string{"registry", "repository", "name", "tag", "digest"}, path[n-1]))
}

func addForms(found map[string]bool, value string) {
	quoted := strconv.Quote(value)
	inJSON := string(asJSON(value))
	forms := []string{quoted[1 : len(quoted)-1], inJSON[1 : len(inJSON)-1], strings.ReplaceAll(value, "'", "''"),
		base64.StdEncoding.EncodeToString([]byte(value))}
	for _, form := range append(forms, strings.Split(value, "\n")...) {
		form = strings.TrimSpace(form)
		if form != "" {
			found[form] = true
		}
	}
}

// sparing returns a redactor that does not hide parts of the given names, which a plan shows anyway.
func (r redactor) sparing(names ...string) redactor {
	return redactor{slices.DeleteFunc(slices.Clone(r.texts), func(value string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return strings.Contains(name, value) })
	})}
}

// occurrences returns the byte ranges [start, end) in which s contains value. If s was shortened with an ellipsis, the
// ranges also cover a fragment of value next to the ellipsis, provided it has at least shortValue bytes.
func occurrences(s, value string) (ranges [][2]int) {
	for _, i := range indexes(s, value) {
		ranges = append(ranges, [2]int{i, i + len(value)})
	}

	// Look for a start of the value before each ellipsis, and for an end of it after the ellipsis.
	for _, cut := range indexes(s, "…") {
		rest := cut + len("…")
		for n := shortValue; n < len(value); n++ {
			if strings.HasSuffix(s[:cut], value[:n]) {
				ranges = append(ranges, [2]int{cut - n, cut})
			}
			if strings.HasPrefix(s[rest:], value[len(value)-n:]) {
				ranges = append(ranges, [2]int{rest, rest + n})
			}
		}
	}
	return ranges
}

// indexes returns all offsets at which a text contains another, which must not be empty.
func indexes(s, part string) (found []int) {
	for from := 0; ; from++ {
		i := strings.Index(s[from:], part)
		if i < 0 {
			return found
		}
		from += i
		found = append(found, from)
	}
}

// text returns s with the release's values hidden. Values that overlap or touch share one placeholder. A value shorter
// than shortValue is hidden only if it is all of s.
func (r redactor) text(s string) string {
	hidden := make([]bool, len(s))
	for _, value := range r.texts {
		if s == value {
			return resource.Hidden
		}
		if len(value) < shortValue {
			continue
		}
		for _, at := range occurrences(s, value) {
			for i := at[0]; i < at[1]; i++ {
				hidden[i] = true
			}
		}
	}

	var b strings.Builder
	for i := range len(s) {
		switch {
		case !hidden[i]:
			b.WriteByte(s[i])
		case i == 0 || !hidden[i-1]:
			b.WriteString(resource.Hidden)
		}
	}
	return b.String()
}

// message hides the values in an error message, but keeps the names and line numbers of templates.
func (r redactor) message(s string) string {
	if strings.Contains(s, "Kind=Secret") { // the API server quotes a value of the wrong type after "got"
		s = regexp.MustCompile(`, got [^\n]*`).ReplaceAllString(s, "")
	}
	var b strings.Builder
	end := 0
	for _, m := range regexp.MustCompile(`[\w./-]+/(?:templates|crds)/[\w./-]+(?::\d+)*`).FindAllStringIndex(s, -1) {
		b.WriteString(r.text(s[end:m[0]]) + s[m[0]:m[1]])
		end = m[1]
	}
	return b.String() + r.text(s[end:])
}

// change returns c with the release's values hidden in its old and new content, and in the lines of its diff.
func (r redactor) change(c resource.Change) resource.Change {
	differed := c.Old != c.New
	c.Old = r.text(c.Old)
	c.New = r.text(c.New)
	if differed && c.Old == c.New { // the difference is now hidden, so say that there is one
		c.New = hiddenChanged
	}

	c.Lines = slices.Clone(c.Lines)
	for i, line := range c.Lines {
		if line != "" && line[0] != '@' { // keep a diff's hunk headers, and the first column of other lines
			c.Lines[i] = line[:1] + r.text(line[1:])
		}
	}
	return c
}

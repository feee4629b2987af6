package resource

import (
	"regexp"
	"strings"
	"sync"

	"github.com/kubewright/kubewright/internal/base/redact"
)

// Hidden is the placeholder for masked text.
const Hidden = redact.Hidden

// Mask is like redact.Mask, for text that may be a static Pod manifest. If it hides anything, it also removes the Pod's
// digest, which would let a reader verify guesses of the hidden text.
func Mask(text string) string {
	shown := redact.Mask(text)
	if strings.Contains(shown, Hidden) {
		return WithoutDigest(shown)
	}
	return shown
}

var digestAnnotation = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?m)^( +` + regexp.QuoteMeta(ManifestAnnotation) + `: ).*`)
})

// WithoutDigest removes the Pod's digest from the annotation in a static Pod manifest.
func WithoutDigest(text string) string {
	return digestAnnotation().ReplaceAllString(text, "${1}…")
}

// ManifestDigest returns the Pod's digest from the annotation in a static Pod manifest, or "" if there is none. It
// also works on a manifest that is not valid YAML.
func ManifestDigest(text string) string {
	annotation := digestAnnotation().FindStringSubmatch(text)
	if annotation == nil {
		return ""
	}
	return strings.TrimPrefix(annotation[0], annotation[1])
}

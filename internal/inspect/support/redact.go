package support

import (
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/redact"
	"github.com/kubewright/kubewright/internal/resource"
)

// maskConfiguration removes possible secrets from a configuration file, including values that span several lines, and
// returns the number of pieces removed. It is too strict for logs, where it would cut every line that mentions a token.
func maskConfiguration(content []byte) ([]byte, int) {
	text := v1alpha1.Text(content) // no pattern would match UTF-16
	masked := resource.Mask(text)
	return []byte(strings.ReplaceAll(masked, resource.Hidden, redact.Removed)), strings.Count(masked, resource.Hidden)
}

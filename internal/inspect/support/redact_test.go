package support

import (
	"strings"
	"testing"
)

func TestMaskConfiguration(t *testing.T) {
	got, n := maskConfiguration([]byte(`name: prod
login:
  passwordCommand:
  - echo
  - hunter22
hosts:
- {name: m1, address: 10.0.0.11}
`))
	if text := string(got); n == 0 || strings.Contains(text, "hunter22") || !strings.Contains(text, "name: prod") ||
		!strings.Contains(text, "{name: m1, address: 10.0.0.11}") {
		t.Errorf("%d pieces were removed, leaving:\n%s", n, got)
	}
}

func TestChartValuesInUTF16AreMasked(t *testing.T) {
	content := []byte("\xff\xfe")
	for _, c := range []byte("name: prod\r\ncharts:\r\n- values:\r\n    a: 1\r\n#\r\n    salt: tiger\r\n") {
		content = append(content, c, 0)
	}
	if got, _ := maskConfiguration(content); strings.Contains(string(got), "tiger") ||
		!strings.Contains(string(got), "name: prod") {
		t.Errorf("the masked file is %q", got)
	}
}

package v1alpha1

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// refuseInlinePasswords refuses each chart value at or below a field that seems to be a password. It never
// quotes the value.
func (d *document) refuseInlinePasswords(field string, value any) {
	switch value := value.(type) {
	case []any:
		for i, item := range value {
			d.refuseInlinePasswords(fmt.Sprintf("%s[%d]", field, i), item)
		}
	case map[string]any:
		for key, item := range value {
			name := key
			if key == "value" { // an environment variable, such as {name: DB_PASSWORD, value: …}
				name, _ = value["name"].(string)
			}
			if isPassword(name, item) {
				want := "a file in valuesFiles that is outside version control"
				if strings.HasPrefix(field, "patches[") {
					want = "a reference to a Secret"
				}
				d.refuseRisk(InlinePasswords, join(field, key), want,
					"a password seems to be written inline, and control planes store the cluster file unencrypted")
			}
			d.refuseInlinePasswords(shorten(join(field, key)), item)
		}
	}
}

// isPassword reports whether a named value seems to be a credential. Charts also have many values that only refer to a
// Secret, such as existingSecret and passwordKey; these do not count.
func isPassword(name string, value any) bool {
	switch value := value.(type) {
	case nil, bool, []any, map[string]any:
		return false
	case string:
		// A template or a variable only refers to the password.
		if value == "" || strings.Contains(value, "{{") || strings.Contains(value, "${") ||
			strings.Contains(value, "$(") {
			return false
		}
		if address, err := url.Parse(value); err == nil {
			if password, _ := address.User.Password(); password != "" {
				return true
			}
		}
		if strings.Contains(value, "PRIVATE KEY-----") {
			return true
		}
	}

	// The value does not decide the question, so its name does.
	name = fold(name) // in lower case, without - and _
	if strings.HasPrefix(name, "existing") {
		return false
	}
	suffixes := []string{"password", "passwd", "passphrase", "token", "apikey", "clientsecret", "secretaccesskey"}
	return slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) })
}

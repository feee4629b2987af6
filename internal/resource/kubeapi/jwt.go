package kubeapi

import (
	"encoding/base64"
	"encoding/json"
	"strings"
)

// jwtPart decodes the header (0) or the claims (1) of a token, and says whether it could. It verifies nothing.
func jwtPart(token string, part int, into any) bool {
	parts := strings.SplitN(token, ".", 4)
	if len(parts) != 3 {
		return false
	}
	b, err := base64.RawURLEncoding.DecodeString(parts[part])
	return err == nil && json.Unmarshal(b, into) == nil
}

// ofOtherKey says whether a text is a JWT that does not name this key.
func ofOtherKey(token, keyID string) bool {
	var header struct{ Kid string }
	return jwtPart(token, 0, &header) && header.Kid != keyID
}

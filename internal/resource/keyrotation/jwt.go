package keyrotation

import (
	"encoding/base64"
	"encoding/json"
	"strings"
)

// jwtPart decodes the header (0) or the claims (1) of a token, and reports whether it succeeded. It does not verify the
// token.
func jwtPart(token string, part int, into any) bool {
	parts := strings.SplitN(token, ".", 4)
	if len(parts) != 3 {
		return false
	}
	b, err := base64.RawURLEncoding.DecodeString(parts[part])
	return err == nil && json.Unmarshal(b, into) == nil
}

// signedByOtherKey reports whether token is a JWT whose header names a key other than keyID.
func signedByOtherKey(token, keyID string) bool {
	var header struct{ Kid string }
	return jwtPart(token, 0, &header) && header.Kid != keyID
}

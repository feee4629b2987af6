package keyrotation

import (
	"encoding/base64"
	"encoding/json"
	"strings"
)

// The indexes of a JWT's dot-separated parts.
const (
	jwtHeader = 0
	jwtClaims = 1
)

// jwtPart decodes one part of a token (jwtHeader or jwtClaims), and reports whether it succeeded. It does not verify
// the token.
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
	return jwtPart(token, jwtHeader, &header) && header.Kid != keyID
}

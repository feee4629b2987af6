package operation

import "testing"

func TestCheckJoinToken(t *testing.T) {
	for token, valid := range map[string]bool{
		"abcdef.0123456789abcdef":       true,
		"abcdef.0123456789abcdef; true": false,
		"abcdef.0123$(true)bcdef":       false,
		"":                              false,
	} {
		if err := checkJoinToken("cp1", token); (err == nil) != valid {
			t.Errorf("%q: %v", token, err)
		}
	}
}

package decrypt

import "testing"

func FuzzIsSOPS(f *testing.F) {
	const value = "ENC[AES256_GCM,data:YQ==,iv:Yg==,tag:Yw==,type:str]"
	samples := map[string]bool{
		"a: 1\nsops:\n  mac: " + value:             true,
		"\ufeffa: 1\r\n---\r\nb:\r\n- " + value:    true,
		"{\n\t\"data\": \"" + value + "\"}":        true,
		"{\n\t\"data\": \"" + value[:24]:           true,
		"A=" + value + "\nsops_mac=" + value:       true,
		"[sops]\nmac = " + value:                   true,
		"sops: {enabled: true}":                    false,
		"data:\n  file: |\n    password: " + value: false,
		"a: 1 # " + value:                          false,
	}

	for text := range samples {
		f.Add(text)
	}

	f.Fuzz(func(t *testing.T, text string) {
		got := IsSOPS([]byte(text))
		if want, known := samples[text]; known && got != want {
			t.Errorf("IsSOPS(%q) = %t", text, got)
		}
	})
}

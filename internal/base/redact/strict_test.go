package redact

import (
	"strings"
	"testing"
)

func TestStrict(t *testing.T) {
	for _, c := range []struct {
		text, want string
		removed    int
	}{
		{
			"nothing here: 10.0.0.11:6443, sha256:0123456789abcdef0123456789abcdef, I1127 20:01:36.127268     321 " +
				"server.go:177]", "", 0},
		{"a\n-----BEGIN EC PRIVATE KEY-----\nMHcC\nAQEE\n-----END EC PRIVATE KEY-----\nb", "a\n[removed]\nb", 1},
		{"-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----", "", 0},
		{"joins with abcdef.0123456789abcdef now", "joins with [removed] now", 1},
		{"Authorization: Bearer eyJhbGciOiJSUzI1NiIsImtpZCI6IngifQ.eyJpc3MiOiJrdWJlcm5ldGVzIn0.c2lnbmF0dXJl",
			"Authorization: Bearer [removed]", 1},
		{"Authorization: Basic dXNlcjpwYXNzd29yZA==", "Authorization: Basic [removed]", 1},
		{"pulling from https://me:hunter22@registry.example.org/v2/",
			"pulling from https://me:[removed]@registry.example.org/v2/", 1},
		{`{"password":"hunter22","user":"me"}`, `{"password":"[removed]","user":"me"}`, 1},
		{"client-key-data: TUhjQ0FRRUU=\n", "client-key-data: [removed]\n", 1},
		{"--token=s3cr3t-value --v=2", "--token=[removed] --v=2", 1},
		{
			"--etcd-keyfile=/etc/kubernetes/pki/apiserver-etcd-client.key " +
				"--service-account-private-key=/etc/kubernetes/pki/sa.key", "", 0},
		{"secretKey: wJalrXUtnFEMI", "secretKey: [removed]", 1},
		{`{"secretKey": "wJalr/XUtn"}`, `{"secretKey": "[removed]"}`, 1},
		{"AWS_SECRET_ACCESS_KEY=wJalr/XUtn+FEMI aws s3 ls", "AWS_SECRET_ACCESS_KEY=[removed] aws s3 ls", 1},
		{"mc --secret-key wJalrXUtnFEMI", "mc --secret-key [removed]", 1},
		{"read AGE-SECRET-KEY-1QQPZRY9X8GF2TVDW0S3JN54KHCE6MUA7L twice", "read [removed] twice", 1},
		{`{passwordCommand: [sh, -c, "echo a]b"], username: me}`, "{passwordCommand: [removed], username: me}", 1},
		{"secretName: registry-tls, --authorization-mode=Node,RBAC --token-ttl=24h0m0s", "", 0},
		{"client-cert-auth: false, auth=true, key-data: null", "", 0},
	} {
		want := c.want
		if want == "" {
			want = c.text
		}
		got, n := new(Filter).Strict(c.text)
		if got != want || n != c.removed {
			t.Errorf("%q became %q with %d redactions; want %q and %d", c.text, got, n, want, c.removed)
		}
		if again, n := new(Filter).Strict(got); again != want || n != 0 {
			t.Errorf("redacted again, %q becomes %q", got, again)
		}
	}
}

func TestStrictRemovesGivenSecrets(t *testing.T) {
	var f Filter
	f.Add(`p@ss "w<rd`, "secret", "ab")
	for text, want := range map[string]string{
		`login with p@ss "w<rd failed`:           "login with [removed] failed",
		`{"message":"p@ss \"w\u003crd"}`:         `{"message":"[removed]"}`,
		`msg="p@ss \"w<rd"`:                      `msg="[removed]"`,
		"?p=p%40ss+%22w%3Crd p%40ss%20%22w%3Crd": "?p=[removed] [removed]",
		"data: cEBzcyAidzxyZA==":                 "data: [removed]==",
		"secret: another-one":                    "[removed]: [removed]",
		"a table":                                "a table",
	} {
		if got, _ := f.Strict(text); got != want {
			t.Errorf("%s becomes %s, want %s", text, got, want)
		}
	}
}

// Redaction removes an arbitrary secret completely, in every supported format.
func FuzzStrict(f *testing.F) {
	f.Add("hunter22xyz")
	f.Add("c29tZSBzZWNyZXQ=")
	f.Fuzz(func(t *testing.T, secret string) {
		if len(secret) < 8 || strings.ContainsFunc(secret, func(r rune) bool {
			return !strings.ContainsRune("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+=", r)
		}) || strings.HasPrefix("[removed]", secret) {
			return
		}

		for _, format := range []string{
			"password: §", "password=§", `{"password":"§","user":"me"}`, `"{\"password\":\"§\"}"`, "DB_PASSWORD: '§'",
			`{"name":"X_TOKEN","value":"§"}`, "- name: X_SECRET\n  value: §\n", "kubeadm join --token § x",
			"kubeadm join --certificate-key §", "Authorization: Bearer §", "https://me:§@example.org/",
			"client-key-data: §\n", "-----BEGIN PRIVATE KEY-----\n§",
			"-----BEGIN RSA PRIVATE KEY-----\n§\n-----END RSA PRIVATE KEY-----",
			`"password": "two words §"`,
		} {
			if got, n := new(Filter).Strict(strings.ReplaceAll(format, "§", secret)); n == 0 ||
				strings.Contains(got, secret) {
				t.Errorf("format %q: the secret survived in %q", format, got)
			}
		}
	})
}

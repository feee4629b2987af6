package prompt

import "testing"

func TestSudoCommandRunsOncePerHost(t *testing.T) {
	t.Chdir(t.TempDir())
	sudo := New(Console{}, nil).Sudo(`mkdir "$KUBEWRIGHT_HOST" && echo "for $KUBEWRIGHT_HOST"`)
	for _, host := range []string{"a", "b", "a", "a"} {
		password, err := sudo(t.Context(), host)
		if err != nil || string(password) != "for "+host {
			t.Fatalf("host %s: got the password %q and the error %v", host, password, err)
		}
		clear(password)
	}
}

package build

import "testing"

func TestSourcesOfAnotherRelease(t *testing.T) {
	const deb = "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] "
	got := sourcesList("http://a/ bookworm\nhttp://b-c/ bookworm-security\nhttp://a/ bookworm\n"+
		"http://a/ bookworm-backports\nhttp://d/ sid\n", "trixie")
	if want := deb + "http://a/ trixie main\n" + deb + "http://b-c/ trixie-security main\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

package v1alpha1

import (
	"io/fs"
	"path"
	"strings"
	"testing"
	"testing/fstest"
)

// shellWorkstation has a shell and some scripts.
type shellWorkstation struct{}

func (shellWorkstation) LookupEnv(name string) (string, bool) {
	return "/sbin:/bin", name == "PATH"
}

func (w shellWorkstation) Stat(name string) (fs.FileInfo, error) {
	f, err := w.Open(name)
	if err != nil {
		return nil, err
	}
	return f.Stat()
}

func (shellWorkstation) Open(name string) (fs.File, error) {
	program := func(text string) *fstest.MapFile { return &fstest.MapFile{Mode: 0o700, Data: []byte(text)} }
	files := fstest.MapFS{"bin/sh": program("\x7fELF\x02\x01\x01\x00"), "a.sh": program("#!/bin/sh\n"),
		"a b": program("#! /bin/sh -e\necho \r\n"), "plain": {}, "bin/bare": program("echo\n"), "empty": program(""),
		"crlf": program("#!/bin/sh\r\n"), "bom": program("\ufeff#!/bin/sh\n"), "zsh": program("#!/bin/zsh\n")}
	return files.Open(path.Join(".", name))
}

func TestWarningsThatDependOnOtherFiles(t *testing.T) {
	const workers = "- {name: 'w[1-4]', address: '198.18.0.[21-24]', roles: [worker]}\n"
	hook := func(command string) string { return "rollout: {afterReady: [" + command + "]}" }
	files := includable{"base": "hostPreparation: {packages: [open-iscsi]}\npools: [{name: unused}]"}
	for _, c := range [][2]string{
		{hook("./a b"), ""},
		{hook("sh, -ec, 'echo $KUBEWRIGHT_HOST'"), ""},
		{hook("sh, ./a.sh"), ""},
		{hook("sh --password hunter2"), "one entry for each word"},
		{hook("./b.sh"), `"./b.sh" does not exist`},
		{hook("a.sh"), "not in PATH"},
		{hook("./plain"), "not executable"},
		{hook("bare"), "does not start with #!"},
		{hook("./empty"), "does not start with #!"},
		{hook("./bom"), "does not start with #!"},
		{hook("./crlf"), "Windows line endings"},
		{hook("./zsh"), `needs "/bin/zsh"`},
		{hook("sh, ./crlf"), ""},
		{hook("./a.sh, ./b.sh"), "only the first script"},
		{"  pool: a\npools: [{name: a, rollout: {beforeDrain: [x]}}]", "pools[0].rollout.beforeDrain"},
		{"decryption: {command: [sops -d]}", "one entry for each word"},
		{"registries: [{host: a.example, credentials: {username: u, passwordCommand: [hunter2]}}]", "not in PATH"},
		{"include: base\nhostPreparation: {packages: [nfs-common]}", "f:9:29: hostPreparation: packages replaces"},
		{"include: base\nhostPreparation: {packages: [nfs-common, open-iscsi]}", ""},
		{workers + "rollout: {maxUnavailable: 25}", "more than the 4 workers"},
		{workers + "rollout: {maxUnavailable: 25%}", ""},
	} {
		packed, err := Pack("f", []byte(small+c[0]), files.read)
		if err != nil {
			t.Fatal(err)
		}
		_, warnings, err := Validate(shellWorkstation{}, "f", packed)
		got := InvalidError{warnings}.Error()
		if err != nil || len(warnings) != min(1, len(c[1])) || !strings.Contains(got, c[1]) ||
			strings.Contains(got, "hunter2") {
			t.Errorf("%s: got %v and warnings %q, want %q", c[0], err, got, c[1])
		}
	}
}

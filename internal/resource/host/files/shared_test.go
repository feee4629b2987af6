package files_test

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/settings"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

const (
	sharedPath   = "/etc/containerd/config.toml"
	nvidiaDropIn = "/etc/containerd/conf.d/99-nvidia.toml"
	handlerTable = `[plugins."io.containerd.cri.v1.runtime".containerd.runtimes.`
	baseSettings = `version = 4
imports = ["/etc/containerd/conf.d/*.toml"]
disabled_plugins = ["io.containerd.internal.v1.opt"]
root = "/one"
`
	ownHandler   = settings.HandlerMark + "crun\n" + handlerTable + "crun]\nruntime_type = 'a'\n"
	addedHandler = handlerTable + "nvidia]\nruntime_type = 'b'\n"
)

func sharedFile(text string, dropIns ...files.File) files.File {
	return files.NewFile(sharedPath, files.Header+"\n"+text).SharedAs(settings.Containerd, dropIns...)
}

// converge applies a file, and returns its first observation and its final content.
func converge(t *testing.T, env *resource.Env, f files.File) (resource.Observed, string) {
	t.Helper()
	before, err := f.Observe(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	if err := resource.Ensure(t.Context(), env, f); err != nil {
		t.Fatal(err)
	}
	resourcetest.Settled(t, f, env)
	content, err := resource.ReadFile(env, f.Path)
	if err != nil {
		t.Fatal(err)
	}
	return before, string(content)
}

func TestSharedFileKeepsAdditions(t *testing.T) {
	moved := strings.Replace(baseSettings, "/one", "/two", 1)
	imports := strings.Replace(baseSettings, `.toml"]`, `.toml", "/opt/kata.toml"]`, 1)
	uncommented := handlerTable + "crun]\nruntime_type = 'a'\n"
	for _, c := range []struct {
		name, onHost, wanted, result string
		restarts                     bool
	}{
		{"rewritten", imports + addedHandler + uncommented, baseSettings + ownHandler,
			imports + addedHandler + uncommented, false},
		{"edited", moved + addedHandler, baseSettings + ownHandler, baseSettings + ownHandler + addedHandler, true},
		{"handler dropped", imports + uncommented + "more = 1\n" + addedHandler, baseSettings,
			imports + addedHandler, true},
		{"invalid", "[", baseSettings, baseSettings, true},
		{"other version", "version = 2\nold = 1\n", baseSettings, baseSettings, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			env := hosttest.New("m", nil).Env(nil)
			converge(t, env, sharedFile(baseSettings+ownHandler))
			resourcetest.WriteFile(t, env, sharedPath, c.onHost)

			f := sharedFile(c.wanted)
			before, got := converge(t, env, f)
			if changes := f.Diff(before); resource.Triggers(changes) != c.restarts || (!c.restarts && changes != nil) {
				t.Errorf("the changes are %v; want a restart: %t", changes, c.restarts)
			}
			if !settings.Containerd.Equal([]byte(got), []byte(c.result)) {
				t.Errorf("the file is\n%s\nwant the settings of\n%s", got, c.result)
			}
		})
	}
}

func TestSharedFileWithoutRecord(t *testing.T) {
	for _, c := range []struct {
		name, onHost, result string
		restarts             bool
	}{
		{"earlier release", baseSettings + addedHandler, baseSettings + addedHandler, false},
		{"earlier handler", baseSettings + ownHandler + addedHandler, baseSettings + addedHandler, true},
		{"not taken over", "version = 4\n" + addedHandler, baseSettings, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			env := hosttest.New("m", nil).Env(nil)
			resourcetest.WriteFile(t, env, sharedPath, c.onHost)
			resourcetest.WriteFile(t, env, resource.Dir+"/settings-config.toml.json", "[[damaged")

			f := sharedFile(baseSettings)
			before, got := converge(t, env, f)
			if changes := f.Diff(before); len(changes) == 0 || resource.Triggers(changes) != c.restarts {
				t.Errorf("the changes are %v; want one, with a restart: %t", changes, c.restarts)
			}
			if !settings.Containerd.Equal([]byte(got), []byte(c.result)) || (!c.restarts && got != c.onHost) {
				t.Errorf("the file is\n%s\nwant\n%s", got, c.result)
			}
		})
	}
}

func TestSharedFileNamesOverridingDropIn(t *testing.T) {
	env := hosttest.New("m", nil).Env(nil)
	resourcetest.WriteFile(t, env, nvidiaDropIn, "version = 4\n"+ownHandler+addedHandler)
	changed := baseSettings + strings.Replace(ownHandler, "'a'", "'c'", 1)
	for _, c := range []struct {
		name  string
		file  files.File
		warns bool
	}{
		{"equal copy", sharedFile(baseSettings + ownHandler), false},
		{"changed", sharedFile(changed), true},
		{"declared", sharedFile(changed, files.File{Path: nvidiaDropIn}), false},
		{"dropped", sharedFile(baseSettings), true},
	} {
		o, _ := converge(t, env, c.file)
		isNamed := strings.Contains(o.Warning, nvidiaDropIn) && strings.Contains(o.Warning, "NVIDIA")
		if isNamed != c.warns || (!c.warns && o.Warning != "") {
			t.Errorf("%s: the warning is %q; want one: %t", c.name, o.Warning, c.warns)
		}
	}
}

func TestSharedFileKeepsSecretAdditionsPrivate(t *testing.T) {
	env := hosttest.New("m", nil).Env(nil)
	daemon := func(text string) files.File {
		return files.NewFile("/etc/docker/daemon.json", text).SharedAs(settings.Docker)
	}
	converge(t, env, daemon(`{"a": 1, "b": 2}`))
	f := daemon(`{"a": 3}`)
	edited := strings.NewReader(`{"a": 1, "b": 2, "proxy": "hunter2"}`)
	if err := env.Files.Write(f.Path, resource.Attributes{Mode: 0o600}, edited); err != nil {
		t.Fatal(err)
	}

	before, got := converge(t, env, f)
	info, err := env.Files.Stat(f.Path)
	if err != nil || info.Mode != 0o600 || strings.Contains(before.Text, "hunter2") ||
		!settings.Docker.Equal([]byte(got), []byte(`{"a": 3, "proxy": "hunter2"}`)) {
		t.Errorf("the file is %s with mode %o (%v), and the plan shows %q", got, info.Mode, err, before.Text)
	}
}

func TestAddedHandlersOmitOwnOnes(t *testing.T) {
	env := hosttest.New("m", nil).Env(nil)
	converge(t, env, sharedFile(baseSettings+ownHandler))
	resourcetest.WriteFile(t, env, sharedPath, baseSettings+handlerTable+"crun]\n"+handlerTable+"kata]\n")
	resourcetest.WriteFile(t, env, nvidiaDropIn,
		"version = 2\n[plugins.'io.containerd.grpc.v1.cri'.containerd.runtimes.nvidia]\n")
	const declared = "/etc/containerd/conf.d/mine.toml"
	resourcetest.WriteFile(t, env, declared, handlerTable+"mine]\n")

	got, err := settings.Containerd.AddedHandlers(env, sharedPath, []string{declared})
	if err != nil || strings.Join(got, " ") != "kata nvidia" {
		t.Errorf("AddedHandlers() = %q, %v; want kata and nvidia", got, err)
	}
}

func TestHandlersOfAnotherFormatVersionDoNotStay(t *testing.T) {
	env := hosttest.New("m", nil).Env(nil)
	converge(t, env, sharedFile(baseSettings))
	resourcetest.WriteFile(t, env, sharedPath, strings.Replace(baseSettings, "= 4", "= 3", 1)+addedHandler)
	if got, err := settings.Containerd.AddedHandlers(env, sharedPath, nil); err != nil || len(got) > 0 {
		t.Errorf("AddedHandlers() = %q, %v; want none, because the file is replaced", got, err)
	}
}

func TestLastDefaultHandlerCounts(t *testing.T) {
	const setting = "[plugins.'io.containerd.cri.v1.runtime'.containerd]\ndefault_runtime_name = "
	env := hosttest.New("m", nil).Env(nil)
	converge(t, env, sharedFile(baseSettings))
	for _, c := range []struct{ file, content, want string }{
		{sharedPath, baseSettings, ""},
		{sharedPath, baseSettings + setting + "'own'", "own"},
		{nvidiaDropIn, setting + "'nvidia'", "nvidia"},
	} {
		resourcetest.WriteFile(t, env, c.file, c.content)
		if got, err := settings.Containerd.AddedDefault(env, sharedPath); err != nil || got != c.want {
			t.Errorf("AddedDefault() = %q, %v; want %q", got, err, c.want)
		}
	}
}

package v1alpha1

import (
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

const wantCommand = `a list with one entry for each word, such as [program, --flag], or [sh, -c, "COMMAND"]`

// commandField matches the paths of the fields that hold a program and its arguments.
var commandField = lazyRegexp(`(rollout\.(beforeDrain|afterReady)|^decryption\.command|\.passwordCommand)$`)

// scriptFlag matches the flag before a shell's script, such as -c or -ec.
var scriptFlag = lazyRegexp(`^-[a-z]*c[a-z]*$`)

// warnAboutCommands warns about commands that cannot start, or that need a shell. They are not errors, because a plan
// is often made on another computer than the one that applies it. Arguments may be secrets, and are never quoted.
func (v *validation) warnAboutCommands(w Workstation) {
	for field, command := range v.commands {
		if len(command) == 0 || v.faulty[field] {
			continue
		}
		program, args := command[0], command[1:]
		if w != nil {
			v.warnAboutProgram(w, field, program)
		}
		if strings.Contains(strings.ReplaceAll(strings.Join(args, " "), "${", "$"), "$KUBEWRIGHT_") &&
			!slices.ContainsFunc(args, scriptFlag().MatchString) {
			v.warn(field, `[sh, -c, "COMMAND"]`, "variables are not expanded, because no shell runs the command")
		}
		if len(args) > 0 && path.Ext(program) != "" && !slices.ContainsFunc(args, func(arg string) bool {
			return path.Ext(arg) != path.Ext(program)
		}) {
			v.warn(field, `[sh, -c, "FIRST && SECOND"] to run several`,
				"only the first script is run, and the others are its arguments")
		}
	}
}

// warnAboutProgram searches for a program as exec.LookPath would in the directory of the cluster file.
func (v *validation) warnAboutProgram(w Workstation, field, program string) {
	isExecutable := func(name string) bool {
		info, err := w.Stat(name)
		return err == nil && !info.IsDir() && info.Mode()&0o111 != 0
	}
	isPath := strings.Contains(program, "/")
	searched, _ := w.LookupEnv("PATH")
	if isPath && isExecutable(program) || !isPath && slices.ContainsFunc(filepath.SplitList(searched),
		func(dir string) bool { return path.IsAbs(dir) && isExecutable(path.Join(dir, program)) }) {
		return
	}
	const fails = "the command cannot run: "
	subject := fails + "the program"
	if !strings.HasSuffix(field, ".passwordCommand") {
		subject += fmt.Sprintf(" %q", program)
	}
	switch _, err := w.Stat(program); {
	case isPath && err == nil:
		v.warn(field, "a file with execute permission (chmod +x)", subject+" is not executable")
	case strings.ContainsAny(program, " \t\n"):
		v.warn(field, wantCommand, fails+"its whole first entry, with the spaces, is taken as the program's name")
	case isPath:
		v.warn(field, "a path relative to the cluster file, also in an included file", subject+" does not exist")
	default:
		v.warn(field, "an installed program, or a path that starts with ./", subject+" is not in PATH")
	}
}

package v1alpha1

import (
	"fmt"
	"io"
	"io/fs"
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

// hookVariable matches a variable that Kubewright sets for commands.
var hookVariable = lazyRegexp(`\$\{?(KUBEWRIGHT_\w+)`)

// checkCommands refuses commands that need a shell, and warns about those that cannot start: a plan is often made on
// another computer than the one that applies it. Arguments may be secrets, and are never quoted.
func (v *validation) checkCommands(w Workstation) {
	for field, command := range v.commands {
		if len(command) == 0 || v.faulty[field] {
			continue
		}
		program := command[0]
		args := command[1:]
		if w != nil {
			v.warnAboutProgram(w, field, program)
		}

		runsShell := slices.ContainsFunc(args, scriptFlag().MatchString) // a flag such as -c or -ec
		if m := hookVariable().FindStringSubmatch(strings.Join(args, " ")); m != nil && !runsShell {
			p := v.problem(field, `[sh, -c, "COMMAND"]; if the $ is intended, add `+m[1]+" to literalVariables",
				"variables are not expanded, because no shell runs the command")
			p.variable = m[1]
			v.refusals = append(v.refusals, p)
		}

		// If all entries have the same extension, as in [a.sh, b.sh], the user probably meant a list of scripts.
		hasOtherExtension := func(arg string) bool { return path.Ext(arg) != path.Ext(program) }
		if len(args) > 0 && path.Ext(program) != "" && !slices.ContainsFunc(args, hasOtherExtension) {
			v.warn(field, `[sh, -c, "FIRST && SECOND"] to run several`,
				"only the first script is run, and the others are its arguments")
		}
	}
}

// warnAboutProgram warns if a program cannot be found or started.
func (v *validation) warnAboutProgram(w Workstation, field, program string) {
	const fails = "the command cannot run: "
	subject := fails + "the program"
	if !strings.HasSuffix(field, ".passwordCommand") { // that field may hold a misplaced password
		subject += fmt.Sprintf(" %q", program)
	}
	if file, found := findProgram(w, program); found {
		v.warnAboutScript(w, field, file, subject)
		return
	}

	isPath := strings.Contains(program, "/")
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

// findProgram searches for a program as exec.LookPath would in the directory of the cluster file.
func findProgram(w Workstation, program string) (file string, found bool) {
	isExecutable := func(name string) bool {
		info, err := w.Stat(name)
		return err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0
	}
	if strings.Contains(program, "/") {
		return program, isExecutable(program)
	}

	searchPath, _ := w.LookupEnv("PATH")
	for _, dir := range filepath.SplitList(searchPath) {
		if file := path.Join(dir, program); path.IsAbs(dir) && isExecutable(file) {
			return file, true
		}
	}
	return "", false
}

// warnAboutScript warns about a script that the kernel cannot start. A missing #! line is easy to overlook, because the
// script still works when the user runs it from a shell. subject starts each message.
func (v *validation) warnAboutScript(w Workstation, field, file, subject string) {
	start, readable := startOf(w, file)
	isBinary := strings.Contains(start, "\x00") // the header of every binary format has a zero byte
	if !readable || isBinary {
		return
	}
	line, _, _ := strings.Cut(start, "\n")
	line, hasShebang := strings.CutPrefix(line, "#!")
	switch words := strings.Fields(line); {
	case !hasShebang || len(words) == 0:
		v.warn(field, "a first line such as #!/bin/sh", subject+" does not start with #! and an interpreter")
	case strings.HasSuffix(line, "\r"):
		v.warn(field, "Unix line endings (dos2unix)", subject+" has Windows line endings")
	default:
		if _, err := w.Stat(words[0]); err != nil {
			v.warn(field, "the path of an installed interpreter after #!",
				fmt.Sprintf("%s needs %q, which does not exist", subject, words[0]))
		}
	}
}

// startOf returns as much of a file as Linux reads to decide how to run it.
func startOf(w Workstation, file string) (start string, readable bool) {
	files, canOpen := w.(fs.FS)
	if !canOpen {
		return "", false
	}
	f, err := files.Open(file)
	if err != nil {
		return "", false
	}
	defer func() { _ = f.Close() }() // it was only read
	content, err := io.ReadAll(io.LimitReader(f, 256))
	return string(content), err == nil
}

package container

import (
	"encoding/json"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// logTail is the number of bytes read from the end of a container's log to explain why it exited. It is large because
// Kubernetes binaries print their whole usage text when given an unknown flag.
const logTail = 16 << 10

// ExitLogLines returns the lines at the end of a container's log that explain why it exited. It returns nil if the log
// is unreadable, since logs are rotated and are deleted with their containers.
func ExitLogLines(env *resource.Env, path string) []string {
	all, _, err := readContainerLog(env, path, 0, logTail)
	if err != nil {
		return nil
	}
	return resource.RelevantLines(all)
}

// parseLogLine returns a log line's text, appended to the text in partial for the same stream. It also reports whether
// the text continues in the stream's next line.
func parseLogLine(line string, partial map[string]string) (text, stream string, continues bool) {
	var docker struct{ Log, Stream string } // Docker's json-file log driver
	if strings.HasPrefix(line, `{"log":`) && json.Unmarshal([]byte(line), &docker) == nil {
		text, ends := strings.CutSuffix(docker.Log, "\n")
		return partial[docker.Stream] + text, docker.Stream, !ends
	}
	fields := strings.SplitN(line, " ", 4) // the CRI format: TIME STREAM TAG TEXT
	if len(fields) != 4 || (fields[1] != "stdout" && fields[1] != "stderr") {
		return line, "", false
	}
	return partial[fields[1]] + fields[3], fields[1], strings.HasPrefix(fields[2], "P")
}

package container

import (
	"encoding/json"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// logTail is how many bytes at the end of a container's log are read to explain how it ended: programs of Kubernetes
// that do not know a flag write all that they know before they say so.
const logTail = 16 << 10

// containerSaid are the lines at the end of a container's log that say why it ended. One that cannot be read has none:
// logs are rotated, and go with their containers.
func containerSaid(env *resource.Env, path string) []string {
	all, _, err := readContainerLog(env, path, 0, logTail)
	if err != nil {
		return nil
	}
	return resource.Telling(all)
}

// parseLogLine is the text of a line, after what its stream had begun, and whether it goes on in the next of its
// stream.
func parseLogLine(line string, begun map[string]string) (text, stream string, goesOn bool) {
	var docker struct{ Log, Stream string } // its log driver json-file
	if strings.HasPrefix(line, `{"log":`) && json.Unmarshal([]byte(line), &docker) == nil {
		text, ends := strings.CutSuffix(docker.Log, "\n")
		return begun[docker.Stream] + text, docker.Stream, !ends
	}
	fields := strings.SplitN(line, " ", 4)
	if len(fields) != 4 || fields[1] != "stdout" && fields[1] != "stderr" {
		return line, "", false
	}
	return begun[fields[1]] + fields[3], fields[1], strings.HasPrefix(fields[2], "P")
}

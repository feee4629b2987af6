package report

import (
	"fmt"
	"io"
)

// EditResult describes a change to the cluster file, for JSON output.
type EditResult struct {
	File    string `json:"file"`
	Changed bool   `json:"changed"`
	// Diff is the change in unified diff format.
	Diff string `json:"diff,omitempty"`
	// Plan is the output of "kubewright plan", for commands that show the plan.
	Plan any `json:"plan,omitempty"`
}

// Edit prints the diff of the cluster file and, if showNextSteps is set, the commands to run next. It appends
// fileArgument, which selects the cluster file, to those commands.
func Edit(out io.Writer, e EditResult, showNextSteps bool, fileArgument string) error {
	text := e.Diff
	if !e.Changed {
		text = e.File + " is already up to date.\n"
	}
	if showNextSteps {
		text += fmt.Sprintf("No hosts were changed. Next, run: kubewright plan%s, then kubewright apply%s\n",
			fileArgument, fileArgument)
	}
	_, err := io.WriteString(out, text)
	return err
}

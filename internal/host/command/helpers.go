package command

import (
	"path"

	"github.com/kubewright/kubewright/internal/bundle/own/approver"
	"github.com/kubewright/kubewright/internal/bundle/own/flannel"
)

// helperProgram returns the main function of the program in bundle/own that has a file's name, or nil.
func helperProgram(file string) func() {
	programs := map[string]func(){
		"kubewright-approver": approver.Main, "kubewright-policy": enforcePolicies, "flannel": flannel.Main,
	}
	return programs[path.Base(file)]
}

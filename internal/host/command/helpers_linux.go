package command

import "github.com/kubewright/kubewright/internal/bundle/own/policy"

func enforcePolicies() { policy.Main() }

#!/bin/bash
# Creates a cluster whose only host is the runner.
. hack/ci/common.bash || exit

address=$(hostname -I | cut -d ' ' -f 1)
bin/kubewright init --name weekly --user "$(id -un)" --key ~/.ssh/id_ed25519 "runner=$address"
bin/kubewright apply --yes --accept-new-host-keys
bin/kubewright plan --detailed-exitcode
bin/kubewright status

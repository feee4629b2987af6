#!/bin/bash
# Runs the README's demo on the runner.
. hack/ci/common.bash || exit

# The runner's SDKs fill much of its disk.
sudo rm -rf /usr/local/lib/android /usr/share/dotnet
sudo env "PATH=$PATH" make demo

# The image must contain a shell and sleep.
image: ""
greeting: hello
# If hookWaitsFor names a ConfigMap, upgrades first run a hook whose Pod cannot start until that ConfigMap exists.
hookWaitsFor: ""

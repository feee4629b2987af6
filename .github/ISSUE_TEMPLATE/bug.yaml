name: Bug report
description: Report something that does not work as the manual says.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: Do not report a vulnerability here. SECURITY.md explains how to report it privately.
  - type: textarea
    id: result
    attributes:
      label: What happened?
      description: Paste the command and its whole output.
      render: text
    validations: {required: true}
  - type: textarea
    id: expectation
    attributes:
      label: What did you expect?
    validations: {required: true}
  - type: textarea
    id: version
    attributes:
      label: Version
      description: Paste the output of `kubewright version`.
      render: text
    validations: {required: true}
  - type: textarea
    id: hosts
    attributes:
      label: Hosts and cluster file
      description: >-
        Name the hosts' distribution, and whether they are physical, virtual or in a cloud. Add the part of the cluster
        file that matters, without passwords.
  - type: textarea
    id: support-bundle
    attributes:
      label: Support bundle
      description: >-
        Attach the file from `kubewright support-bundle`, if you can. It omits anything that looks like a secret, but
        contains names, addresses and logs, so review it first.

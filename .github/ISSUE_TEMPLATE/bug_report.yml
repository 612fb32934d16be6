name: Bug report
description: Something in Kontiki does not work as documented.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: Do not report a vulnerability here. Use **Report a vulnerability** on the Security tab, as SECURITY.md describes.
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
      description: Include the exact error message. For a pod or a volume, add the output of `kontiki why TYPE/NAME`.
    validations:
      required: true
  - type: textarea
    id: steps
    attributes:
      label: Steps to reproduce
      description: The commands and manifests, without credentials.
    validations:
      required: true
  - type: input
    id: version
    attributes:
      label: Version
      description: The output of `kontiki --version`.
    validations:
      required: true
  - type: textarea
    id: environment
    attributes:
      label: Environment
      description: Distribution, kernel and architecture; the number of nodes and their roles; how Kontiki was installed.
    validations:
      required: true
  - type: textarea
    id: bundle
    attributes:
      label: Support bundle
      description: >-
        Run `sudo kontiki doctor --bundle` on the affected node and attach the file. It also works while the daemon is down.
        The bundle leaves out secrets, but has host names, IP addresses, object and image names, and logs.
        Anyone can download an attachment, so look through it first.

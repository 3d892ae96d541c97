name: Bug
description: Keyraft fails, or behaves differently from its manual or from Keycloak.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: >-
        **Do not report a vulnerability here**, because issues are public. Follow the
        [security policy](../blob/main/SECURITY.md) instead. Remove passwords, secrets, tokens and personal data from
        everything that you paste.
  - type: input
    id: version
    attributes:
      label: Version
      description: The output of `keyraft --version`.
    validations:
      required: true
  - type: input
    id: setup
    attributes:
      label: Setup
      description: The database, the number of nodes, and how you run them.
      placeholder: PostgreSQL 17, three nodes, Helm chart
    validations:
      required: true
  - type: textarea
    id: steps
    attributes:
      label: Steps to reproduce
      description: A small realm file and the requests, against `keyraft start-dev`, are the quickest to follow.
    validations:
      required: true
  - type: textarea
    id: result
    attributes:
      label: Expected and actual result
      description: If Keycloak answers differently, add its version and its answer.
    validations:
      required: true
  - type: textarea
    id: log
    attributes:
      label: Log
      description: The log lines with the request id of the error, and the output of `keyraft doctor`.
      render: text

name: Feature
description: Something that Keyraft lacks, including a feature of Keycloak.
labels: [enhancement]
body:
  - type: markdown
    attributes:
      value: >-
        [Compatibility](../blob/main/docs/reference/compatibility.md) lists the known gaps. A missing protection that an
        attacker can use belongs in a private report, as the [security policy](../blob/main/SECURITY.md) describes.
  - type: textarea
    id: goal
    attributes:
      label: Goal
      description: What you want to do, and what stops you today.
    validations:
      required: true
  - type: textarea
    id: precedent
    attributes:
      label: Specification or precedent
      description: The RFC, the Keycloak feature or the application that needs it, if there is one.

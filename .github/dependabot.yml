# One pull request a month for each ecosystem, and one for each incompatible update of a crate.
# The cooldown gives others time to notice a compromised release. Security updates do not wait for it.
version: 2

updates:
  - package-ecosystem: cargo
    directories: [/, /fuzz, /crates/bench/peers/hiqlite]
    schedule: {interval: monthly}
    cooldown: {default-days: 7}
    commit-message: {prefix: deps}
    groups:
      crates:
        update-types: [minor, patch]
        # Each of its updates is reviewed on its own: docs/internals/decisions/0006-openraft-version.md.
        exclude-patterns: [openraft]
    ignore:
      # It must be the version that aws-lc-rs uses, or AWS-LC is compiled twice.
      - dependency-name: aws-lc-sys
      # The crates in crates/patches replace these, and must keep the versions that sqlx asks for.
      - dependency-name: stringprep
      - dependency-name: webpki-roots

  - package-ecosystem: github-actions
    directories: [/, /.github/actions/ci-image]
    schedule: {interval: monthly}
    cooldown: {default-days: 7}
    commit-message: {prefix: deps}
    groups:
      actions: {patterns: ["*"]}

  # An update keeps a tag's suffix. The images must stay on bookworm, because a binary from a later Debian needs a newer glibc.
  - package-ecosystem: docker
    directories: [/.ci, /docker, /tests/helm/postgres]
    schedule: {interval: monthly}
    cooldown: {default-days: 7}
    commit-message: {prefix: deps}
    groups:
      images: {patterns: ["*"]}

  - package-ecosystem: docker-compose
    directory: /docker
    schedule: {interval: monthly}
    cooldown: {default-days: 7}
    commit-message: {prefix: deps}
    groups:
      compose: {patterns: ["*"]}
    ignore:
      # A release sets this version.
      - dependency-name: keyraft
      # The oldest supported version.
      - dependency-name: cockroachdb/cockroach

  - package-ecosystem: npm
    directories:
      - /.ci/lint
      - /crates/bench/peers/node-oidc-provider
      - /examples/single-page-app
      - /tests/browser/node
      - /tests/clients/node
      - /tests/clients/setup/node
      - /tests/fixtures/keycloakify
    schedule: {interval: monthly}
    cooldown: {default-days: 7}
    commit-message: {prefix: deps}
    groups:
      npm: {patterns: ["*"]}
    ignore:
      # Later versions have methods whose endpoints Keyraft lacks, and a test calls every method.
      - dependency-name: "@keycloak/keycloak-admin-client"
      # Its major version is that of Node.js.
      - dependency-name: "@types/node"
        update-types: ["version-update:semver-major"]

  - package-ecosystem: pip
    directories:
      - /.ci/lint
      - /docs/examples/hooks
      - /tests/clients/python
      - /tests/clients/saml
      - /tests/clients/setup/python
      - /tests/webauthn
    schedule: {interval: monthly}
    cooldown: {default-days: 7}
    commit-message: {prefix: deps}
    groups:
      python: {patterns: ["*"]}
    ignore:
      # tests/clients/saml/requirements.txt says why no later version works.
      - dependency-name: elementpath

  - package-ecosystem: gomod
    directories: [/tests/clients/admin_tools/gocloak, /tests/clients/setup/go, /tests/cockroach]
    schedule: {interval: monthly}
    cooldown: {default-days: 7}
    commit-message: {prefix: deps}
    groups:
      go: {patterns: ["*"]}
    ignore:
      # The grammar of the oldest supported CockroachDB.
      - dependency-name: github.com/cockroachdb/cockroachdb-parser

  - package-ecosystem: maven
    directories: [/tests/clients/setup/spring, /tests/clients/uma]
    schedule: {interval: monthly}
    cooldown: {default-days: 7}
    commit-message: {prefix: deps}
    groups:
      java: {patterns: ["*"]}

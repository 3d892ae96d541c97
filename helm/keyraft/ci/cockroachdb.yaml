# The README's first example: three nodes beside a release named `cockroachdb` of CockroachDB's chart.
image: {repository: registry.example.com/keyraft}
hostname: {url: https://id.example.com}
database:
  host: cockroachdb-public
  tls: {existingSecret: keyraft-db-ca}
bootstrapAdmin:
  password: {existingSecret: keyraft}

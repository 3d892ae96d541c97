# Nodes speak https themselves, and no proxy is believed.
hostname: {url: https://id.example.com}
database: {host: cockroachdb-public}
https: {existingSecret: id-tls, caSecret: id-ca}
mtls: {clientAuth: request, caSecret: client-cas}
proxy: {headers: ""}
service: {type: NodePort, port: 8443}
bootstrapAdmin: {password: {existingSecret: keyraft-admin}}

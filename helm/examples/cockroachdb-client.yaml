# A SQL client for a release named `cockroachdb` of CockroachDB's chart, whose pods have no client certificate.
apiVersion: v1
kind: Pod
metadata:
  name: cockroachdb-client
spec:
  automountServiceAccountToken: false
  terminationGracePeriodSeconds: 0
  containers:
    - name: client
      image: cockroachdb/cockroach:v26.2.1
      command: [sleep, "3600"]
      env:
        - {name: COCKROACH_HOST, value: cockroachdb-public}
        - {name: COCKROACH_CERTS_DIR, value: /certs}
      volumeMounts:
        - {name: certs, mountPath: /certs, readOnly: true}
  volumes:
    - name: certs
      secret:
        secretName: cockroachdb-client-secret
        defaultMode: 0400
        items:
          - {key: ca.crt, path: ca.crt}
          - {key: tls.crt, path: client.root.crt}
          - {key: tls.key, path: client.root.key}

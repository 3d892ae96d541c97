# All values of the chart. `helm/check --write` generates the table in README.md from the comments that begin with `--`.
# Other server settings go into `settings`; docs/reference/configuration.md lists them.

# -- Number of nodes: 1, or 3 to 31. Three or four tolerate the loss of one, five or more of two. [Scaling](../../docs/operate/kubernetes.md#scale) within 3 to 31 restarts no pod.
replicas: 3

autoscaling:
  # -- Create a [HorizontalPodAutoscaler](../../docs/operate/kubernetes.md#autoscaling), and ignore `replicas`.
  enabled: false
  # -- Minimum number of nodes, at least 3.
  minReplicas: 3
  # -- Maximum number of nodes, at most 31.
  maxReplicas: 9
  # -- Target for the average CPU use of the Keyraft container, in percent of `resources.requests.cpu`.
  targetCPUUtilizationPercentage: 70
  # -- Metrics of the autoscaler. They replace the CPU target.
  metrics: []
  # -- Scaling behavior. Default: after five minutes of lower load, remove one pod every two minutes.
  behavior:
    scaleDown:
      stabilizationWindowSeconds: 300
      policies: [{type: Pods, value: 1, periodSeconds: 120}]

image:
  # -- Image repository. Build the image from `docker/Dockerfile` and push it there.
  repository: keyraft
  # -- Image tag. Empty: the chart's `appVersion`.
  tag: ""
  # -- Image digest (`sha256:…`). Overrides the tag.
  digest: ""
  # -- Image pull policy.
  pullPolicy: IfNotPresent
  # -- Names of image pull secrets.
  pullSecrets: []

hostname:
  # -- **Required.** Public base URL, such as `https://id.example.com`. Token issuers are built from it.
  url: ""
  # -- Base URL of the admin API, if it has its own host. The Ingress or HTTPRoute then omits `/admin` on the public host.
  admin: ""

masterKey:
  # -- **Required.** Secret with the master key, which protects the secrets in the database and from which node certificates are derived. Without it the encrypted data is lost.
  existingSecret: keyraft
  # -- Key in that secret. Its value is 32 bytes in base64 or hex; with several lines, the first encrypts and all decrypt.
  key: master-key

database:
  # -- `cockroachdb`, `postgres` or `sqlite`. SQLite is a file on the pod's volume and requires `replicas: 1`.
  kind: cockroachdb
  # -- Database host. Required except for `sqlite`.
  host: ""
  # -- Database port. 0: 26257 for CockroachDB, 5432 for PostgreSQL.
  port: 0
  # -- Database name. It must exist and be used only by Keyraft.
  name: keyraft
  # -- Database user.
  username: keyraft
  password:
    # -- Secret with the database password. Set it to empty when using a client certificate.
    existingSecret: keyraft
    # -- Key in that secret.
    key: db-password
  tls:
    # -- `verify-full`, `verify-ca` (no host name check), `require` (like `verify-ca` with a CA secret, otherwise no verification) or `disable`.
    mode: verify-full
    # -- Secret with the database's CA in `ca.crt`, which is then the only one trusted. Empty: public CAs.
    existingSecret: ""
    # -- Authenticate with the client certificate in `tls.crt` and `tls.key` of that secret.
    clientCertificate: false
  migration:
    # -- Run migrations in a Job before the pods start, instead of in the first pod.
    enabled: false
    # -- Database user for migrations. Empty: `database.username`. A separate user needs [`ALTER DEFAULT PRIVILEGES`](#a-separate-user-for-migrations).
    username: ""
    password:
      # -- Secret with the migration user's password.
      existingSecret: ""
      # -- Key in that secret.
      key: db-password

bootstrapAdmin:
  # -- Username of the first administrator, created when the database is empty.
  username: admin
  password:
    # -- Secret with the administrator's password, at least 12 characters. Empty: no administrator is created; run `keyraft bootstrap-admin user` in a pod.
    existingSecret: ""
    # -- Key in that secret.
    key: admin-password

proxy:
  # -- Headers that carry the client's IP address: `xforwarded`, `forwarded`, or empty if there is no proxy.
  headers: xforwarded
  # -- Networks whose proxy headers are trusted. Narrow it to your ingress controller: any host in these networks can spoof a client's IP address.
  trustedAddresses: [10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16, fd00::/8]

https:
  # -- Secret of type `kubernetes.io/tls` with which pods serve HTTPS on 8443. Empty: they serve HTTP on 8080, behind a proxy.
  existingSecret: ""
  # -- Secret whose `ca.crt` has the CA of that certificate, for `helm test` and `realmApply`. Empty: public CAs.
  caSecret: ""

mtls:
  # -- Whether pods that serve HTTPS ask for a client certificate: `none`, `request` or `required`.
  clientAuth: none
  # -- Proxy whose header has the client certificate, such as `nginx` or `traefik`. Narrow `proxy.trustedAddresses` to it.
  lookup: ""
  # -- Name of that header, such as `ssl-client-cert` for ingress-nginx. Empty: the usual one of the proxy.
  header: ""
  # -- Secret whose `ca.crt` has the CAs of client certificates.
  caSecret: ""

cluster:
  # -- Cluster name. It is recorded in the database and cannot be changed later.
  name: keyraft
  # -- Source of a node's [zone](../../docs/operate/kubernetes.md#zones): `auto` (the pod's zone label, or else its machine), `machine` or `none`.
  zoneFrom: auto
  certManager:
    # -- Get node certificates from cert-manager's CSI driver instead of deriving them from the master key.
    enabled: false
    # -- Issuer of the node certificates. Use a CA that is dedicated to this cluster.
    issuer:
      name: ""
      kind: Issuer
      group: cert-manager.io

# -- Additional server settings by section, such as `{log: {format: json}, threads: 2}`. They override the values above. `keyraft config reference` lists them.
settings: {}

# -- Realms to import at startup unless they exist: `[{configMap: NAME}, {secret: NAME}]`. Each key is a file of a Keycloak export. For more than 1 MiB, give one entry with any volume source that all pods can mount: `[{volume: {persistentVolumeClaim: {claimName: NAME}}}]`.
realmImport: []

realmApply:
  # -- Realms that a Job [applies at each install and upgrade](../../docs/operate/kubernetes.md#manage-realms), by name. Each is a realm's representation, or the text of a realm file.
  realms: {}
  # -- More realms for that Job: `[{configMap: NAME}, {secret: NAME}]`. Each key is a realm file, and must not occur in another source.
  from: []
  # -- Also [delete](../../docs/reference/apply.md#pruning) what the realms' lists omit. With a `users` list, that includes all other users.
  prune: false
  # -- Do not substitute `${NAME}` placeholders.
  literally: false
  # -- Variables for placeholders.
  env: []
  # -- ConfigMaps and secrets whose keys become variables for placeholders.
  envFrom: []
  login:
    # -- Realm that the Job signs in to.
    realm: master
    # -- Client whose service account the Job uses. Empty: it signs in as a user.
    clientId: ""
    # -- That user. Empty: `bootstrapAdmin.username`.
    username: ""
    password:
      # -- Secret with the client's secret or the user's password. Empty, without `clientId` and `username`: `bootstrapAdmin.password`.
      existingSecret: ""
      # -- Key in that secret.
      key: password
  # -- Seconds that the Job waits for a ready node.
  waitSeconds: 240
  # -- Annotations of the Job's pod, for example to switch off a service mesh's sidecar.
  podAnnotations: {}
  # -- Resources of the Job.
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 1Gi}

keycloakMigration:
  # -- Release revision in which a Job [runs `keyraft migrate run`](../../docs/operate/kubernetes.md#migrate-from-keycloak). No other revision runs it. 0: never.
  revision: 0
  # -- Make it the final run instead of a rehearsal. Stop Keycloak first.
  final: false
  # -- Also overwrite realms that had their final run, or that no migration made.
  replace: false
  # -- Also copy user and admin events.
  events: false
  # -- Also read the database of a Keycloak release that is newer than any that Keyraft knows.
  newerKeycloak: false
  # -- Realms to move. Empty: all in the export.
  realms: []
  # -- Any volume source with the files of `kc.sh export`, such as `{persistentVolumeClaim: {claimName: NAME}}`. Leave it empty with `keycloak.image`.
  export: {}
  keycloak:
    # -- The image that Keycloak runs, with the same tag or digest. The Job then makes the export itself.
    image: ""
    # -- Whether Keycloak starts with `--optimized`. Otherwise the export discards the build options of the image.
    optimized: false
    # -- Variables of the export, such as `KC_FEATURES`. They override those that the chart derives from `database`.
    env: []
    # -- Additional volumes of the Job, for example with Keycloak's providers.
    volumes: []
    # -- Mounts of the export, at the same paths as in Keycloak's pods.
    volumeMounts: []
    # -- Changes to `securityContext` for the export, such as `{runAsUser: 1000}` if only that user can read the image's files.
    securityContext: {}
    # -- Resources of the export. Empty: those of the Job.
    resources: {}
  database:
    # -- Keycloak's database as a `postgres://` or JDBC URL without credentials.
    url: ""
    # -- Database user. It only needs to read, unless the Job makes the export.
    username: keycloak
    password:
      # -- Secret with that user's password.
      existingSecret: ""
      # -- Key in that secret.
      key: password
    # -- Secret whose files the URL names, as in `?sslrootcert=/run/secrets/keycloak/ca.crt`.
    tlsSecret: ""
  adminApi:
    # -- Keycloak's base URL, for sessions that are not in a PostgreSQL database.
    url: ""
    # -- Administrator in Keycloak's `master` realm.
    username: admin
    # -- Client whose service account is used instead of that administrator.
    clientId: ""
    password:
      # -- Secret with the administrator's password or the client's secret.
      existingSecret: ""
      # -- Key in that secret.
      key: password
  # -- NetworkPolicy egress rules of the Job, besides DNS and Keyraft's database. Default: the ports 5432, 26257, 443, 8080 and 8443.
  egress: [{ports: [{port: 5432}, {port: 26257}, {port: 443}, {port: 8080}, {port: 8443}]}]
  # -- Init containers of the Job, for example to fill the volume `export`.
  initContainers: []
  # -- Resources of the Job. Empty: those of a node.
  resources: {}

# -- Themes by name, each with any volume source: `{acme: {configMap: {name: NAME, items: [{key: KEY, path: login/footer.html}]}}}`. Pods read them at startup.
themes: {}

keycloakThemes:
  # -- Your Keycloak image. An init container copies its parent themes and its `themes` folder, so that [Keycloak themes run unchanged](../../docs/guides/keycloak-themes.md#kubernetes). Empty: FreeMarker is not run.
  image: ""

# -- Volume source with JARs of themes and scripts, such as `{persistentVolumeClaim: {claimName: NAME}}`. An init container can fill `{emptyDir: {}}` by mounting the volume `provider-jars`. Pods read it at startup.
providers: {}

persistence:
  # -- Give each pod a persistent volume. Without one, a replaced pod joins as a new node, and replacing all pods at once voids codes, counters and access tokens.
  enabled: true
  # -- Size of each volume.
  size: 4Gi
  # -- Storage class. Empty: the cluster's default. Prefer disks with fast `fsync`.
  storageClass: ""
  # -- Annotations of the volume claims.
  annotations: {}

service:
  # -- `ClusterIP`, `NodePort` or `LoadBalancer`.
  type: ClusterIP
  # -- Service port. 0: 443 with `https`, otherwise 80.
  port: 0
  # -- Annotations of the service.
  annotations: {}

ingress:
  # -- Create an Ingress for the hosts in `hostname`.
  enabled: false
  # -- Ingress class. Empty: the cluster's default.
  className: ""
  # -- Annotations of the Ingress.
  annotations: {}
  # -- Secret with the TLS certificate of the hosts. Empty: the controller's default certificate.
  tlsSecret: ""

gateway:
  # -- Create an HTTPRoute (Gateway API) for the hosts in `hostname`.
  enabled: false
  # -- Gateways to attach to, such as `[{name: public, namespace: gateways}]`.
  parentRefs: []
  # -- Annotations of the HTTPRoute.
  annotations: {}

networkPolicy:
  # -- Create a NetworkPolicy that allows only the traffic that Keyraft needs.
  enabled: true
  # -- NetworkPolicy peers that may reach the service. Empty: all.
  clients: []
  # -- Peers that may reach the health and metrics port. Default: all pods in the Kubernetes cluster. Kubelet probes are always allowed.
  monitoring: [{namespaceSelector: {}}]
  # -- Peers where the database runs. Empty: any destination on the database port.
  database: []
  # -- TCP egress ports: HTTPS, SMTP (465, 587), LDAP (389, 636) and Kerberos (88).
  outboundPorts: [443, 465, 587, 389, 636, 88]
  # -- Additional egress rules.
  extraEgress: []

metrics:
  serviceMonitor:
    # -- Create a ServiceMonitor for the Prometheus operator.
    enabled: false
    # -- Scrape interval.
    interval: 30s
    # -- Labels by which Prometheus selects the ServiceMonitor.
    labels: {}
  rules:
    # -- Create a PrometheusRule with alerts.
    enabled: false
    # -- Labels by which Prometheus selects the PrometheusRule.
    labels: {}
  dashboard:
    # -- Create a ConfigMap with a Grafana dashboard.
    enabled: false
    # -- Labels by which Grafana's sidecar selects the ConfigMap.
    labels: {grafana_dashboard: "1"}

serviceAccount:
  # -- Create a service account. Its token is never mounted.
  create: true
  # -- Name of the service account. Empty: derived from the release name.
  name: ""
  # -- Annotations of the service account.
  annotations: {}

shutdown:
  # -- How long a terminating pod keeps serving, so that proxies can stop routing to it. At least `5s` with `autoscaling` or more than 5 replicas.
  delay: 10s
  # -- How long requests in progress may run after that delay.
  timeout: 20s
  # -- Seconds until the pod is killed. It must exceed the delay plus the timeout.
  gracePeriod: 60

# -- Resource requests and limits. There is no CPU limit, because throttling slows bursts of logins. Keep the memory limit well above `settings.cluster.max_state_mib` (default 1024), near which idle sessions are evicted to the database.
resources:
  requests: {cpu: 500m, memory: 512Mi}
  limits: {memory: 2Gi}

# -- Number of pods that a drain may evict at once. More than one can cost a cluster of three or four nodes its quorum.
maxUnavailable: 1

# -- Topology spread constraints; the chart adds the label selector. Kubernetes ignores all of them on nodes that lack one of the keys, so zones are spread by `affinity` instead.
topologySpreadConstraints:
  - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway}

# -- Pod security context. `fsGroup` makes the volume writable.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

# -- Container security context.
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

# -- Annotations of pods.
podAnnotations: {}
# -- Labels of pods.
podLabels: {}
# -- Node selector of pods.
nodeSelector: {}
# -- Tolerations of pods.
tolerations: []
# -- Affinity of pods. Empty: prefer different zones.
affinity: {}
# -- Priority class of pods.
priorityClassName: ""

# -- Additional environment variables of the Keyraft container, such as `KEYRAFT_TRUSTSTORE_FILE` or `KC_DB_MTLS_KEY_STORE_FILE` for a mounted PKCS #12 or JKS file.
extraEnv: []
# -- ConfigMaps and secrets whose keys become variables.
extraEnvFrom: []
# -- Additional volumes of pods.
extraVolumes: []
# -- Additional volume mounts of the Keyraft container. Mount the files of `passwordBlacklist` policies at `/var/lib/keyraft/password-blacklists`, and those of `java-keystore` key providers at `/opt/keycloak/data/REALM`.
extraVolumeMounts: []
# -- Init containers.
initContainers: []
# -- Sidecar containers.
sidecars: []
# -- Additional Kubernetes objects, as YAML or as strings. They are rendered as templates.
extraObjects: []

# -- Base name of all objects. Empty: derived from the release name.
fullnameOverride: ""
# -- Values of parent charts. This chart does not use them.
global: {}

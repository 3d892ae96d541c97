{{- $values := .Values -}}
{{- $move := $values.keycloakMigration | default dict -}}
{{- $revision := int $move.revision -}}
{{- /* `helm lint` has no revision. */ -}}
{{- $current := int (.Release.Revision | default 1) -}}
{{- if gt $revision $current -}}
{{- fail (printf "keycloakMigration.revision is %d, so a later upgrade would overwrite the realms. Set it to %d to run now, or to 0." $revision $current) -}}
{{- end -}}
{{- if $revision }}
{{- $name := include "keyraft.keycloakMigration" . -}}
{{- $settings := include "keyraft.settings" . | fromJson -}}
{{- $database := $move.database | default dict -}}
{{- $api := $move.adminApi | default dict -}}
{{- $keycloak := $move.keycloak | default dict -}}
{{- if not (include "keyraft.isClustered" .) -}}
{{- fail "keycloakMigration needs PostgreSQL or CockroachDB: a Job cannot reach the SQLite file of a pod" -}}
{{- end -}}
{{- if $values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  labels: {{- include "keyraft.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}}
  policyTypes: [Ingress, Egress]
  egress:
    - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]
    - ports: [{port: {{ int $settings.db.port }}}]
      {{- with $values.networkPolicy.database }}
      to: {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- with $move.egress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
{{- if eq $revision $current }}
{{- if not (or $database.url $api.url) -}}
{{- fail "keycloakMigration needs database.url or adminApi.url, where Keycloak's sessions are" -}}
{{- end -}}
{{- if eq (empty $move.export) (empty $keycloak.image) -}}
{{- fail "set either keycloakMigration.export, the volume with the files of kc.sh export, or keycloakMigration.keycloak.image, which writes them" -}}
{{- end -}}
{{- /* The Job neither listens nor joins the cluster, so it gets none of the certificates for that. */ -}}
{{- $settings = omit $settings "https" "mtls" "cluster" -}}
{{- $_ := set $settings.http "enabled" true -}}
{{- /* The secrets, by the variable that names their file. */ -}}
{{- $secrets := dict -}}
{{- if and $database.url ($database.password).existingSecret -}}
{{- $_ := set $secrets "KEYCLOAK_DB_PASSWORD" $database.password -}}
{{- end -}}
{{- if $api.url -}}
{{- $_ := required "keycloakMigration.adminApi.password.existingSecret" ($api.password).existingSecret -}}
{{- $_ := set $secrets (ternary "PASSWORD" "CLIENT_SECRET" (empty $api.clientId)) $api.password -}}
{{- end }}
---
# A hook of one revision: neither a later upgrade nor a rollback repeats it.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ $revision }}
  labels: {{- include "keyraft.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  backoffLimit: 0
  # Its log has the report.
  ttlSecondsAfterFinished: 604800
  template:
    metadata:
      labels:
        # Not the nodes' labels: no Service may select it.
        app.kubernetes.io/name: {{ $name }}
      annotations:
        keyraft.org/settings: |
          {{- include "keyraft.toml" $settings | nindent 10 }}
    spec:
      {{- /* With a node on every machine, their anti-affinity would leave no machine for the Job. */ -}}
      {{- $scheduling := include "keyraft.scheduling" . | fromYaml }}
      {{- with $scheduling.affinity }}{{ $_ := unset . "podAntiAffinity" }}{{ end }}
      {{- with $scheduling }}{{ toYaml . | nindent 6 }}{{ end }}
      restartPolicy: Never
      serviceAccountName: {{ include "keyraft.serviceAccount" . }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {{- toYaml $values.podSecurityContext | nindent 8 }}
      {{- $initContainers := $move.initContainers | default list }}
      {{- if $keycloak.image }}
      {{- $initContainers = append $initContainers (include "keyraft.keycloakExport" . | fromYaml) }}
      {{- end }}
      {{- with $initContainers }}
      initContainers: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: migrate
          image: {{ include "keyraft.image" . }}
          imagePullPolicy: {{ $values.image.pullPolicy }}
          args:
            - migrate
            - run
            - --export=/export
            {{- with $database.url }}
            - {{ print "--keycloak-db=" . | quote }}
            {{- with $database.username }}
            - {{ print "--keycloak-db-username=" . | quote }}
            {{- end }}
            {{- end }}
            {{- with $api.url }}
            - {{ print "--keycloak-url=" . | quote }}
            {{- if $api.clientId }}
            - {{ print "--client-id=" $api.clientId | quote }}
            {{- else if $api.username }}
            - {{ print "--username=" $api.username | quote }}
            {{- end }}
            {{- end }}
            {{- range $move.realms }}
            - {{ print "--realm=" . | quote }}
            {{- end }}
            {{- if $move.newerKeycloak }}
            - --newer-keycloak
            {{- end }}
            {{- range list "events" "final" "replace" }}
            {{- if index $move . }}
            - --{{ . }}
            {{- end }}
            {{- end }}
          env:
            - {name: KEYRAFT_CONFIG_FILE, value: /etc/keyraft/keyraft.toml}
            {{- range $variable, $_ := $secrets }}
            - {name: KEYRAFT_MIGRATE_{{ $variable }}_FILE, value: /run/secrets/keycloak/{{ $variable }}}
            {{- end }}
            {{- with $values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with $values.extraEnvFrom }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          resources: {{- toYaml ($move.resources | default $values.resources) | nindent 12 }}
          securityContext: {{- toYaml $values.securityContext | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/keyraft}
            - {name: tmp, mountPath: /tmp}
            - {name: settings, mountPath: /etc/keyraft, readOnly: true}
            - {name: export, mountPath: /export, readOnly: true}
            {{- include "keyraft.secretMounts" . | nindent 12 }}
            {{- if or $secrets $database.tlsSecret }}
            - {name: keycloak, mountPath: /run/secrets/keycloak, readOnly: true}
            {{- end }}
            {{- if $values.providers }}
            - {name: provider-jars, mountPath: /opt/keycloak/providers, readOnly: true}
            {{- end }}
            {{- with $values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - {name: data, emptyDir: {}}
        - {name: tmp, emptyDir: {}}
        {{- with $values.providers }}
        - name: provider-jars
          {{- toYaml . | nindent 10 }}
        {{- end }}
        - name: settings
          downwardAPI:
            items: [{path: keyraft.toml, fieldRef: {fieldPath: "metadata.annotations['keyraft.org/settings']"}}]
        - name: export
          {{- toYaml ($move.export | default (dict "emptyDir" dict)) | nindent 10 }}
        {{- if $keycloak.image }}
        - {name: keycloak-tmp, emptyDir: {}}
        {{- with $keycloak.volumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- end }}
        {{- include "keyraft.secretVolumes" . | nindent 8 }}
        {{- if or $secrets $database.tlsSecret }}
        - name: keycloak
          projected:
            defaultMode: 0440
            sources:
              {{- range $variable, $secret := $secrets }}
              - secret:
                  name: {{ $secret.existingSecret }}
                  items: [{key: {{ $secret.key | default "password" }}, path: {{ $variable }}}]
              {{- end }}
              {{- with $database.tlsSecret }}
              - secret: {name: {{ . }}}
              {{- end }}
        {{- end }}
        {{- with $values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
{{- end }}

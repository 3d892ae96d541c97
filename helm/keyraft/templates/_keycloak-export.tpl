{{/* A URL that Keyraft accepts, as one for pgJDBC. That verifies no certificate by default, and has no default CAs. */}}
{{- define "keyraft.keycloakJdbcUrl" -}}
{{- $parts := regexReplaceAll "^(jdbc:)?postgres(ql)?:" . "jdbc:postgresql:" | splitn "?" 2 -}}
{{- $parameters := without (splitList "&" ($parts._1 | default "")) "" "sslrootcert=system" -}}
{{- $isLocal := regexMatch "//(localhost|127\\.0\\.0\\.1|\\[::1\\])[:/]" $parts._0 -}}
{{- if not (or $isLocal (regexMatch "[?&]ssl(mode)?=" .)) -}}
{{- $parameters = append $parameters "sslmode=verify-full" -}}
{{- end -}}
{{- $query := join "&" $parameters -}}
{{- if and (regexMatch "sslmode=verify-|ssl=true" $query) (not (regexMatch "ssl(rootcert|factory)=" $query)) -}}
{{- $query = print $query "&sslfactory=org.postgresql.ssl.DefaultJavaSSLFactory" -}}
{{- end -}}
{{- $parts._0 }}{{ with $query }}?{{ . }}{{ end -}}
{{- end -}}

{{/* The init container that fills the migration's volume `export`. */}}
{{- define "keyraft.keycloakExport" -}}
{{- $move := .Values.keycloakMigration -}}
{{- $keycloak := $move.keycloak -}}
{{- $database := $move.database | default dict -}}
{{- /* Without the last two, an image of a later release would upgrade Keycloak's schema, and any image would fill an empty one. */ -}}
{{- $variables := dict
  "KC_CACHE" "local"
  "KC_SPI_CONNECTIONS_JPA_QUARKUS_MIGRATION_STRATEGY" "validate"
  "KC_SPI_CONNECTIONS_JPA_QUARKUS_INITIALIZE_EMPTY" "false"
  "KC_RUN_IN_CONTAINER" "true" -}}
{{- with $database.url -}}
{{- $_ := set $variables "KC_DB" "postgres" -}}
{{- $_ := set $variables "KC_DB_URL" (include "keyraft.keycloakJdbcUrl" .) -}}
{{- with $database.username }}{{ $_ := set $variables "KC_DB_USERNAME" . }}{{ end -}}
{{- end -}}
{{- $readsPassword := and $database.url ($database.password).existingSecret -}}
{{- range $keycloak.env -}}
{{- $_ := unset $variables .name -}}
{{- if has .name (list "KC_DB_PASSWORD" "KCRAW_DB_PASSWORD") }}{{ $readsPassword = false }}{{ end -}}
{{- end -}}
{{- if not (or $database.url $keycloak.env) -}}
{{- fail "keycloakMigration.keycloak needs database.url, or Keycloak's database options in keycloak.env" -}}
{{- end -}}
name: keycloak-export
image: {{ $keycloak.image | quote }}
command:
  - /bin/sh
  - -ec
  # Keycloak writes to its installation, so it runs from a copy. An optimized one compares the times of its providers.
  - |
    home=/opt/keycloak
    [ -d "$home/bin" ] || home=/opt/bitnami/keycloak
    if [ ! -f "$home/bin/kc.sh" ]; then
      echo "the image has no kc.sh in /opt/keycloak/bin or /opt/bitnami/keycloak/bin" >&2
      exit 1
    fi
    cp -RLp "$home" /tmp/keycloak
    chmod -R u+w /tmp/keycloak
    {{- if $readsPassword }}
    KC_DB_PASSWORD=$(cat /run/secrets/keycloak/KEYCLOAK_DB_PASSWORD)
    export KC_DB_PASSWORD
    {{- end }}
    exec /tmp/keycloak/bin/kc.sh "$@"
  - sh
args:
  - export
  - --dir=/export
  {{- if $keycloak.optimized }}
  - --optimized
  {{- end }}
  {{- if $database.url }}
  - --users=skip
  {{- end }}
env:
  {{- range $name, $value := $variables }}
  - {name: {{ $name }}, value: {{ $value | quote }}}
  {{- end }}
  {{- with $keycloak.env }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
resources: {{- toYaml ($keycloak.resources | default $move.resources | default .Values.resources) | nindent 2 }}
securityContext: {{- toYaml (mergeOverwrite (deepCopy .Values.securityContext) ($keycloak.securityContext | default dict)) | nindent 2 }}
volumeMounts:
  - {name: keycloak-tmp, mountPath: /tmp}
  - {name: export, mountPath: /export}
  {{- if or $readsPassword $database.tlsSecret }}
  - {name: keycloak, mountPath: /run/secrets/keycloak, readOnly: true}
  {{- end }}
  {{- with $keycloak.volumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end -}}

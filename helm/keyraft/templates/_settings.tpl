{{/*
The server's settings, as it reads them: what the values say, and over it `settings`. Other templates take ports and
paths from here, so that no two of them can differ.
*/}}
{{- define "keyraft.settings" -}}
{{- $values := .Values -}}
{{- $isClustered := include "keyraft.isClustered" . -}}
{{- $secrets := "/run/secrets/keyraft" -}}
{{- $settings := dict
  "data_dir" "/var/lib/keyraft"
  "master_key_file" (printf "%s/master-key" $secrets)
  "hostname" (dict "url" (required "hostname.url is the address that people sign in at, such as https://id.example.com" $values.hostname.url) "admin" $values.hostname.admin)
  "http" (dict "port" 8080 "enabled" (empty $values.https.existingSecret) "shutdown_delay" $values.shutdown.delay "shutdown_timeout" $values.shutdown.timeout)
  "https" (dict "port" 8443)
  "proxy" dict
  "management" (dict "port" 9000)
  "db" (dict "kind" $values.database.kind)
  "cluster" (dict "port" 7900)
  "log" (dict "format" "json")
  "bootstrap_admin" (dict "username" $values.bootstrapAdmin.username)
-}}
{{- if $values.https.existingSecret -}}
{{- $_ := merge $settings.https (dict "certificate_file" "/run/secrets/https/tls.crt" "certificate_key_file" "/run/secrets/https/tls.key") -}}
{{- end -}}
{{- $mtls := $values.mtls | default dict -}}
{{- if or $mtls.lookup (ne ($mtls.clientAuth | default "none") "none") $mtls.caSecret -}}
{{- $_ := set $settings "mtls" (dict "client_auth" $mtls.clientAuth "lookup" ($mtls.lookup | default "default") "header" $mtls.header) -}}
{{- if $mtls.caSecret -}}
{{- $_ := set $settings.mtls "trust_store_file" "/run/secrets/mtls/ca.crt" -}}
{{- end -}}
{{- if $mtls.lookup -}}
{{- $_ := set $settings.proxy "trusted_addresses" $values.proxy.trustedAddresses -}}
{{- end -}}
{{- end -}}
{{- if $values.proxy.headers -}}
{{- $_ := merge $settings.proxy (dict "headers" $values.proxy.headers "trusted_addresses" $values.proxy.trustedAddresses) -}}
{{- end -}}
{{- if $values.bootstrapAdmin.password.existingSecret -}}
{{- $_ := set $settings.bootstrap_admin "password_file" (printf "%s/admin-password" $secrets) -}}
{{- end -}}
{{- if $isClustered -}}
{{- $_ := merge $settings.db (include "keyraft.database" . | fromJson) -}}
{{- $_ := merge $settings.cluster (dict
  "name" $values.cluster.name
  "expect" (ternary 3 1 (ge (int (include "keyraft.minReplicas" .)) 3))
  "dns_names" (list (include "keyraft.nodes" .))
  "replicas_file" "/etc/keyraft-replicas/replicas") -}}
{{- if $values.cluster.certManager.enabled -}}
{{- $_ := merge $settings.cluster (dict "ca_file" "/run/secrets/node/ca.crt" "certificate_file" "/run/secrets/node/tls.crt" "key_file" "/run/secrets/node/tls.key") -}}
{{- end -}}
{{- end -}}
{{- mergeOverwrite $settings (deepCopy $values.settings) | toJson -}}
{{- end -}}

{{/* How to reach a database across the network. */}}
{{- define "keyraft.database" -}}
{{- $database := .Values.database -}}
{{- $tls := $database.tls -}}
{{- $properties := list (printf "sslmode=%s" $tls.mode) -}}
{{- if $tls.existingSecret -}}
{{- $properties = append $properties "sslrootcert=/run/secrets/database/ca.crt" -}}
{{- end -}}
{{- if $tls.clientCertificate -}}
{{- $properties = concat $properties (list "sslcert=/run/secrets/database/tls.crt" "sslkey=/run/secrets/database/tls.key") -}}
{{- end -}}
{{- $settings := dict
  "host" (required "database.host is where the database answers; or set database.kind=sqlite and replicas=1" $database.host)
  "port" ($database.port | default (ternary 26257 5432 (eq $database.kind "cockroachdb")) | int)
  "name" $database.name
  "username" $database.username
  "properties" (join "&" $properties)
-}}
{{- if $database.password.existingSecret -}}
{{- $_ := set $settings "password_file" "/run/secrets/keyraft/db-password" -}}
{{- end -}}
{{- toJson $settings -}}
{{- end -}}

{{/* Settings as TOML: a value's JSON is its TOML, and an empty one counts as not set. Tables come last. */}}
{{- define "keyraft.toml" -}}
{{- range $name, $value := . -}}
{{- if not (kindIs "map" $value) -}}
{{ $name }} = {{ toJson $value }}
{{ end -}}
{{- end -}}
{{- range $section, $entries := . }}
{{- if and (kindIs "map" $entries) $entries }}
[{{ $section }}]
{{ range $name, $value := $entries -}}
{{ $name }} = {{ toJson $value }}
{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}

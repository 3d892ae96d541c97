{{- define "keyraft.name" -}}
{{- $name := .Release.Name -}}
{{- if not (contains .Chart.Name $name) -}}{{- $name = printf "%s-%s" $name .Chart.Name -}}{{- end -}}
{{- .Values.fullnameOverride | default $name | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{/* The headless service. Pods find each other by it, and by nothing longer: the search list of their resolver knows the rest. */}}
{{- define "keyraft.nodes" -}}
{{ include "keyraft.name" . }}-nodes
{{- end -}}

{{/* The pod of `keyraft migrate run`. Its Job appends the revision, and may have 63 characters. */}}
{{- define "keyraft.keycloakMigration" -}}
{{ include "keyraft.name" . | trunc 43 | trimSuffix "-" }}-from-keycloak
{{- end -}}

{{/* What never changes in a release: selectors may hold nothing else. */}}
{{- define "keyraft.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{- define "keyraft.labels" -}}
{{ include "keyraft.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{- define "keyraft.image" -}}
{{- $image := .Values.image -}}
{{- if $image.digest -}}
{{ $image.repository }}@{{ $image.digest }}
{{- else -}}
{{ $image.repository }}:{{ $image.tag | default .Chart.AppVersion }}
{{- end -}}
{{- end -}}

{{- define "keyraft.serviceAccount" -}}
{{- if .Values.serviceAccount.create -}}
{{ .Values.serviceAccount.name | default (include "keyraft.name" .) }}
{{- else -}}
{{ .Values.serviceAccount.name | default "default" }}
{{- end -}}
{{- end -}}

{{- define "keyraft.isClustered" -}}
{{- if ne .Values.database.kind "sqlite" }}true{{ end -}}
{{- end -}}

{{/* The scheme that pods speak, which is also the name of their port. */}}
{{- define "keyraft.scheme" -}}
{{ ternary "https" "http" (not (empty .Values.https.existingSecret)) }}
{{- end -}}

{{- define "keyraft.servicePort" -}}
{{- .Values.service.port | default (ternary 443 80 (not (empty .Values.https.existingSecret))) | int -}}
{{- end -}}

{{/*
Hosts of `hostname` and the paths below each, as JSON: `[{"host": …, "paths": […]}]`. Where administrators have a host of
their own, the public one has only what people and applications need.
*/}}
{{- define "keyraft.hosts" -}}
{{- $settings := include "keyraft.settings" . | fromJson -}}
{{- $root := $settings.http.relative_path | default "" | trimSuffix "/" -}}
{{- $all := list (printf "%s/" $root) -}}
{{- $public := .Values.hostname.url | contains "://" | ternary .Values.hostname.url (printf "https://%s" .Values.hostname.url) | urlParse -}}
{{- $hosts := list -}}
{{- if .Values.hostname.admin -}}
{{- $admin := urlParse .Values.hostname.admin -}}
{{- $paths := list (printf "%s/realms" $root) (printf "%s/resources" $root) (printf "%s/.well-known" $root) -}}
{{- $hosts = list (dict "host" $public.hostname "paths" $paths) (dict "host" $admin.hostname "paths" $all) -}}
{{- else -}}
{{- $hosts = list (dict "host" $public.hostname "paths" $all) -}}
{{- end -}}
{{- toJson $hosts -}}
{{- end -}}

{{/* The arguments with which `keyraft apply` reaches the Service. Over HTTPS, it expects a certificate for the public name. */}}
{{- define "keyraft.serverArguments" -}}
{{- $settings := include "keyraft.settings" . | fromJson -}}
{{- $path := $settings.http.relative_path | default "" | trimSuffix "/" -}}
{{- $host := include "keyraft.name" . -}}
{{- if .Values.https.existingSecret -}}
{{- $host = (include "keyraft.hosts" . | fromJsonArray | first).host -}}
{{- end -}}
- --server={{ include "keyraft.scheme" . }}://{{ $host }}:{{ include "keyraft.servicePort" . }}{{ $path }}
{{- if .Values.https.existingSecret }}
- --connect-to={{ include "keyraft.name" . }}
{{- end -}}
{{- end -}}

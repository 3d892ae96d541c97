{{/*
The variables that tell a node its zone and its machine, as a YAML list. The server uses the machine if the zone is empty, which it is
where Kubernetes does not copy the zone label from the machine to the pod.

They have Keycloak's names for two reasons. Release 0.3.0 ignores unknown `KC_*` variables but does not start with an unknown
`KEYRAFT_*` one. And the user's `KEYRAFT_CLUSTER_ZONE` overrides them, even from `extraEnvFrom`.
*/}}
{{- define "keyraft.zoneVariables" -}}
{{- $source := .Values.cluster.zoneFrom | default "auto" -}}
{{- $ownSettings := (.Values.settings).cluster | default dict -}}

{{- /* A variable would override the user's `settings`, so it is left out if they have a value. */ -}}
{{- $fields := dict -}}
{{- if and (eq $source "auto") (not $ownSettings.zone) -}}
{{- $_ := set $fields "KC_SPI_CACHE_EMBEDDED__DEFAULT__SITE_NAME" "metadata.labels['topology.kubernetes.io/zone']" -}}
{{- end -}}
{{- if and (ne $source "none") (not $ownSettings.machine) -}}
{{- $_ := set $fields "KC_SPI_CACHE_EMBEDDED__DEFAULT__MACHINE_NAME" "spec.nodeName" -}}
{{- end -}}

{{- /* Server-side apply refuses a container that has the same variable twice. */ -}}
{{- range .Values.extraEnv -}}
{{- $_ := unset $fields .name -}}
{{- end -}}

{{- range $name, $field := $fields }}
- name: {{ $name }}
  valueFrom: {fieldRef: {fieldPath: {{ quote $field }}}}
{{- end -}}
{{- end -}}

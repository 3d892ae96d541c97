{{- if include "keyraft.appliesRealms" . }}
{{- $values := .Values -}}
{{- $name := include "keyraft.realmApply" . -}}
{{- $settings := include "keyraft.settings" . | fromJson -}}
{{- $scheme := include "keyraft.scheme" . -}}
{{- if and (eq $scheme "https") (eq (($settings.mtls).client_auth | default "") "required") -}}
{{- fail "realmApply cannot connect with mtls.clientAuth=required: its Job has no client certificate" -}}
{{- end -}}
# Not a hook: Argo CD ignores hooks when it compares, so only a change to this object starts a sync.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "keyraft.labels" . | nindent 4 }}
  annotations:
    keyraft.org/job: {{ include "keyraft.realmApplyJob" . }}
{{- with include "keyraft.realmFiles" . | fromJson }}
data: {{- toYaml . | nindent 2 }}
{{- end }}
{{- if $values.networkPolicy.enabled }}
---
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
    - ports: [{port: {{ int (index $settings $scheme).port }}}]
      to:
        - podSelector:
            matchLabels: {{- include "keyraft.selector" . | nindent 14 }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "keyraft.realmApplyJob" . }}
  labels:
    {{- include "keyraft.labels" . | nindent 4 }}
    app.kubernetes.io/component: apply
  annotations:
    helm.sh/hook: post-install,post-upgrade
    # After a migration from Keycloak, which would overwrite the changes.
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  # A second run finishes one that lost its connection. More would only delay the report of a broken realm.
  backoffLimit: 1
  # Its log lists the changes.
  ttlSecondsAfterFinished: 86400
  template: {{- include "keyraft.realmApplyPod" . | nindent 4 }}
{{- end }}

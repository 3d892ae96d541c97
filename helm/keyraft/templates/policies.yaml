{{- $settings := include "keyraft.settings" . | fromJson -}}
{{- $isClustered := include "keyraft.isClustered" . -}}
{{- $policy := .Values.networkPolicy -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "keyraft.name" . }}
  labels: {{- include "keyraft.labels" . | nindent 4 }}
spec:
  maxUnavailable: {{ .Values.maxUnavailable }}
  # A pod that is not ready serves nobody and must not hold up a drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "keyraft.selector" . | nindent 6 }}
{{- if .Values.serviceAccount.create }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "keyraft.serviceAccount" . }}
  labels: {{- include "keyraft.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
{{- end }}
{{- if $policy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "keyraft.name" . }}
  labels: {{- include "keyraft.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "keyraft.selector" . | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports:
        {{- if $settings.http.enabled }}
        - {port: http}
        {{- end }}
        {{- if .Values.https.existingSecret }}
        - {port: https}
        {{- end }}
      {{- with $policy.clients }}
      from: {{- toYaml . | nindent 8 }}
        {{- if include "keyraft.appliesRealms" $ }}
        - podSelector:
            matchLabels: {app.kubernetes.io/name: {{ include "keyraft.realmApply" $ }}}
        {{- end }}
      {{- end }}
    - ports: [{port: management}]
      {{- with $policy.monitoring }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- if $isClustered }}
    - ports: [{port: cluster}]
      from:
        - podSelector:
            matchLabels: {{- include "keyraft.selector" . | nindent 14 }}
    {{- end }}
  egress:
    - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]
    {{- if $isClustered }}
    - ports: [{port: {{ int $settings.cluster.port }}}]
      to:
        - podSelector:
            matchLabels: {{- include "keyraft.selector" . | nindent 14 }}
    - ports: [{port: {{ int $settings.db.port }}}]
      {{- with $policy.database }}
      to: {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- end }}
    {{- with $policy.outboundPorts }}
    - ports:
        {{- range . }}
        - {port: {{ int . }}}
        {{- end }}
    {{- end }}
    {{- with $policy.extraEgress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}

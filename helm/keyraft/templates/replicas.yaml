{{- if include "keyraft.isClustered" . -}}
# Read again by running nodes; no part of the pods' template, so that another number restarts nobody.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "keyraft.name" . }}-replicas
  labels: {{- include "keyraft.labels" . | nindent 4 }}
data:
  replicas: {{ include "keyraft.minReplicas" . | quote }}
{{- end }}

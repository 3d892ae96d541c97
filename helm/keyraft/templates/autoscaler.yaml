{{- if include "keyraft.isAutoscaled" . -}}
{{- $autoscaling := .Values.autoscaling -}}
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ include "keyraft.name" . }}
  labels: {{- include "keyraft.labels" . | nindent 4 }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: {{ include "keyraft.name" . }}}
  minReplicas: {{ int $autoscaling.minReplicas }}
  maxReplicas: {{ int $autoscaling.maxReplicas }}
  metrics:
    {{- if $autoscaling.metrics }}
    {{- toYaml $autoscaling.metrics | nindent 4 }}
    {{- else }}
    # Only the server's container counts. For the whole pod, one sidecar without a CPU request would stop the autoscaler.
    - type: ContainerResource
      containerResource:
        name: cpu
        container: keyraft
        target: {type: Utilization, averageUtilization: {{ int $autoscaling.targetCPUUtilizationPercentage }}}
    {{- end }}
  {{- with $autoscaling.behavior }}
  behavior: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}

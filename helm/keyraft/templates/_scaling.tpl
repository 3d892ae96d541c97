{{/* "true" if a HorizontalPodAutoscaler chooses the number of pods. `--reuse-values` of an earlier chart has no `autoscaling`. */}}
{{- define "keyraft.isAutoscaled" -}}
{{- if (.Values.autoscaling).enabled }}true{{ end -}}
{{- end -}}

{{/* The number of nodes that always run. The cluster waits for these when they are down, and removes any others. */}}
{{- define "keyraft.minReplicas" -}}
{{- if include "keyraft.isAutoscaled" . -}}
{{ int .Values.autoscaling.minReplicas }}
{{- else -}}
{{ int .Values.replicas }}
{{- end -}}
{{- end -}}

{{/*
The StatefulSet's `spec.replicas`.

Charts usually omit it under an autoscaler. Kubernetes would then reset a running StatefulSet to one pod, which loses the quorum.
So an upgrade repeats the live number: that changes nothing, and server-side apply sees no conflict with the autoscaler. The
autoscaler itself moves the number into a changed range. A first install and `helm template` see no live number, and use the minimum.
*/}}
{{- define "keyraft.replicas" -}}
{{- $replicas := include "keyraft.minReplicas" . -}}
{{- if include "keyraft.isAutoscaled" . -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "keyraft.name" .) -}}
{{- /* A rollback applies this number again, so it must be enough for a cluster. */ -}}
{{- $replicas = max .spec.replicas 3 -}}
{{- end -}}
{{- end -}}
{{ $replicas }}
{{- end -}}

{{/* Refuses values with which scaling would not work or would lose the quorum. The schema could not give the reasons. */}}
{{- define "keyraft.checkScaling" -}}
{{- $isAutoscaled := include "keyraft.isAutoscaled" . -}}
{{- $replicas := int (include "keyraft.minReplicas" .) -}}

{{- if eq $replicas 2 -}}
{{- fail "replicas cannot be 2: only one of two nodes votes, and its loss stops both. Use 1, or 3 or more" -}}
{{- end -}}

{{- if $isAutoscaled -}}
{{- include "keyraft.checkAutoscaling" . -}}
{{- end -}}

{{- $delay := (include "keyraft.settings" . | fromJson).http.shutdown_delay | toString -}}
{{- $isDelayShort := regexMatch "^0*([0-4]s?|[0-4]?[0-9]{1,3}ms|0m)$" $delay -}}
{{- if and $isDelayShort (or $isAutoscaled (gt $replicas 5)) -}}
{{- fail (printf "shutdown.delay is %s, but must be at least 5s with autoscaling or more than 5 replicas: scaling down can stop most voters at once, and they hand over their votes during that delay" $delay) -}}
{{- end -}}
{{- end -}}

{{- define "keyraft.checkAutoscaling" -}}
{{- $autoscaling := .Values.autoscaling -}}
{{- if not (include "keyraft.isClustered" .) -}}
{{- fail "autoscaling needs PostgreSQL or CockroachDB: an SQLite file belongs to one node" -}}
{{- end -}}

{{- if lt (int $autoscaling.maxReplicas) (int $autoscaling.minReplicas) -}}
{{- fail "autoscaling.maxReplicas must not be less than autoscaling.minReplicas" -}}
{{- end -}}

{{- /* Kubernetes uses the limit as the request of a container that has only a limit. */ -}}
{{- $hasCpuRequest := or ((.Values.resources).requests).cpu ((.Values.resources).limits).cpu -}}
{{- if not (or $autoscaling.metrics $hasCpuRequest) -}}
{{- fail "autoscaling needs resources.requests.cpu, because its CPU target is a percentage of that request. Set it, or set autoscaling.metrics" -}}
{{- end -}}
{{- end -}}

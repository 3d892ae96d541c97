{{- /* Signs the first administrator in through the service and reads a realm with their token; changes nothing. */ -}}
{{- $admin := .Values.bootstrapAdmin -}}
{{- if $admin.password.existingSecret -}}
{{- $name := printf "%s-sign-in" (include "keyraft.name" .) -}}
{{- $https := .Values.https -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "keyraft.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data:
  realm.json: '{"realm": "master", "enabled": true}'
---
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}
  labels:
    app.kubernetes.io/name: {{ $name }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  {{- with include "keyraft.scheduling" . }}{{ . | nindent 2 }}{{ end }}
  restartPolicy: Never
  automountServiceAccountToken: false
  securityContext: {{- toYaml .Values.podSecurityContext | nindent 4 }}
  containers:
    - name: sign-in
      image: {{ include "keyraft.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      args:
        - apply
        - --dry-run
        - --file=/test/realm.json
        {{- include "keyraft.serverArguments" . | nindent 8 }}
        - --username={{ $admin.username }}
        - --password:env=PASSWORD
      env:
        - name: PASSWORD
          valueFrom: {secretKeyRef: {name: {{ $admin.password.existingSecret }}, key: {{ $admin.password.key }}}}
        {{- if $https.caSecret }}
        - {name: SSL_CERT_FILE, value: /ca/ca.crt}
        {{- end }}
      securityContext: {{- toYaml .Values.securityContext | nindent 8 }}
      volumeMounts:
        - {name: test, mountPath: /test, readOnly: true}
        {{- if $https.caSecret }}
        - {name: ca, mountPath: /ca, readOnly: true}
        {{- end }}
  volumes:
    {{- with $https.caSecret }}
    - name: ca
      secret: {secretName: {{ . }}, items: [{key: ca.crt, path: ca.crt}]}
    {{- end }}
    - name: test
      configMap: {name: {{ $name }}}
{{- end }}

{{/* The pod of `keyraft apply`. Its Job appends a checksum, and may have 63 characters. */}}
{{- define "keyraft.realmApply" -}}
{{ include "keyraft.name" . | trunc 48 | trimSuffix "-" }}-apply
{{- end -}}

{{/* `--reuse-values` on a release of an older chart gives no defaults, so every part of `realmApply` may be missing. */}}
{{- define "keyraft.appliesRealms" -}}
{{- $apply := .Values.realmApply | default dict -}}
{{- $any := $apply.from -}}
{{- range $apply.realms -}}{{- if not (kindIs "invalid" .) -}}{{- $any = true -}}{{- end -}}{{- end -}}
{{- if $any }}true{{ end -}}
{{- end -}}

{{/* A Job's pod is immutable, so `kubectl apply`, which knows no hooks, needs a new name for each change. */}}
{{- define "keyraft.realmApplyJob" -}}
{{ include "keyraft.realmApply" . }}-{{ print (include "keyraft.realmApplyPod" .) (include "keyraft.realmFiles" .) | sha256sum | trunc 8 }}
{{- end -}}

{{/* The realms of the values as JSON: each file's text by its name. */}}
{{- define "keyraft.realmFiles" -}}
{{- $files := dict -}}
{{- range $realm, $content := .Values.realmApply.realms -}}
{{- if kindIs "string" $content -}}
{{- /* Realm files in JSON may have comments and bare placeholders, which are not YAML. */ -}}
{{- $_ := set $files (printf "values.%s.%s" $realm (regexMatch `^\s*[{\[/]` $content | ternary "json" "yaml")) $content -}}
{{- else if not (kindIs "invalid" $content) -}}
{{- $_ := set $files (printf "values.%s.json" $realm) (merge (deepCopy $content) (dict "realm" $realm) | toPrettyJson) -}}
{{- end -}}
{{- end -}}
{{- toJson $files -}}
{{- end -}}

{{- define "keyraft.realmApplyPod" -}}
{{- $values := .Values -}}
{{- $apply := $values.realmApply -}}
{{- $name := include "keyraft.realmApply" . -}}
{{- $login := $apply.login | default dict -}}
{{- $secret := $login.password | default dict -}}
{{- if not (or $login.clientId $login.username $secret.existingSecret) -}}
{{- $secret = $values.bootstrapAdmin.password -}}
{{- end -}}
metadata:
  labels:
    # Not the nodes' labels: no Service may select it.
    app.kubernetes.io/name: {{ $name }}
  {{- with $apply.podAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- /* With a node on every machine, their anti-affinity would leave no machine for the Job. */ -}}
  {{- $scheduling := include "keyraft.scheduling" . | fromYaml }}
  {{- with $scheduling.affinity }}{{ $_ := unset . "podAntiAffinity" }}{{ end }}
  {{- with $scheduling }}{{ toYaml . | nindent 2 }}{{ end }}
  restartPolicy: Never
  serviceAccountName: {{ include "keyraft.serviceAccount" . }}
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext: {{- toYaml $values.podSecurityContext | nindent 4 }}
  containers:
    - name: apply
      image: {{ include "keyraft.image" . }}
      imagePullPolicy: {{ $values.image.pullPolicy }}
      args:
        - apply
        - --file=/realms
        {{- include "keyraft.serverArguments" . | nindent 8 }}
        # Without `--wait`, Helm starts the Job before any node is ready.
        - --wait={{ $apply.waitSeconds | default 240 | int }}
        - {{ print "--login-realm=" ($login.realm | default "master") | quote }}
        {{- if $login.clientId }}
        - {{ print "--client-id=" $login.clientId | quote }}
        - --client-secret:env=KEYRAFT_APPLY_SECRET
        {{- else }}
        - {{ print "--username=" ($login.username | default $values.bootstrapAdmin.username) | quote }}
        - --password:env=KEYRAFT_APPLY_SECRET
        {{- end }}
        {{- if $apply.prune }}
        - --prune
        {{- end }}
        {{- if $apply.literally }}
        - --import-literally
        {{- end }}
      env:
        # The prefix keeps a realm file from reading the administrator's credentials through a placeholder.
        - name: KEYRAFT_APPLY_SECRET
          valueFrom:
            secretKeyRef:
              name: {{ required "realmApply needs realmApply.login.password.existingSecret, or bootstrapAdmin.password.existingSecret to sign in as that administrator" $secret.existingSecret | quote }}
              key: {{ $secret.key | default "password" | quote }}
        {{- if $values.https.caSecret }}
        - {name: SSL_CERT_FILE, value: /ca/ca.crt}
        {{- end }}
        {{- with $apply.env }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with $apply.envFrom }}
      envFrom: {{- toYaml . | nindent 8 }}
      {{- end }}
      resources: {{- toYaml ($apply.resources | default dict) | nindent 8 }}
      securityContext: {{- toYaml $values.securityContext | nindent 8 }}
      terminationMessagePolicy: FallbackToLogsOnError
      volumeMounts:
        - {name: tmp, mountPath: /tmp}
        - {name: realms, mountPath: /realms, readOnly: true}
        {{- if $values.https.caSecret }}
        - {name: ca, mountPath: /ca, readOnly: true}
        {{- end }}
  volumes:
    - {name: tmp, emptyDir: {}}
    - name: realms
      projected:
        sources:
          - configMap: {name: {{ $name }}}
          {{- range $apply.from }}
          {{- if .configMap }}
          - configMap: {name: {{ .configMap | quote }}}
          {{- else }}
          - secret: {name: {{ .secret | quote }}}
          {{- end }}
          {{- end }}
    {{- with $values.https.caSecret }}
    - name: ca
      secret: {secretName: {{ . }}, items: [{key: ca.crt, path: ca.crt}]}
    {{- end }}
{{- end -}}

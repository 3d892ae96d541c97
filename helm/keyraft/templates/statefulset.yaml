{{- $settings := include "keyraft.settings" . | fromJson -}}
{{- $isClustered := include "keyraft.isClustered" . -}}
{{- $values := .Values -}}
{{- include "keyraft.checkScaling" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "keyraft.name" . }}
  labels: {{- include "keyraft.labels" . | nindent 4 }}
spec:
  replicas: {{ include "keyraft.replicas" . }}
  serviceName: {{ include "keyraft.nodes" . }}
  # Nodes that start for the first time wait for each other.
  podManagementPolicy: Parallel
  # A node that has just caught up deserves a moment before the next one goes.
  minReadySeconds: 10
  revisionHistoryLimit: 5
  selector:
    matchLabels: {{- include "keyraft.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "keyraft.selector" . | nindent 8 }}
        {{- with $values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        # Here, and not in a ConfigMap, so that a pod that restarts in the middle of an upgrade, or after one that failed, has
        # the settings of its own revision. The number of replicas is not among them: it reaches running nodes in a file.
        keyraft.org/settings: |
          {{- include "keyraft.toml" $settings | nindent 10 }}
        {{- with $values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- with include "keyraft.scheduling" . }}{{ . | nindent 6 }}{{ end }}
      serviceAccountName: {{ include "keyraft.serviceAccount" . }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ int $values.shutdown.gracePeriod }}
      securityContext: {{- toYaml $values.podSecurityContext | nindent 8 }}
      {{- with $values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- $selector := dict "labelSelector" (dict "matchLabels" (include "keyraft.selector" $ | fromYaml)) }}
        {{- range . }}
        {{- list (merge (deepCopy .) $selector) | toYaml | nindent 8 }}
        {{- end }}
      {{- end }}
      {{- if not $values.affinity }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: {{- include "keyraft.selector" . | nindent 20 }}
      {{- end }}
      {{- $hasKeycloakThemes := ($values.keycloakThemes).image }}
      {{- if or $hasKeycloakThemes $values.initContainers }}
      initContainers:
        {{- if $hasKeycloakThemes }}
        - {{ include "keyraft.keycloakThemes" . | indent 10 | trim }}
        {{- end }}
        {{- with $values.initContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- end }}
      containers:
        - name: keyraft
          image: {{ include "keyraft.image" . }}
          imagePullPolicy: {{ $values.image.pullPolicy }}
          args:
            - start
            {{- if $values.realmImport }}
            - --import-realm
            {{- end }}
          env:
            - name: KEYRAFT_CONFIG_FILE
              value: /etc/keyraft/keyraft.toml
            {{- if $isClustered }}
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: KEYRAFT_CLUSTER_ADVERTISE
              value: $(POD_NAME).{{ include "keyraft.nodes" . }}:{{ int $settings.cluster.port }}
            {{- with include "keyraft.zoneVariables" . }}
            {{- trim . | nindent 12 }}
            {{- end }}
            {{- end }}
            {{- with $values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with $values.extraEnvFrom }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            {{- if $settings.http.enabled }}
            - {name: http, containerPort: {{ int $settings.http.port }}}
            {{- end }}
            {{- if $values.https.existingSecret }}
            - {name: https, containerPort: {{ int $settings.https.port }}}
            {{- end }}
            - {name: management, containerPort: {{ int $settings.management.port }}}
            {{- if $isClustered }}
            - {name: cluster, containerPort: {{ int $settings.cluster.port }}}
            {{- end }}
          # The management port answers from the first moment on, also while a node migrates or waits for others. So there
          # is no startup probe: it would kill who waits for a majority.
          livenessProbe:
            httpGet: {path: /health/live, port: management}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health/ready, port: management}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          resources: {{- toYaml $values.resources | nindent 12 }}
          securityContext: {{- toYaml $values.securityContext | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/keyraft}
            - {name: tmp, mountPath: /tmp}
            - {name: settings, mountPath: /etc/keyraft, readOnly: true}
            {{- if $isClustered }}
            - {name: replicas, mountPath: /etc/keyraft-replicas, readOnly: true}
            {{- end }}
            {{- include "keyraft.secretMounts" . | nindent 12 }}
            {{- if $values.https.existingSecret }}
            - {name: https, mountPath: /run/secrets/https, readOnly: true}
            {{- end }}
            {{- if ($values.mtls).caSecret }}
            - {name: mtls, mountPath: /run/secrets/mtls, readOnly: true}
            {{- end }}
            {{- if and $isClustered $values.cluster.certManager.enabled }}
            - {name: node-certificate, mountPath: /run/secrets/node, readOnly: true}
            {{- end }}
            {{- if $values.realmImport }}
            - {name: realms, mountPath: /var/lib/keyraft/import, readOnly: true}
            {{- end }}
            {{- if $hasKeycloakThemes }}
            - {name: keycloak-themes, mountPath: /opt/keycloak/themes, readOnly: true}
            {{- end }}
            {{- range $index, $name := keys $values.themes | sortAlpha }}
            - {name: theme-{{ $index }}, mountPath: /opt/keycloak/themes/{{ $name }}, readOnly: true}
            {{- end }}
            {{- if $values.providers }}
            - {name: provider-jars, mountPath: /opt/keycloak/providers, readOnly: true}
            {{- end }}
            {{- with $values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
        {{- with $values.sidecars }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
        - name: tmp
          emptyDir: {}
        - name: settings
          downwardAPI:
            items: [{path: keyraft.toml, fieldRef: {fieldPath: "metadata.annotations['keyraft.org/settings']"}}]
        {{- if $isClustered }}
        - name: replicas
          configMap: {name: {{ include "keyraft.name" . }}-replicas}
        {{- end }}
        {{- include "keyraft.secretVolumes" . | nindent 8 }}
        {{- with ($values.mtls).caSecret }}
        - name: mtls
          secret: {secretName: {{ . }}, defaultMode: 0440, items: [{key: ca.crt, path: ca.crt}]}
        {{- end }}
        {{- with $values.https.existingSecret }}
        - name: https
          secret: {secretName: {{ . }}, defaultMode: 0440}
        {{- end }}
        {{- if and $isClustered $values.cluster.certManager.enabled }}
        - name: node-certificate
          {{- include "keyraft.nodeCertificate" . | nindent 10 }}
        {{- end }}
        {{- with $values.realmImport }}
        - name: realms
          {{- if (first .).volume }}
          {{- toYaml (first .).volume | nindent 10 }}
          {{- else }}
          projected:
            sources:
              {{- range . }}
              {{- if .configMap }}
              - configMap: {name: {{ .configMap }}}
              {{- else }}
              - secret: {name: {{ .secret }}}
              {{- end }}
              {{- end }}
          {{- end }}
        {{- end }}
        {{- if $hasKeycloakThemes }}
        - name: keycloak-themes
          emptyDir: {}
        {{- end }}
        {{- range $index, $name := keys $values.themes | sortAlpha }}
        - name: theme-{{ $index }}
          {{- index $values.themes $name | toYaml | nindent 10 }}
        {{- end }}
        {{- with $values.providers }}
        - name: provider-jars
          {{- toYaml . | nindent 10 }}
        {{- end }}
        {{- if not $values.persistence.enabled }}
        - name: data
          emptyDir: {}
        {{- end }}
        {{- with $values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  {{- if $values.persistence.enabled }}
  # Claims outlive the release: a node that comes back to its disk has its sessions.
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  volumeClaimTemplates:
    - metadata:
        name: data
        {{- with $values.persistence.annotations }}
        annotations: {{- toYaml . | nindent 10 }}
        {{- end }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ $values.persistence.size }}}}
  {{- end }}

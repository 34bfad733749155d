{{- if .Values.components.autorecovery }}
{{- $tier := .Values.autorecovery }}
{{- $call := dict "root" . "tier" $tier "image" "autorecovery" "certificate" "autorecovery" }}
{{- $name := include "geminga.tierName" $call }}
{{- $own := dict "metadataServiceUri" (include "geminga.ledgersUri" .) "httpServerEnabled" true "httpServerPort" $tier.ports.http "lostBookieRecoveryDelay" 120 }}
{{- $own = merge $own (include "geminga.bookkeeperTls" (list . "autorecovery") | fromYaml) (include "geminga.metadataClientTls" (list . "autorecovery") | fromYaml) }}
{{- $_ := set $call "own" (merge $own (include "geminga.metricsSettings" $call | fromYaml)) }}
{{ include "geminga.companions" $call }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "geminga.metadata" $call | nindent 2 }}
data:
  bookkeeper.conf: |
    {{- include "geminga.settings" (dict "own" $own "tier" $tier) | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "geminga.metadata" $call | nindent 2 }}
  {{- with ($tier.service).annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  clusterIP: None
  selector:
    {{- include "geminga.selector" $call | nindent 4 }}
  ports:
    - {name: http, port: {{ $tier.ports.http }}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "geminga.metadata" $call | nindent 2 }}
  {{- with $tier.appAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  serviceName: {{ $name }}
  replicas: {{ $tier.replicaCount }}
  podManagementPolicy: Parallel
  updateStrategy:
    {{- toYaml $tier.updateStrategy | nindent 4 }}
  selector:
    matchLabels:
      {{- include "geminga.selector" $call | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "geminga.podLabels" $call | nindent 8 }}
      annotations:
        {{- include "geminga.podAnnotations" $call | nindent 8 }}
    spec:
      {{- include "geminga.pod" $call | nindent 6 }}
      containers:
        - name: {{ $name }}
          {{- include "geminga.container" $call | nindent 10 }}
          command: [sh, -c]
          args:
            - |
              {{- with $tier.additionalCommand }}
              {{- . | nindent 14 }}
              {{- end }}
              exec geminga autorecovery --config /config/bookkeeper.conf
          env:
            {{- include "geminga.env" $call | nindent 12 }}
          ports:
            - {name: http, containerPort: {{ $tier.ports.http }}}
            {{- if .Values.secure }}
            - {name: metrics, containerPort: {{ include "geminga.metricsPort" . }}}
            {{- end }}
          {{- include "geminga.probes" (dict "tier" $tier "probes" (dict
                "liveness" (dict "httpGet" (dict "path" "/heartbeat" "port" "http"))
                "startup" (dict "httpGet" (dict "path" "/heartbeat" "port" "http"))
                "readiness" (dict "httpGet" (dict "path" "/heartbeat" "port" "http")))) | nindent 10 }}
          volumeMounts:
            {{- include "geminga.mounts" $call | nindent 12 }}
      volumes:
        {{- include "geminga.volumes" $call | nindent 8 }}
{{- end }}

{{- define "geminga.brokerPorts" -}}
{{- if not .Values.secure -}}
- {name: http, port: {{ .Values.broker.ports.http }}}
{{- end }}
{{- if include "geminga.offersPlain" (list . "broker") }}
- {name: pulsar, port: {{ .Values.broker.ports.pulsar }}}
{{- end }}
{{- if include "geminga.offersTls" (list . "broker") }}
- {name: https, port: {{ .Values.broker.ports.https }}}
- {name: pulsarssl, port: {{ .Values.broker.ports.pulsarssl }}}
{{- end }}
{{- if (.Values.broker.mqtt).enabled }}
{{- include "geminga.mqttPorts" (list . "broker" .Values.broker.mqtt.ports) }}
{{- end }}
{{- if (.Values.broker.amqp).enabled }}
{{- include "geminga.amqpPorts" . }}
{{- range $key, $port := include "geminga.amqpManagementPorts" . | fromYaml }}
- {name: {{ $port.name }}, port: {{ $port.number }}}
{{- end }}
{{- end }}
{{- if (.Values.broker.rocketmq).enabled }}
{{- include "geminga.rocketmqPorts" . }}
{{- end }}
{{- if (.Values.broker.schemaRegistry).enabled }}
- {name: schema-registry, port: {{ .Values.broker.schemaRegistry.port | default 8081 }}}
{{- end }}
{{- if (.Values.broker.kafka).enabled }}
- {name: kafka, port: {{ .Values.broker.kafka.port }}}
{{- end }}
{{- end }}
{{- if .Values.components.broker }}
{{- $tier := .Values.broker }}
{{- $call := dict "root" . "tier" $tier "image" "broker" "role" "broker" "certificate" "broker" "isServer" true "hasAccount" (include "geminga.asksKubernetes" .) }}
{{- $name := include "geminga.tierName" $call }}
{{- $copies := min 2 (int .Values.bookkeeper.replicaCount) }}
{{- $own := dict "clusterName" (include "geminga.clusterName" .) "metadataStoreUrl" (include "geminga.metadataStoreUrl" .) "brokerServicePort" $tier.ports.pulsar "webServicePort" $tier.ports.http "managedLedgerDefaultEnsembleSize" $copies "managedLedgerDefaultWriteQuorum" $copies "managedLedgerDefaultAckQuorum" $copies "metadataStoreSessionTimeoutMillis" 10000 }}
{{- range $key, $value := .Values.pulsar_metadata }}
{{- if hasPrefix "metadataStore" $key }}{{ $_ := set $own $key $value }}{{ end }}
{{- end }}
{{- range list "brokerTls" "authenticationSettings" "authorizationSettings" "offloadSettings" "backupSettings" "standbySettings" "workerAddress" "packageSettings" "kafkaSettings" "mqttSettings" "amqpSettings" "rocketmqSettings" }}
{{- $_ := mergeOverwrite $own (include (printf "geminga.%s" .) $ | fromYaml) }}
{{- end }}
{{- if not (include "geminga.offersPlain" (list . "broker")) }}{{ $_ := set $own "brokerServicePort" "" }}{{ end }}
{{- if include "geminga.hasMetricsToken" . }}{{ $_ := set $own "metricsRoles" "metrics" }}{{ end }}
{{- $probed := dict "port" "http" }}
{{- /* A standby answers /status.html with 503, but its partner must reach it through the Service. */}}
{{- $readyPath := ternary "/ready" "/status.html" (eq (include "geminga.hasStandbyKey" .) "yes") }}
{{- if .Values.secure }}
{{- $probed = dict "port" "https" "scheme" "HTTPS" }}
{{- $_ := mergeOverwrite $own (dict "authenticateMetricsEndpoint" true "tlsHostnameVerificationEnabled" true "geminga.firstUsersFile" "/administrator/first-users.json") }}
{{- $_ := set $own "webServicePort" "" }}
{{- end }}
{{- /* Proxies only forward WebSockets. */}}
{{- range list "webSocketServiceEnabled" "PULSAR_PREFIX_webSocketServiceEnabled" }}
{{- if and $.Values.components.proxy (eq (get ($.Values.proxy.configData | default dict) . | toString) "true") }}{{ $_ := set $own "webSocketServiceEnabled" true }}{{ end }}
{{- end }}
{{- with include "geminga.configurationStoreUrl" . }}{{ $_ := set $own "configurationMetadataStoreUrl" . }}{{ end }}
{{- if ($tier.schemaRegistry).enabled }}
{{- $key := ternary "geminga.schemaRegistryPortTls" "geminga.schemaRegistryPort" (eq (include "geminga.offersTls" (list . "broker")) "yes") }}
{{- $_ := set $own $key (int ($tier.schemaRegistry.port | default 8081)) }}
{{- end }}
{{- if ($tier.nng).enabled }}
{{- $scheme := ternary "tls+tcp" "tcp" (eq (include "geminga.offersTls" (list . "broker")) "yes") }}
{{- range $key, $value := dict "geminga.nngUrl" "port" "geminga.nngPushUrl" "pushPort" "geminga.nngSubUrl" "subPort" }}
{{- with get $tier.nng $value }}{{ $_ := set $own $key (printf "%s://0.0.0.0:%d" $scheme (int .)) }}{{ end }}
{{- end }}
{{- end }}
{{- $googleSecret := dig "gcsServiceAccountSecret" "" ($tier.storageOffload | default dict) }}
{{- $_ := set $call "replicas" (include "geminga.statelessReplicas" $call) }}
{{- $_ := set $call "own" $own }}
{{ include "geminga.companions" $call }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "geminga.metadata" $call | nindent 2 }}
data:
  broker.conf: |
    {{- include "geminga.settings" (dict "own" $own "tier" $tier) | nindent 4 }}
---
# The brokers that serve clients
{{- $ports := list }}
{{- /* With TLS, the port http is for probes and metrics, and must not take tokens from outside. */}}
{{- $hidesHttp := and (include "geminga.leadsInside" $tier.service) (not (include "geminga.offersPlain" (list . "broker"))) }}
{{- range include "geminga.brokerPorts" . | fromYamlArray }}
{{- if not (and $hidesHttp (eq .name "http")) }}{{ $ports = append $ports . }}{{ end }}
{{- end }}
{{ include "geminga.service" (dict "root" . "tier" $tier "service" $tier.service "ports" $ports) }}
---
# Names of all brokers, to which clients are sent
apiVersion: v1
kind: Service
metadata:
  {{- include "geminga.metadata" (merge (dict "name" (printf "%s-headless" $name)) $call) | nindent 2 }}
  {{- with dig "headlessService" "annotations" nil $tier }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "geminga.selector" $call | nindent 4 }}
  ports:
    {{- include "geminga.brokerPorts" . | nindent 4 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "geminga.metadata" $call | nindent 2 }}
  {{- with include "geminga.setAnnotations" $call }}
  annotations:
    {{- . | trim | nindent 4 }}
  {{- end }}
spec:
  serviceName: {{ $name }}-headless
  {{ $call.replicas }}
  podManagementPolicy: {{ $tier.podManagementPolicy | default "Parallel" }}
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
              {{- with include "geminga.kafkaOutsideAddress" . }}
              export GEMINGA_kafkaAdvertisedListeners="OUTSIDE://{{ . }}"
              {{- end }}
              {{- with $tier.additionalCommand }}
              {{- . | nindent 14 }}
              {{- end }}
              {{- include "geminga.serve" "geminga broker --config /config/broker.conf" | nindent 14 }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- if not (or (hasKey $tier.configData "advertisedAddress") (hasKey $tier.configData "PULSAR_PREFIX_advertisedAddress")) }}
            - name: GEMINGA_ADVERTISED_ADDRESS
              value: $(POD_NAME).{{ $name }}-headless.{{ include "geminga.domain" . }}
            {{- end }}
            {{- if and (.Values.backup).url .Values.backup.secret }}
            {{- range $name, $key := dict "ID" "AWS_ACCESS_KEY_ID" "SECRET" "AWS_SECRET_ACCESS_KEY" }}
            - name: GEMINGA_BACKUP_CREDENTIAL_{{ $name }}
              valueFrom: {secretKeyRef: {name: {{ $.Values.backup.secret }}, key: {{ $key }}}}
            {{- end }}
            {{- end }}
            {{- include "geminga.env" $call | nindent 12 }}
          {{- with list (and (include "geminga.restores" .) .Values.restoreFrom.secret) (dig "secret" "" ($tier.storageOffload | default dict)) | compact | uniq }}
          envFrom:
            {{- range . }}
            - secretRef: {name: {{ . }}}
            {{- end }}
          {{- end }}
          ports:
            {{- include "geminga.brokerPorts" . | replace " port:" " containerPort:" | nindent 12 }}
          {{- include "geminga.probes" (dict "tier" $tier "probes" (dict
                "liveness" (dict "httpGet" (merge (dict "path" "/") $probed))
                "startup" (dict "httpGet" (merge (dict "path" "/") $probed))
                "readiness" (dict "httpGet" (merge (dict "path" $readyPath) $probed)))) | nindent 10 }}
          volumeMounts:
            {{- include "geminga.mounts" $call | nindent 12 }}
            {{- if include "geminga.hasPackages" . }}
            - {name: packages, mountPath: {{ $tier.packageManagement.fileSystemStorage.storagePath | quote }}}
            {{- end }}
            {{- if .Values.secure }}
            - {name: administrator, mountPath: /administrator, readOnly: true}
            {{- end }}
            {{- if (.Values.backup).url }}
            - {name: backup, mountPath: /backup, readOnly: true}
            {{- end }}
            {{- if include "geminga.hasStandbyKey" . }}
            - {name: standby, mountPath: /standby, readOnly: true}
            {{- end }}
            {{- if $googleSecret }}
            - {name: offload, mountPath: /offload, readOnly: true}
            {{- end }}
      volumes:
        {{- include "geminga.volumes" $call | nindent 8 }}
        {{- if include "geminga.hasPackages" . }}
        - {name: packages, persistentVolumeClaim: {claimName: {{ $tier.packageManagement.fileSystemStorage.claimName | quote }}}}
        {{- end }}
        {{- if .Values.secure }}
        - {name: administrator, secret: {secretName: "{{ .Release.Name }}-administrator", defaultMode: 0440}}
        {{- end }}
        {{- if (.Values.backup).url }}
        - {name: backup, secret: {secretName: {{ .Values.backup.keySecret }}, defaultMode: 0440}}
        {{- end }}
        {{- if include "geminga.hasStandbyKey" . }}
        - {name: standby, secret: {secretName: {{ .Values.standby.keySecret }}, defaultMode: 0440}}
        {{- end }}
        {{- with $googleSecret }}
        - {name: offload, secret: {secretName: {{ . }}, defaultMode: 0440}}
        {{- end }}
{{- end }}

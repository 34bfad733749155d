{{- if .Values.components.mqtt_front }}
{{- if not (and .Values.components.broker (.Values.broker.mqtt).enabled) }}
{{- fail "components.mqtt_front needs brokers with broker.mqtt.enabled, which keep the sessions" }}
{{- end }}
{{- $tier := .Values.mqtt_front }}
{{- $call := dict "root" . "tier" $tier "kind" "Deployment" "image" "broker" "role" "broker" "certificate" "mqtt_front" "isServer" true "hasAccount" (include "geminga.asksKubernetes" .) }}
{{- $name := include "geminga.tierName" $call }}
{{- $ports := include "geminga.mqttPorts" (list . "mqtt_front" $tier.ports) | fromYamlArray }}
{{- $own := include "geminga.authenticationSettings" . | fromYaml }}
{{- /* A front lets in the same devices as the brokers, with the same limits. */}}
{{- range $key, $value := .Values.broker.configData }}
{{- $key = trimPrefix "PULSAR_PREFIX_" $key }}
{{- if regexMatch "^((geminga[.])?mqtt|default(Tenant|Namespace)$|maxMessageSize$|authentication|authorization|anonymousUserRole|token|openID|basicAuth|brokerClientAuthentication)" $key }}
{{- $_ := set $own $key $value }}
{{- end }}
{{- end }}
{{- $_ := set $own "mqttListeners" (include "geminga.mqttListeners" (list . "mqtt_front" $tier.ports)) }}
{{- $_ := set $own "webServicePort" $tier.ports.http }}
{{- $_ := set $own "brokerServiceURL" (include "geminga.urls" (list . "broker") | fromYaml).service }}
{{- if include "geminga.usesTls" (list . "broker") }}
{{- $own = merge $own (dict "tlsHostnameVerificationEnabled" true "brokerClientTrustCertsFilePath" "/certificates/ca/ca.crt") }}
{{- end }}
{{- if include "geminga.offersTls" (list . "mqtt_front") }}
{{- $own = merge $own (dict "tlsCertificateFilePath" "/certificates/mqtt_front/tls.crt" "tlsKeyFilePath" "/certificates/mqtt_front/tls.key") }}
{{- end }}
{{- $_ := set $call "own" $own }}
{{- $_ := set $call "replicas" (include "geminga.statelessReplicas" $call) }}
{{ include "geminga.companions" $call }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "geminga.metadata" $call | nindent 2 }}
data:
  mqtt-front.conf: |
    {{- include "geminga.settings" $call | nindent 4 }}
---
{{ include "geminga.service" (dict "root" . "tier" $tier "service" $tier.service "ports" $ports "byName" true) }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "geminga.metadata" $call | nindent 2 }}
  {{- with include "geminga.setAnnotations" $call }}
  annotations:
    {{- . | trim | nindent 4 }}
  {{- end }}
spec:
  {{ $call.replicas }}
  strategy:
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
              {{- include "geminga.serve" "geminga mqtt-front --config /config/mqtt-front.conf" | nindent 14 }}
          env:
            {{- include "geminga.env" $call | nindent 12 }}
          ports:
            - {name: http, containerPort: {{ $tier.ports.http }}}
            {{- range $ports }}
            - {name: {{ .name }}, containerPort: {{ .port }}}
            {{- end }}
          {{- $status := dict "httpGet" (dict "path" "/status.html" "port" "http") }}
          {{- $ready := dict "httpGet" (dict "path" "/ready" "port" "http") }}
          {{- include "geminga.probes" (dict "tier" $tier "probes" (dict "liveness" $status "startup" $status "readiness" $ready)) | nindent 10 }}
          volumeMounts:
            {{- include "geminga.mounts" $call | nindent 12 }}
      volumes:
        {{- include "geminga.volumes" $call | nindent 8 }}
{{- if (.Values.networkPolicy).enabled }}
---
# Devices reach only the MQTT ports.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "geminga.metadata" $call | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "geminga.selector" $call | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        {{- range $ports }}
        - {port: {{ .port }}}
        {{- end }}
    - from:
        - podSelector: {matchLabels: {{ omit (include "geminga.selector" $call | fromYaml) "component" | toJson }}}
        {{- with .Values.networkPolicy.from }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
{{- end }}

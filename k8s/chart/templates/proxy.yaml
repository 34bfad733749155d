{{- if and .Values.components.proxy .Values.components.broker }}
{{- $tier := .Values.proxy }}
{{- $call := dict "root" . "tier" $tier "image" "proxy" "role" "proxy" "certificate" "proxy" "isServer" true "hasAccount" (include "geminga.asksKubernetes" .) }}
{{- $name := include "geminga.tierName" $call }}
{{- $brokers := include "geminga.tierName" (dict "root" . "tier" .Values.broker) }}
{{- $hasTls := include "geminga.offersTls" (list . "proxy") }}
{{- $hasPlain := include "geminga.offersPlain" (list . "proxy") }}
{{- $inner := $tier.ports.containerPorts }}
{{- $urls := include "geminga.urls" (list . "broker") | fromYaml }}
{{- $own := dict "servicePort" (ternary $tier.ports.pulsar "" (eq $hasPlain "yes")) "webServicePort" $inner.http "brokerProxyAllowedHostNames" (printf "*.%s-headless.%s" $brokers (include "geminga.domain" .)) "brokerProxyAllowedTargetPorts" (printf "%d,%d" (int .Values.broker.ports.pulsar) (int .Values.broker.ports.pulsarssl)) }}
{{- if include "geminga.usesTls" (list . "broker") }}
{{- $own = merge $own (dict "tlsEnabledWithBroker" true "tlsHostnameVerificationEnabled" true "brokerServiceURLTLS" $urls.service "brokerWebServiceURLTLS" $urls.web) }}
{{- else }}
{{- $own = merge $own (dict "brokerServiceURL" $urls.service "brokerWebServiceURL" $urls.web) }}
{{- end }}
{{- if include "geminga.hasAuthority" . }}{{ $_ := set $own "brokerClientTrustCertsFilePath" "/certificates/ca/ca.crt" }}{{ end }}
{{- if $hasTls }}
{{- $own = merge $own (dict "servicePortTls" $tier.ports.pulsarssl "webServicePortTls" $inner.https "tlsCertificateFilePath" "/certificates/proxy/tls.crt" "tlsKeyFilePath" "/certificates/proxy/tls.key") }}
{{- end }}
{{- if .Values.auth.authentication.enabled }}
{{- $_ := set $own "forwardAuthorizationCredentials" true }}
{{- $_ := set $own "authenticateMetricsEndpoint" (or (not $tier.podMonitor.enabled) (not (empty .Values.secure))) }}
{{- end }}
{{- $probed := ternary (dict "port" "https" "scheme" "HTTPS") (dict "port" "http") (not (empty .Values.secure)) }}
{{- $own = merge $own (include "geminga.authenticationSettings" . | fromYaml) (include "geminga.workerAddress" . | fromYaml) }}
{{- if .Values.secure }}{{ $_ := set $own "webServicePort" "" }}{{ end }}
{{- $_ := set $call "own" $own }}
{{- $_ := set $call "replicas" (include "geminga.statelessReplicas" $call) }}
{{ include "geminga.companions" $call }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "geminga.metadata" $call | nindent 2 }}
data:
  proxy.conf: |
    {{- include "geminga.settings" (dict "own" $own "tier" $tier) | nindent 4 }}
---
{{- $ports := list }}
{{- range concat (ternary (list "http" "pulsar") list (eq $hasPlain "yes")) (ternary (list "https" "pulsarssl") list (eq $hasTls "yes")) }}
{{- $ports = append $ports (dict "name" . "port" (get $tier.ports .)) }}
{{- end }}
{{- $selected := ternary .Values.broker $tier (eq (include "geminga.awaitsProxies" .) "yes") }}
{{ include "geminga.service" (dict "root" . "tier" $tier "service" $tier.service "ports" $ports "byName" true "selected" $selected) }}
{{- with $tier.ingress }}
{{- if .enabled }}
---
# Only HTTP passes an Ingress: the admin API and WebSockets.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "geminga.metadata" $call | nindent 2 }}
  {{- with .annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .ingressClassName }}
  ingressClassName: {{ . }}
  {{- end }}
  {{- if (.tls).enabled }}
  tls:
    - hosts: {{ compact (list .hostname) | toJson }}
      {{- with .tls.secretName }}
      secretName: {{ . }}
      {{- end }}
  {{- end }}
  rules:
    - http:
        paths:
          - path: {{ .path | quote }}
            pathType: {{ .pathType }}
            backend:
              service:
                name: {{ $name }}
                port: {number: {{ ternary $tier.ports.https $tier.ports.http (eq (include "geminga.usesTls" (list $ "proxy")) "yes") }}}
      {{- with .hostname }}
      host: {{ . | quote }}
      {{- end }}
{{- end }}
{{- end }}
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
  serviceName: {{ $name }}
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
              {{- with $tier.additionalCommand }}
              {{- . | nindent 14 }}
              {{- end }}
              {{- include "geminga.serve" "geminga proxy --config /config/proxy.conf" | nindent 14 }}
          env:
            {{- include "geminga.env" $call | nindent 12 }}
          ports:
            {{- if not .Values.secure }}
            - {name: http, containerPort: {{ $inner.http }}}
            {{- end }}
            {{- if $hasPlain }}
            - {name: pulsar, containerPort: {{ $tier.ports.pulsar }}}
            {{- end }}
            {{- if $hasTls }}
            - {name: https, containerPort: {{ $inner.https }}}
            - {name: pulsarssl, containerPort: {{ $tier.ports.pulsarssl }}}
            {{- end }}
          {{- $status := dict "httpGet" (merge (dict "path" "/status.html") $probed) }}
          {{- include "geminga.probes" (dict "tier" $tier "probes" (dict "liveness" $status "startup" $status "readiness" $status)) | nindent 10 }}
          volumeMounts:
            {{- include "geminga.mounts" $call | nindent 12 }}
      volumes:
        {{- include "geminga.volumes" $call | nindent 8 }}
{{- end }}

{{- define "geminga.kafkaSettings" -}}
{{- $kafka := .Values.broker.kafka }}
{{- if ($kafka).enabled }}
{{- $protocol := ternary "SSL" "PLAINTEXT" (eq (include "geminga.offersTls" (list . "broker")) "yes") }}
{{- if or (include "geminga.hasTokens" .) (include "geminga.hasOpenId" .) }}{{ $protocol = print "SASL_" $protocol }}{{ end }}
kafkaListeners: INSIDE://:{{ $kafka.port }}{{ if ($kafka.outside).enabled }},OUTSIDE://:{{ $kafka.outside.port }}{{ end }}
kafkaProtocolMap: INSIDE:{{ $protocol }},OUTSIDE:{{ $protocol }}
{{- end }}
{{- end }}

{{/* HOST:PORT of a broker for clients outside, as a word for the shell of its pod. Empty: there is none. */}}
{{- define "geminga.kafkaOutsideAddress" -}}
{{- if and (.Values.broker.kafka).enabled ((.Values.broker.kafka).outside).enabled }}
{{- $outside := .Values.broker.kafka.outside }}
{{- $index := "${POD_NAME##*-}" }}
{{- required "broker.kafka.outside.host must name the host by which clients reach a broker" $outside.host | replace "{index}" $index }}:
{{- if eq $outside.type "NodePort" }}$(({{ $outside.port }} + {{ $index }}))
{{- else if contains "{index}" $outside.host }}{{ $outside.port }}
{{- else }}{{ fail "broker.kafka.outside.host needs {index}: each broker has a load balancer of its own" }}
{{- end }}
{{- end }}
{{- end }}

{{/* The number of brokers that have a Service of their own */}}
{{- define "geminga.kafkaOutsideCount" -}}
{{- with .Values.broker }}{{ ternary .autoscaling.maxReplicas .replicaCount (not (empty .autoscaling.enabled)) }}{{ end -}}
{{- end }}

{{/* The names or IPv4 addresses by which clients outside reach the brokers, as a list in YAML */}}
{{- define "geminga.kafkaOutsideHosts" -}}
{{- if include "geminga.kafkaOutsideAddress" . }}
{{- $host := .Values.broker.kafka.outside.host }}
{{- range until (include "geminga.kafkaOutsideCount" . | atoi) }}
- {{ replace "{index}" (toString .) $host | quote }}
{{- end }}
{{- if regexMatch "[A-Za-z]" (replace "{index}" "" $host) }}
- {{ replace "{index}" "bootstrap" $host | quote }}
{{- end }}
{{- end }}
{{- end }}

{{- if and .Values.components.broker (include "geminga.kafkaOutsideAddress" .) }}
{{- $tier := .Values.broker }}
{{- $outside := $tier.kafka.outside }}
{{- $call := dict "root" . "tier" $tier }}
{{- $name := include "geminga.tierName" $call }}
{{- /* The annotations of the brokers' Services may keep their load balancers private, so this one has them, too. */}}
{{- $inherited := $outside.annotations | default dict | toJson | replace "{index}" "bootstrap" | fromJson }}
{{- $annotations := include "geminga.overlay" (list $inherited ($outside.bootstrap).annotations) | fromYaml }}
{{- $service := dict "type" $outside.type "annotations" $annotations "nodePorts" (dict "kafka" ($outside.bootstrap).nodePort) }}
# The first address for clients outside: any broker that is ready
{{ include "geminga.service" (merge (dict "name" (printf "%s-kafka-bootstrap" $name) "service" $service "ports" (list (dict "name" "kafka" "port" $outside.port))) $call) }}
{{- range $index := until (include "geminga.kafkaOutsideCount" . | atoi) }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "geminga.metadata" (merge (dict "name" (printf "%s-kafka-%d" $name $index)) $call) | nindent 2 }}
  {{- with $outside.annotations }}
  annotations: {{ toJson . | replace "{index}" (toString $index) }}
  {{- end }}
spec:
  type: {{ $outside.type }}
  # A broker that stops still serves its topics until it has handed them over.
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $index }}
  ports:
    - name: kafka
      port: {{ $outside.port }}
      {{- if eq $outside.type "NodePort" }}
      nodePort: {{ add $outside.port $index }}
      {{- end }}
{{- end }}
{{- end }}

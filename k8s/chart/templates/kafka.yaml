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

{{- if and .Values.components.broker (include "geminga.kafkaOutsideAddress" .) }}
{{- $tier := .Values.broker }}
{{- $outside := $tier.kafka.outside }}
{{- $call := dict "root" . "tier" $tier }}
{{- $name := include "geminga.tierName" $call }}
{{- range $index := until (int (ternary $tier.autoscaling.maxReplicas $tier.replicaCount (not (empty $tier.autoscaling.enabled)))) }}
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

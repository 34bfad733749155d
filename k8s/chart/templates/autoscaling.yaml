{{- range $key := list "broker" "proxy" "mqtt_front" }}
{{- $call := dict "root" $ "tier" (index $.Values $key) }}
{{- $scaling := $call.tier.autoscaling }}
{{- if and $.Values.components.broker (index $.Values.components $key) $scaling.enabled }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  {{- include "geminga.metadata" $call | nindent 2 }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: {{ ternary "Deployment" "StatefulSet" (eq $key "mqtt_front") }}, name: {{ include "geminga.tierName" $call }}}
  minReplicas: {{ $scaling.minReplicas }}
  maxReplicas: {{ $scaling.maxReplicas }}
  metrics:
    {{- if $scaling.metrics }}
    {{- toYaml $scaling.metrics | nindent 4 }}
    {{- else }}
    - type: Resource
      resource: {name: cpu, target: {type: Utilization, averageUtilization: 70}}
    {{- if eq $key "mqtt_front" }}
    - type: Resource
      resource: {name: memory, target: {type: Utilization, averageUtilization: 70}}
    {{- end }}
    {{- end }}
  behavior:
    {{- if $scaling.behavior }}
    {{- toYaml $scaling.behavior | nindent 4 }}
    {{- else }}
    # Clients connect again when a pod goes, so pods go slowly.
    scaleDown:
      stabilizationWindowSeconds: 600
      policies: [{type: Pods, value: 1, periodSeconds: 300}]
    {{- end }}
{{- end }}
{{- end }}

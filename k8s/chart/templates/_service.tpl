{{/*
A Service that can lead into the cluster. Besides "root", "tier" and "name", it takes:
  service     its values: type, annotations, nodePorts and so on
  ports       a list of name and port. With "byName", the pods may have other numbers for these names
  selected    the tier of its pods, if that is another one
  affinity    its sessionAffinity
*/}}
{{- define "geminga.service" -}}
{{- $service := .service | default dict -}}
{{- $nodePorts := ternary ($service.nodePorts | default dict) dict (eq (include "geminga.leadsInside" $service) "yes") -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "geminga.metadata" . | nindent 2 }}
  {{- with $service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- range $key := list "type" "clusterIP" "loadBalancerIP" "loadBalancerClass" "loadBalancerSourceRanges" "externalTrafficPolicy" }}
  {{- with get $service $key }}
  {{ $key }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  {{- with .affinity }}
  sessionAffinity: {{ . }}
  {{- end }}
  selector:
    {{- include "geminga.selector" (dict "root" .root "tier" (.selected | default .tier)) | nindent 4 }}
  ports:
    {{- range .ports }}
    - {name: {{ .name }}, port: {{ .port }}{{ if $.byName }}, targetPort: {{ .name }}{{ end }}{{ with get $nodePorts .name }}, nodePort: {{ int . }}{{ end }}}
    {{- end }}
{{- end }}

{{/* Clients outside the cluster reach a Service with these values. */}}
{{- define "geminga.leadsInside" -}}
{{- if and . (has .type (list "NodePort" "LoadBalancer")) }}yes{{ end -}}
{{- end }}

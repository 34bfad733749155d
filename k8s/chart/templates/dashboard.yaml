{{- if .Values.grafanaDashboard.enabled }}
{{- $call := dict "root" . "tier" (dict "component" "dashboard") }}
{{- /* Here a server is known by its pod, and the dashboard opens with this release's cluster. */}}
{{- $dashboard := .Files.Get "files/geminga.dashboard.json" | replace "{{instance}}" "{{pod}}" | replace "by (instance)" "by (pod)" | mustFromJson }}
{{- $cluster := include "geminga.clusterName" . }}
{{- $_ := set (last $dashboard.templating.list) "current" (dict "text" $cluster "value" $cluster) }}
{{- $_ := set $dashboard "uid" (printf "geminga-%s" (include "geminga.fullname" .) | trunc 40) }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "geminga.metadata" $call | nindent 2 }}
    {{- with .Values.grafanaDashboard.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with .Values.grafanaDashboard.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
data:
  {{ include "geminga.fullname" . }}.json: |
    {{- toPrettyJson $dashboard | nindent 4 }}
{{- end }}

{{- if .Values.secure }}
{{- /* The certificate of Prometheus signs itself, since one of the release's authority would open all data. An upgrade keeps it. */}}
{{- $name := include "geminga.metricsSecret" . }}
{{- $data := include "geminga.found" (list . "v1" "Secret" $name) | fromJson | dig "data" dict }}
{{- if not $data }}
{{- $made := genCA $name 3650 }}
{{- $data = dict "tls.crt" (b64enc $made.Cert) "tls.key" (b64enc $made.Key) }}
{{- end }}
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  {{- include "geminga.metadata" (dict "root" . "tier" (dict "component" "token") "name" $name) | nindent 2 }}
data:
  {{- toYaml $data | nindent 2 }}
{{- end }}

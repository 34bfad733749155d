{{- if and .Values.components.broker (.Values.broker.nng).enabled }}
{{- $call := dict "root" . "tier" .Values.broker }}
{{- $nng := .Values.broker.nng }}
{{- $ports := list }}
{{- range $name, $key := dict "nng" "port" "nng-push" "pushPort" "nng-sub" "subPort" }}
{{- with get $nng $key }}{{ $ports = append $ports (dict "name" $name "port" .) }}{{ end }}
{{- end }}
{{- $name := printf "%s-nng" (include "geminga.tierName" $call) }}
# The acknowledgement of a message must reach the broker that has delivered it, so a client stays with one.
{{ include "geminga.service" (merge (dict "name" $name "service" $nng.service "ports" $ports "affinity" "ClientIP") $call) }}
{{- end }}

{{/*
The MQTT ports of a tier, as a list in YAML. Takes a list of the root, a key below tls and the values with the ports. The ports
without TLS are closed from the stage "standard" on, so ws brings wss with it.
*/}}
{{- define "geminga.mqttPorts" -}}
{{- $ports := last . }}
{{- if $ports.ws }}{{ $ports = merge (dict) $ports (dict "wss" 8084) }}{{ end }}
{{- $names := list }}
{{- if include "geminga.offersPlain" (initial .) }}{{ $names = list "mqtt" "ws" }}{{ end }}
{{- if include "geminga.offersTls" (initial .) }}{{ $names = concat $names (list "mqtts" "wss") }}{{ end }}
{{- range $name := $names }}
{{- with get $ports $name | int }}
- {name: {{ $name }}, port: {{ . }}}
{{- end }}
{{- end }}
{{- end }}

{{/* The value of mqttListeners for the same arguments */}}
{{- define "geminga.mqttListeners" -}}
{{- $schemes := dict "mqtt" "mqtt" "mqtts" "mqtt+ssl" "ws" "ws" "wss" "ws+ssl" }}
{{- $urls := list }}
{{- range include "geminga.mqttPorts" . | fromYamlArray }}
{{- $urls = append $urls (printf "%s://:%d" (get $schemes .name) (int .port)) }}
{{- end }}
{{- join "," $urls | required (printf "%s has no open MQTT port: set mqtt or ws, and with TLS mqtts or wss" (index . 1)) }}
{{- end }}

{{- define "geminga.mqttSettings" -}}
{{- if (.Values.broker.mqtt).enabled }}
mqttListeners: {{ include "geminga.mqttListeners" (list . "broker" .Values.broker.mqtt.ports) }}
{{- end }}
{{- end }}

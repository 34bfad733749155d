{{/* The brokers' ports for AMQP, as a list in YAML. The port without TLS is closed from the stage "standard" on. */}}
{{- define "geminga.amqpPorts" -}}
{{- $ports := .Values.broker.amqp.ports | default dict }}
{{- if include "geminga.offersPlain" (list . "broker") }}
- {name: amqp, port: {{ $ports.amqp | default 5672 }}}
{{- end }}
{{- if include "geminga.offersTls" (list . "broker") }}
- {name: amqps, port: {{ $ports.amqps | default 5671 }}}
{{- end }}
{{- end }}

{{- define "geminga.amqpSettings" -}}
{{- if (.Values.broker.amqp).enabled }}
{{- $urls := list }}
{{- range include "geminga.amqpPorts" . | fromYamlArray }}
{{- $urls = append $urls (printf "%s://:%d" .name (int .port)) }}
{{- end }}
amqpListeners: {{ join "," $urls }}
{{- with (.Values.broker.amqp.ports).management }}
{{ ternary "geminga.amqpAdminPortTls" "amqpAdminPort" (not (empty $.Values.secure)) }}: {{ . }}
{{- end }}
{{- end }}
{{- end }}

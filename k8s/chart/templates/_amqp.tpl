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

{{/*
The ports of RabbitMQ's management API by their keys in broker.conf, in YAML. With TLS, the port management has it, unless
managementTls names a second port. The two are then like amqp and amqps.
*/}}
{{- define "geminga.amqpManagementPorts" -}}
{{- $ports := .Values.broker.amqp.ports | default dict }}
{{- $hasTls := include "geminga.offersTls" (list . "broker") }}
{{- if and $hasTls $ports.managementTls }}
geminga.amqpAdminPortTls: {name: management-tls, number: {{ $ports.managementTls }}}
{{- if and $ports.management (include "geminga.offersPlain" (list . "broker")) }}
amqpAdminPort: {name: amqp-management, number: {{ $ports.management }}}
{{- end }}
{{- else if $ports.management }}
{{ ternary "geminga.amqpAdminPortTls" "amqpAdminPort" (eq $hasTls "yes") }}: {name: amqp-management, number: {{ $ports.management }}}
{{- end }}
{{- end }}

{{- define "geminga.amqpSettings" -}}
{{- if (.Values.broker.amqp).enabled }}
{{- $urls := list }}
{{- range include "geminga.amqpPorts" . | fromYamlArray }}
{{- $urls = append $urls (printf "%s://:%d" .name (int .port)) }}
{{- end }}
amqpListeners: {{ join "," $urls }}
{{- range $key, $port := include "geminga.amqpManagementPorts" . | fromYaml }}
{{ $key }}: {{ $port.number }}
{{- end }}
{{- end }}
{{- end }}

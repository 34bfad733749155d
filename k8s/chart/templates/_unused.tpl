{{/*
The values that have no effect, a line for each. Takes a list of values, the same part of files/used-values.yaml, and its path. A
value that is empty, or a part that is turned off, asks for nothing.
*/}}
{{- define "geminga.unusedValues" -}}
{{- $values := index . 0 }}
{{- $used := index . 1 }}
{{- $path := index . 2 }}
{{- range $key, $value := $values }}
{{- $isMap := kindIs "map" $value }}
{{- if hasKey $used $key }}
{{- if $isMap }}
{{- if and $value.enabled (hasKey $used "enabled") (not $values.enabled) }}
  {{ $path }}{{ $key }}.enabled, without {{ $path }}enabled
{{- end }}
{{- if and $value.nodePorts (not (include "geminga.leadsInside" $value)) }}{{ if compact (values $value.nodePorts) }}
  {{ $path }}{{ $key }}.nodePorts, without the type NodePort or LoadBalancer
{{- end }}{{ end }}
{{- with get $used $key }}{{ include "geminga.unusedValues" (list $value . (print $path $key ".")) }}{{ end }}
{{- end }}
{{- else if not (or (has (toJson $value) (list "null" `""` "[]" "{}")) (and $isMap (eq (toString $value.enabled) "false"))) }}
{{- $isUsed := false }}
{{- range $name, $_ := $used }}{{ if and (hasSuffix "*" $name) (hasPrefix (trimSuffix "*" $name) $key) }}{{ $isUsed = true }}{{ end }}{{ end }}
{{- if not $isUsed }}
  {{ $path }}{{ $key }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

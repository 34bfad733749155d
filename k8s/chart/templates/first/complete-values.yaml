{{- /*
'helm upgrade --reuse-values' takes even the defaults from the chart that is installed. This adds the defaults that an earlier
chart lacks. Helm renders files in deeper folders first, so all other templates see them.
*/}}
{{- if not (and (.Values.function_worker).component (.Values.mqtt_front).component) }}
{{- range $key, $value := .Files.Get "files/added-values.yaml" | fromYaml }}
{{- $_ := set $.Values $key (mergeOverwrite $value (index $.Values $key | default dict)) }}
{{- end }}
{{- end }}

{{/* Scheduled backups: the values of backup as keys of broker.conf, in YAML */}}
{{- define "geminga.backupSettings" -}}
{{- if (.Values.backup).url }}
{{- if not .Values.backup.keySecret }}{{ fail "backup needs keySecret, a Secret whose entry key has at least 32 random characters" }}{{ end }}
geminga.backupKeyFile: /backup/key
{{- range $name, $key := dict "url" "Url" "interval" "IntervalSeconds" "kept" "sKept" "daysKept" "DaysKept" "bytesPerSecond" "BytesPerSecond" }}
{{- $value := get $.Values.backup $name }}
{{- /* Large numbers would be printed as 1.07e+10. */}}
{{- if kindIs "float64" $value }}{{ $value = int64 $value }}{{ end }}
{{- if ne (toString $value) "" }}
geminga.backup{{ $key }}: {{ $value | quote }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

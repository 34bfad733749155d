{{/* Not empty if the release is restored from a backup */}}
{{- define "geminga.restores" -}}
{{- if (.Values.restoreFrom).url }}
{{- if not .Values.components.zookeeper }}{{ fail "restoreFrom needs components.zookeeper: a restore writes the directory of a metadata server" }}{{ end }}
{{- if not .Values.restoreFrom.keySecret }}{{ fail "restoreFrom needs keySecret, the Secret with the key of the backups" }}{{ end }}
{{- "true" }}
{{- end }}
{{- end }}

{{/* The first metadata server restores before its first start. The others found no cluster, and get the data from it. */}}
{{- define "geminga.restoreCommand" -}}
{{- $from := .Values.restoreFrom }}
{{- $flags := "" }}
{{- range $flag, $value := dict "from" $from.url "at" $from.at "instance" $from.instance }}
{{- if $value }}{{ $flags = printf "%s --%s '%s'" $flags $flag (replace "'" `'\''` $value) }}{{ end }}
{{- end -}}
if [ "$id" = 1 ]; then
  { cat /tmp/zoo.cfg; echo geminga.myid=1; } >/tmp/restore.cfg
  geminga restore --if-empty --meta-config /tmp/restore.cfg --key-file /restore/key{{ $flags }} || exit
fi
{{- end }}

{{/* Not empty if the release can be a primary or a standby */}}
{{- define "geminga.hasStandbyKey" -}}
{{- if (.Values.standby).keySecret }}yes{{ end }}
{{- end }}

{{/* The values of standby as keys of broker.conf, in YAML */}}
{{- define "geminga.standbySettings" -}}
{{- $standby := .Values.standby | default dict }}
{{- if $standby.keySecret }}
{{- if not $standby.regionName }}{{ fail "standby needs regionName, by which `geminga region switch` tells the two clusters apart" }}{{ end }}
{{- if and $standby.startAsStandby (include "geminga.restores" .) }}{{ fail "a standby starts empty, so standby.startAsStandby excludes restoreFrom" }}{{ end }}
{{- if and .Values.auth.authentication.enabled (not (include "geminga.offersTls" (list . "broker"))) }}{{ fail "with authentication, standby needs TLS for the brokers" }}{{ end }}
geminga.standbyKeyFile: /standby/key
geminga.regionName: {{ $standby.regionName | quote }}
{{- if $standby.startAsStandby }}
geminga.startAsStandby: true
{{- end }}
{{- with $standby.interval }}
geminga.standbyIntervalMs: {{ kindIs "float64" . | ternary (int64 .) . | quote }}
{{- end }}
{{- else if or $standby.startAsStandby $standby.regionName $standby.interval }}
{{- fail "standby needs keySecret, a Secret whose entry key has at least 32 random characters" }}
{{- end }}
{{- end }}

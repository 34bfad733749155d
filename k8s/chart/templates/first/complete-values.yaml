{{- /* Helm renders files in deeper folders first, so all other templates see the values that are set here. */}}
{{- if not (and (.Values.function_worker).component (.Values.mqtt_front).component) }}
{{- fail "The values lack defaults of this chart. Upgrade once with '-f values.yaml', and without --reuse-values." }}
{{- end }}
{{- if .Values.secure }}
{{- $on := dict "enabled" true }}
{{- $tls := dict "enabled" true "stage" "require" }}
{{- range list "proxy" "broker" "mqtt_front" "bookie" "zookeeper" "function_worker" }}{{ $_ := set $tls . (deepCopy $on) }}{{ end }}
{{- $authentication := deepCopy $on }}
{{- /* Tokens that the release has already stay as they are. */}}
{{- if not (include "geminga.hasTokens" .) }}
{{- $_ := set $authentication "jwt" (dict "enabled" true "usingSecretKey" true "generateSecrets" (deepCopy $on)) }}
{{- end }}
{{- $auth := dict "authentication" $authentication "authorization" (deepCopy $on) }}
{{- range $key, $value := dict "tls" $tls "auth" $auth "networkPolicy" (deepCopy $on) }}
{{- $_ := set $.Values $key (mergeOverwrite (index $.Values $key | default dict) $value) }}
{{- end }}
{{- end }}
{{- /*
Logins protect nothing while every pod can read the data from bookies and metadata servers. A release without brokers has all
its clients outside, and the policy would cut them off.
*/}}
{{- if and .Values.auth.authentication.enabled .Values.components.broker (kindIs "invalid" (.Values.networkPolicy).enabled) }}
{{- $_ := set $.Values "networkPolicy" (mergeOverwrite (.Values.networkPolicy | default dict) (dict "enabled" true)) }}
{{- end }}

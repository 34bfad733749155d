{{- if and .Values.secure .Values.components.broker }}
{{- $name := printf "%s-administrator" .Release.Name }}
{{- $user := .Values.auth.superUsers.client | required "secure needs the name of the administrator in auth.superUsers.client" }}
{{- /* Brokers add the user once, so this is its first password. An upgrade keeps it. */}}
{{- $known := include "geminga.found" (list . "v1" "Secret" $name) | fromJson | dig "data" "PASSWORD" "" | b64dec }}
{{- $password := $known | default (randAlphaNum 32) }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "geminga.metadata" (dict "root" . "tier" (dict "component" "token") "name" $name) | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  PASSWORD: {{ b64enc $password }}
  first-users.json: {{ dict $user (dict "superuser" true "password" $password) | toJson | b64enc }}
{{- end }}

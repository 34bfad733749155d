{{- if (.Values.networkPolicy).enabled }}
{{- /*
Bookies, auto-recovery and metadata servers trust their network: who reaches them reads and changes the data of all tenants.
*/}}
{{- $release := omit (include "geminga.selector" (dict "root" . "tier" .Values.broker) | fromYaml) "component" }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "geminga.metadata" (dict "root" . "tier" (dict "component" "storage")) | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{ toJson $release }}
    matchExpressions:
      - key: component
        operator: In
        values: {{ list .Values.zookeeper.component .Values.bookkeeper.component .Values.autorecovery.component | toJson }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector: {matchLabels: {{ toJson $release }}}
        {{- with .Values.networkPolicy.from }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    {{- if .Values.secure }}
    # This port needs a login.
    - ports: [{port: {{ include "geminga.metricsPort" . }}}]
    {{- end }}
{{- with .Values.networkPolicy.brokersFrom }}
---
# All other clients have to come through the proxies.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "geminga.metadata" (dict "root" $ "tier" $.Values.broker) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "geminga.selector" (dict "root" $ "tier" $.Values.broker) | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector: {matchLabels: {{ toJson $release }}}
        {{- toYaml . | nindent 8 }}
{{- end }}
{{- end }}

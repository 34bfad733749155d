{{- /* With an issuer of its own, or with the one that certs.issuers.ca names. Without either, the secrets exist already. */}}
{{- $issuer := .Values.certs.internal_issuer }}
{{- $ca := .Values.certs.issuers.ca }}
{{- $v := .Values }}
{{- /* The keeper and the Job use the certificate of the toolset. */}}
{{- $runs := dict "zookeeper" $v.components.zookeeper "bookie" $v.components.bookkeeper "autorecovery" $v.components.autorecovery "broker" $v.components.broker "proxy" (and $v.components.proxy $v.components.broker) "mqtt_front" $v.components.mqtt_front "toolset" true "function_worker" (include "geminga.hasWorker" .) }}
{{- $holders := list }}
{{- range $key, $does := $runs }}
{{- if and $does (include "geminga.hasCertificate" (list $ $key)) (dig $key "createCert" true $v.tls) }}{{ $holders = append $holders $key }}{{ end }}
{{- end }}
{{- if and $holders (or $issuer.enabled $ca.name) }}
{{- $call := dict "root" . "tier" (dict "component" $issuer.component) }}
{{- $name := include "geminga.tierName" $call }}
{{- $domain := include "geminga.domain" . }}
{{- if $issuer.enabled }}
{{- if eq $issuer.type "selfsigning" }}
apiVersion: {{ $issuer.apiVersion }}
kind: Issuer
metadata:
  {{- include "geminga.metadata" $call | nindent 2 }}
spec:
  selfSigned: {}
---
apiVersion: {{ $issuer.apiVersion }}
kind: Certificate
metadata:
  {{- include "geminga.metadata" (merge (dict "name" (printf "%s-ca" $name)) $call) | nindent 2 }}
spec:
  secretName: {{ include "geminga.caSecret" . }}
  commonName: {{ $domain }}
  duration: {{ $issuer.duration }}
  renewBefore: {{ $issuer.renewBefore }}
  isCA: true
  # A new key would make all certificates invalid that it has not signed yet.
  privateKey: {rotationPolicy: Never}
  usages: [cert sign, crl sign]
  issuerRef: {name: {{ $name }}, kind: Issuer}
---
{{- end }}
apiVersion: {{ $issuer.apiVersion }}
kind: Issuer
metadata:
  {{- include "geminga.metadata" (merge (dict "name" (printf "%s-ca" $name)) $call) | nindent 2 }}
spec:
  ca: {secretName: {{ include "geminga.caSecret" . }}}
{{- end }}
{{- range $key := $holders }}
{{- $given := index $v.tls $key }}
{{- $secret := include "geminga.certificateSecret" (list $ $key) }}
{{- $tier := index $v (ternary "bookkeeper" $key (eq $key "bookie")) }}
{{- $service := include "geminga.tierName" (dict "root" $ "tier" $tier) }}
{{- $services := list $service }}
{{- /* The service of the proxies may still lead to brokers (_proxy.tpl). */}}
{{- $served := dict }}
{{- if and (eq $key "broker") (include "geminga.proxyServiceHasBrokers" $) }}
{{- $services = append $services (include "geminga.tierName" (dict "root" $ "tier" $v.proxy)) }}
{{- $served = $v.tls.proxy }}
{{- end }}
---
apiVersion: {{ $issuer.apiVersion }}
kind: Certificate
metadata:
  {{- include "geminga.metadata" (merge (dict "name" $secret) $call) | nindent 2 }}
spec:
  secretName: {{ $secret | quote }}
  duration: {{ $v.tls.common.duration }}
  renewBefore: {{ $v.tls.common.renewBefore }}
  subject: {{ merge (dict) ($v.tls.common.subject | default dict) (dict "organizations" $v.tls.common.organization) | toJson }}
  privateKey:
    size: {{ $v.tls.common.keySize }}
    algorithm: {{ $v.tls.common.keyAlgorithm }}
    encoding: {{ $v.tls.common.keyEncoding }}
  usages: [server auth, client auth]
  dnsNames:
    - "*.{{ $service }}{{ if has $key (list "broker" "zookeeper" "function_worker") }}-headless{{ end }}.{{ $domain }}"
    {{- range $services }}
    - {{ . }}
    - {{ . }}.{{ include "geminga.namespace" $ }}
    - {{ . }}.{{ $domain }}
    {{- end }}
    {{- range concat ($given.dnsNames | default list) ($served.dnsNames | default list) | uniq }}
    - {{ . | quote }}
    {{- end }}
  {{- with concat ($given.ipAddresses | default list) ($served.ipAddresses | default list) | uniq }}
  ipAddresses:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- if $issuer.enabled }}
  issuerRef: {name: {{ $name }}-ca, kind: Issuer}
  {{- else }}
  issuerRef: {name: {{ $ca.name }}, kind: {{ $ca.kind | default "Issuer" }}, group: {{ $ca.group | default "cert-manager.io" }}}
  {{- end }}
  {{- with $given.secretAnnotations }}
  secretTemplate:
    annotations:
      {{- toYaml . | nindent 6 }}
  {{- end }}
{{- end }}
{{- end }}

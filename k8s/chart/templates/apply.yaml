{{- define "geminga.applyPod" -}}
{{- $tier := dict "component" "apply" "containerSecurityContext" .Values.toolset.containerSecurityContext "resources" .Values.toolset.resources }}
{{- $call := dict "root" . "tier" $tier "image" "toolset" "role" "client" "certificate" "toolset" }}
{{- $urls := include "geminga.urls" (list . "broker") | fromYaml }}
metadata:
  labels:
    {{- include "geminga.podLabels" $call | nindent 4 }}
  annotations:
    geminga.io/file: {{ .Values.apply.file | sha256sum | quote }}
    {{- with .Values.job.podAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    {{- include "geminga.overlay" (list .Values.podSecurityContext .Values.toolset.securityContext) | nindent 4 }}
  {{- with .Values.images.imagePullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ . }}
    {{- end }}
  {{- end }}
  {{- with .Values.toolset.nodeSelector }}
  nodeSelector:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.toolset.tolerations }}
  tolerations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  containers:
    - name: apply
      {{- include "geminga.container" $call | nindent 6 }}
      command: [sh, -c]
      args:
        - |
          until geminga admin brokers healthcheck; do sleep 2; done
          exec geminga apply /apply/cluster.yaml{{ if .Values.apply.prune }} --prune{{ end }}
      env:
        - {name: GEMINGA_ADMIN_URL, value: "{{ $urls.web }}"}
        {{- if include "geminga.hasTokens" . }}
        - {name: GEMINGA_AUTH_PARAMS, value: "file:///tokens/own/token"}
        {{- end }}
        {{- if hasPrefix "https" $urls.web }}
        - {name: GEMINGA_TLS_TRUST_CERTS_FILE_PATH, value: /certificates/ca/ca.crt}
        {{- end }}
      volumeMounts:
        - {name: file, mountPath: /apply, readOnly: true}
        {{- include "geminga.securityMounts" $call | nindent 8 }}
  volumes:
    - name: file
      projected:
        sources:
          - configMap: {name: {{ include "geminga.tierName" $call }}}
          {{- with .Values.apply.passwordSecret }}
          - secret: {name: {{ . | quote }}}
          {{- end }}
    {{- include "geminga.securityVolumes" $call | nindent 4 }}
{{- end }}
{{- if and (.Values.apply).file .Values.components.broker }}
{{- /* The name of the Job has a hash of its pod and of the file, so that an upgrade that alters them makes another Job. */}}
{{- $call := dict "root" . "tier" (dict "component" "apply") }}
{{- $pod := include "geminga.applyPod" . | trim }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "geminga.metadata" $call | nindent 2 }}
data:
  cluster.yaml: {{ toJson .Values.apply.file }}
---
{{ include "geminga.job" (merge (dict "name" (printf "%s-%s" (include "geminga.tierName" $call) ($pod | sha256sum | trunc 8)) "pod" $pod) $call) }}
{{- end }}

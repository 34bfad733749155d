{{/* Parts of pods that all tiers share. Each takes a dict with the root as "root" and the values of the tier as "tier". */}}

{{/* "image" is the key of the tier below images. */}}
{{- define "geminga.image" -}}
{{- $image := index .root.Values.images .image | default dict -}}
{{- $repository := $image.repository | default .root.Values.defaultPulsarImageRepository -}}
{{- $tag := $image.tag | default .root.Values.defaultPulsarImageTag | default .root.Chart.AppVersion -}}
image: "{{ if eq .image "function_worker" }}{{ include "geminga.apacheImage" (list .root .image) }}{{ else }}{{ $repository }}:{{ $tag }}{{ end }}"
imagePullPolicy: {{ $image.pullPolicy | default .root.Values.defaultPullPolicy }}
{{- end }}

{{/* Takes a list of two dicts. The keys of the second win, also with false and 0, and null removes a key. */}}
{{- define "geminga.overlay" -}}
{{- $all := dict -}}
{{- range $key, $value := mergeOverwrite (deepCopy (first . | default dict)) (last . | default dict) -}}
{{- if not (kindIs "invalid" $value) }}{{ $_ := set $all $key $value }}{{ end -}}
{{- end -}}
{{- toYaml $all -}}
{{- end }}

{{- define "geminga.container" -}}
{{ include "geminga.image" . }}
securityContext:
  {{- include "geminga.overlay" (list .root.Values.containerSecurityContext .tier.containerSecurityContext) | nindent 2 }}
{{- with .tier.resources }}
resources:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* A server without a CPU limit sizes itself by its request, which it cannot see otherwise. */}}
{{- define "geminga.env" -}}
- name: POD_CPU_REQUEST_MILLIS
  valueFrom: {resourceFieldRef: {resource: requests.cpu, divisor: 1m}}
{{- with .tier.extraEnvs }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "geminga.mounts" -}}
- {name: config, mountPath: /config, readOnly: true}
- {name: tmp, mountPath: /tmp}
{{- include "geminga.securityMounts" . }}
{{- if include "geminga.hasMetricsPort" . }}
- {name: metrics-login, mountPath: /certificates/metrics, readOnly: true}
{{- end }}
{{- with .tier.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "geminga.volumes" -}}
- name: config
  configMap: {name: {{ include "geminga.tierName" . }}}
- name: tmp
  emptyDir: {}
{{- include "geminga.securityVolumes" . }}
{{- if include "geminga.hasMetricsPort" . }}
- name: metrics-login
  secret:
    secretName: {{ include "geminga.metricsSecret" .root }}
    items: [{key: tls.crt, path: tls.crt}]
{{- end }}
{{- with .tier.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* "probes" maps liveness, readiness and startup to the action that asks the server. */}}
{{- define "geminga.probes" -}}
{{- $tier := .tier -}}
{{- range $kind, $action := .probes }}
{{- $probe := index $tier.probe $kind }}
{{- if $probe.enabled }}
{{ $kind }}Probe:
  {{- toYaml $action | nindent 2 }}
  {{- toYaml (omit $probe "enabled") | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}

{{- define "geminga.affinity" -}}
{{- $repels := and .root.Values.affinity.anti_affinity (.tier.affinity).anti_affinity }}
{{- if or $repels (.tier.affinity).nodeAffinity }}
affinity:
{{- end }}
{{- with (.tier.affinity).nodeAffinity }}
  nodeAffinity:
    {{- toYaml . | nindent 4 }}
{{- end }}
{{- if $repels }}
{{- $topology := .tier.affinity.anti_affinity_topology_key | default "kubernetes.io/hostname" }}
  podAntiAffinity:
    {{- if eq (toString .tier.affinity.type) "requiredDuringSchedulingIgnoredDuringExecution" }}
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: {{ $topology }}
        labelSelector:
          matchLabels:
            {{- include "geminga.selector" . | nindent 12 }}
    {{- else }}
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm:
          topologyKey: {{ $topology }}
          labelSelector:
            matchLabels:
              {{- include "geminga.selector" . | nindent 14 }}
    {{- end }}
{{- end }}
{{- end }}

{{/* Without constraints of its own, a tier is spread over zones as well as possible. */}}
{{- define "geminga.spread" -}}
{{- $selector := include "geminga.selector" . | fromYaml -}}
{{- $default := list (dict "maxSkew" 1 "topologyKey" "topology.kubernetes.io/zone" "whenUnsatisfiable" "ScheduleAnyway") -}}
topologySpreadConstraints:
{{- range .tier.topologySpreadConstraints | default $default }}
  - {{ merge (dict) . (dict "labelSelector" (dict "matchLabels" $selector)) | toYaml | nindent 4 | trim }}
{{- end }}
{{- end }}

{{/* With "hasAccount", the pod gets a token for Kubernetes. */}}
{{- define "geminga.pod" -}}
serviceAccountName: {{ include "geminga.tierName" . }}
automountServiceAccountToken: {{ not (empty .hasAccount) }}
enableServiceLinks: false
{{- if hasKey .tier "gracePeriod" }}
terminationGracePeriodSeconds: {{ .tier.gracePeriod }}
{{- end }}
securityContext:
  {{- include "geminga.overlay" (list .root.Values.podSecurityContext .tier.securityContext) | nindent 2 }}
{{- with .root.Values.images.imagePullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . }}
  {{- end }}
{{- end }}
{{- with .tier.priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
{{- with .tier.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .tier.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- include "geminga.affinity" . }}
{{ include "geminga.spread" . }}
{{- with .tier.initContainers }}
initContainers:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/*
Runs a server, given as a command. When it has stopped, its pod keeps its network for two more seconds: clients that connect
again are refused and try another server at once. An address without a pod would not answer, and they would wait 10 seconds.
A signal ends `wait`, which then fails: as a condition it does not end the shell after "set -e" in additionalCommand.
*/}}
{{- define "geminga.serve" -}}
{{ . }} &
server=$! pause=0
trap 'kill -HUP $server' HUP
trap 'pause=2; kill -TERM $server' TERM
until wait $server; status=$?; ! kill -0 $server 2>/dev/null; do :; done
sleep $pause
exit $status
{{- end }}

{{/* A Job with this "name", whose template is "pod" */}}
{{- define "geminga.job" -}}
{{- $job := .root.Values.job -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "geminga.metadata" . | nindent 2 }}
  {{- with $job.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- if $job.ttl.enabled }}
  ttlSecondsAfterFinished: {{ $job.ttl.secondsAfterFinished }}
  {{- end }}
  template:
    {{- .pod | nindent 4 }}
{{- end }}

{{/* The objects that each tier has besides its workload and services. */}}
{{- define "geminga.companions" -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "geminga.metadata" . | nindent 2 }}
  {{- with (.tier.service_account).annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- if (.tier.pdb).usePolicy }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "geminga.metadata" . | nindent 2 }}
spec:
  maxUnavailable: {{ dig "maxUnavailable" 1 .tier.pdb }}
  selector:
    matchLabels:
      {{- include "geminga.selector" . | nindent 6 }}
{{- end }}
{{- end }}

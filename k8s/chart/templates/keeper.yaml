{{- if .Values.keeper.enabled }}
{{- /* The controller that changes the number of bookies and metadata servers: geminga keeper --help */}}
{{- $tier := .Values.keeper }}
{{- $call := dict "root" . "tier" $tier "image" "keeper" "hasAccount" true }}
{{- $name := include "geminga.tierName" $call }}
{{- $namespace := include "geminga.namespace" . }}
{{- $bookies := include "geminga.tierName" (dict "root" . "tier" .Values.bookkeeper) }}
{{- $metadata := include "geminga.tierName" (dict "root" . "tier" .Values.zookeeper) }}
{{- $ports := .Values.zookeeper.ports }}
{{- $tls := list . "toolset" }}
{{- $hasTls := include "geminga.metadataClientEnv" $tls }}
{{- $placesBrokers := and $tier.racksFromZones .Values.components.broker }}
{{ include "geminga.companions" $call }}
---
# The metadata servers accept changes of their members with this token. In rendered manifests, the keeper makes it.
apiVersion: v1
kind: Secret
metadata:
  {{- include "geminga.metadata" $call | nindent 2 }}
{{- if not .Values.renderedManifests }}
data:
  token: {{ include "geminga.found" (list . "v1" "Secret" $name) | fromJson | dig "data" "token" "" | default (randAlphaNum 48 | b64enc) }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "geminga.metadata" $call | nindent 2 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get, patch], resourceNames: [{{ $bookies }}, {{ $metadata }}]}
  # Each tier gives the right to change its own claims, see _keeper.tpl.
  - {apiGroups: [""], resources: [pods, persistentvolumeclaims], verbs: [get, list]}
  {{- if .Values.renderedManifests }}
  - {apiGroups: [""], resources: [secrets], verbs: [get, patch], resourceNames: [{{ $name }}]}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "geminga.metadata" $call | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ $namespace }}}
{{- if $tier.racksFromZones }}
---
# Zones are labels of nodes, which belong to no namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  {{- include "geminga.metadata" (merge (dict "name" (printf "%s-%s" $namespace $name)) $call) | nindent 2 }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  {{- include "geminga.metadata" (merge (dict "name" (printf "%s-%s" $namespace $name)) $call) | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $namespace }}-{{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ $namespace }}}
{{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "geminga.metadata" $call | nindent 2 }}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels:
      {{- include "geminga.selector" $call | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "geminga.podLabels" $call | nindent 8 }}
      {{- with $tier.annotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "geminga.pod" $call | nindent 6 }}
      containers:
        - name: keeper
          {{- include "geminga.container" $call | nindent 10 }}
          command: [geminga, keeper]
          args:
            {{- if .Values.components.bookkeeper }}
            - --bookies={{ $bookies }}
            {{- end }}
            {{- if .Values.components.zookeeper }}
            - --metadata={{ $metadata }}
            {{- end }}
            - --metadataServiceUri={{ include "geminga.ledgersUri" . }}
            - --metadataAdmin={{ $metadata }}:{{ $ports.http }}
            - --metadataAddress=POD.{{ $metadata }}-headless.{{ include "geminga.domain" . }}:{{ $ports.follower }}:{{ $ports.leaderElection }};{{ $ports.client }}
            - --metadataTokenFile=/keeper/token
            {{- if .Values.renderedManifests }}
            - --metadataTokenSecret={{ $name }}
            {{- end }}
            - --racksFromZones={{ $tier.racksFromZones }}
            {{- with $tier.bookies }}
            - --bookiesMin={{ .minReplicas }}
            - --bookiesMax={{ .maxReplicas }}
            - --diskUsageHigh={{ .diskUsageHigh }}
            - --diskUsageLow={{ .diskUsageLow }}
            - --diskUsageDelay={{ .stabilizationSeconds }}
            {{- end }}
            - --bookieHttpPort={{ .Values.bookkeeper.ports.http }}
          {{- if or $hasTls $placesBrokers }}
          env:
            {{- $hasTls | trim | nindent 12 }}
            {{- if $placesBrokers }}
            {{- $brokers := dict "root" . "tier" .Values.broker }}
            - {name: GEMINGA_BROKER_PODS, value: {{ include "geminga.selector" $brokers | replace ": " "=" | replace "\n" "," | quote }}}
            - {name: GEMINGA_BROKER_DOMAIN, value: {{ include "geminga.tierName" $brokers }}-headless.{{ include "geminga.domain" . }}}
            {{- end }}
          {{- end }}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            - {name: keeper, mountPath: /keeper, readOnly: true}
            {{- if $hasTls }}{{ include "geminga.tlsMounts" $tls | trim | nindent 12 }}{{ end }}
      volumes:
        {{- if $hasTls }}{{ include "geminga.tlsVolumes" $tls | trim | nindent 8 }}{{ end }}
        - {name: tmp, emptyDir: {}}
        - {name: keeper, secret: {secretName: {{ $name }}, defaultMode: 0440}}
{{- end }}

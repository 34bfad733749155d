{{- if include "geminga.hasWorker" . }}
{{- $tier := .Values.function_worker }}
{{- $call := dict "root" . "tier" $tier "image" "function_worker" "role" "broker" "certificate" "function_worker" "isServer" true "hasAccount" true }}
{{- $name := include "geminga.tierName" $call }}
{{- $namespace := include "geminga.namespace" . }}
{{- $ports := pick $tier.ports "http" }}
{{- if include "geminga.offersTls" (list . "function_worker") }}{{ $ports = pick $tier.ports "http" "https" }}{{ end }}
{{- $own := dict }}
{{- range $key, $value := include "geminga.workerSettings" . | fromYaml }}{{ $_ := set $own (printf "PF_%s" $key) $value }}{{ end }}
{{- /* The official chart has the settings of an embedded worker with those of the brokers. */}}
{{- range $key, $value := .Values.broker.configData }}{{ if hasPrefix "PF_" $key }}{{ $_ := set $own $key $value }}{{ end }}{{ end }}
{{- $_ := set $call "own" $own }}
{{ include "geminga.companions" $call }}
---
# The worker runs each function as a StatefulSet with a service, and a secret with its token.
{{- $kind := ternary "Role" "ClusterRole" (dig "rbac" "limit_to_namespace" true $tier) }}
{{- $rights := merge (dict "name" (ternary $name (printf "%s-%s" $namespace $name) (eq $kind "Role"))) $call }}
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  {{- include "geminga.metadata" $rights | nindent 2 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get, list, create, update, patch, delete]}
  - {apiGroups: [""], resources: [services, secrets], verbs: [get, create, update, delete]}
  - {apiGroups: [""], resources: [pods, configmaps], verbs: [get, list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  {{- include "geminga.metadata" $rights | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ $rights.name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ $namespace }}}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "geminga.metadata" $call | nindent 2 }}
data:
  {{- range $key, $value := mergeOverwrite (deepCopy $own) ($tier.configData | default dict) }}
  {{- if not (kindIs "invalid" $value) }}
  {{ $key }}: {{ include "geminga.text" $value | quote }}
  {{- end }}
  {{- end }}
{{- range $key, $suffix := dict "service" "" "headlessService" "-headless" }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "geminga.metadata" (merge (dict "name" (print $name $suffix)) $call) | nindent 2 }}
  {{- with (index $tier $key | default dict).annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- if $suffix }}
  clusterIP: None
  publishNotReadyAddresses: true
  {{- end }}
  selector:
    {{- include "geminga.selector" $call | nindent 4 }}
  ports:
    {{- range $port, $number := $ports }}
    - {name: {{ $port }}, port: {{ $number }}}
    {{- end }}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "geminga.metadata" $call | nindent 2 }}
  {{- with $tier.appAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  serviceName: {{ $name }}-headless
  replicas: {{ $tier.replicaCount }}
  podManagementPolicy: {{ $tier.podManagementPolicy | default "Parallel" }}
  {{- with $tier.updateStrategy }}
  updateStrategy:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "geminga.selector" $call | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "geminga.podLabels" $call | nindent 8 }}
      annotations:
        {{- include "geminga.podAnnotations" $call | nindent 8 }}
    spec:
      {{- include "geminga.pod" $call | nindent 6 }}
      containers:
        - name: {{ $name }}
          {{- include "geminga.container" $call | nindent 10 }}
          command: [sh, -c]
          args:
            - |
              {{- with $tier.additionalCommand }}
              {{- . | nindent 14 }}
              {{- end }}
              {{- if include "geminga.usesTls" (list . "zookeeper") }}
              cat /certificates/function_worker/tls.key /certificates/function_worker/tls.crt >/tmp/client.pem
              export PULSAR_EXTRA_OPTS="$PULSAR_EXTRA_OPTS -Dzookeeper.client.secure=true \
                -Dzookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty \
                -Dzookeeper.ssl.keyStore.location=/tmp/client.pem -Dzookeeper.ssl.keyStore.type=PEM \
                -Dzookeeper.ssl.trustStore.location=/certificates/ca/ca.crt -Dzookeeper.ssl.trustStore.type=PEM"
              {{- end }}
              export PF_workerId="$HOSTNAME" PF_workerHostname="$HOSTNAME.{{ $name }}-headless.{{ include "geminga.domain" . }}"
              bin/gen-yml-from-env.py conf/functions_worker.yml && exec bin/pulsar functions-worker
          envFrom:
            - configMapRef: {name: {{ $name }}}
          {{- with $tier.extraEnvs }}
          env:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            {{- range $port, $number := $ports }}
            - {name: {{ $port }}, containerPort: {{ $number }}}
            {{- end }}
          {{- $listens := dict "tcpSocket" (dict "port" "http") }}
          {{- include "geminga.probes" (dict "tier" $tier "probes" (dict "liveness" $listens "startup" $listens "readiness" $listens)) | nindent 10 }}
          volumeMounts:
            {{- include "geminga.mounts" $call | nindent 12 }}
      volumes:
        {{- include "geminga.volumes" $call | nindent 8 }}
{{- end }}

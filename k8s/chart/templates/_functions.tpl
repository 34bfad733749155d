{{/* Apache's function worker. Brokers embed none, so components.functions starts the separate one, too. */}}
{{- define "geminga.hasWorker" -}}
{{- if and .Values.components.broker (or .Values.components.function_worker .Values.components.functions) }}yes{{ end -}}
{{- end }}

{{/* Where brokers and proxies send calls about functions and connectors, as a dict in YAML */}}
{{- define "geminga.workerAddress" -}}
{{- if include "geminga.hasWorker" . }}
{{- $ports := .Values.function_worker.ports }}
{{- $host := include "geminga.tierName" (dict "root" . "tier" .Values.function_worker) }}
{{- if include "geminga.usesTls" (list . "function_worker") }}
functionWorkerWebServiceURLTLS: https://{{ $host }}:{{ $ports.https }}
{{- else }}
functionWorkerWebServiceURL: http://{{ $host }}:{{ $ports.http }}
{{- end }}
{{- end }}
{{- end }}

{{- define "geminga.hasPackages" -}}
{{- $packages := .Values.broker.packageManagement -}}
{{- if and .Values.components.broker ($packages).enabled (($packages).fileSystemStorage).enabled }}yes{{ end -}}
{{- end }}

{{/* Settings of broker.conf as a dict in YAML */}}
{{- define "geminga.packageSettings" -}}
{{- if include "geminga.hasPackages" . }}
enablePackagesManagement: true
packagesManagementStorageProvider: org.apache.pulsar.packages.management.storage.filesystem.FileSystemPackagesStorageProvider
STORAGE_PATH: {{ .Values.broker.packageManagement.fileSystemStorage.storagePath | quote }}
{{- end }}
{{- end }}

{{/* The image of Apache Pulsar for a key below images, in a list after the root */}}
{{- define "geminga.apacheImage" -}}
{{- $image := index (first .).Values.images (last .) | default dict -}}
{{ $image.repository | default "apachepulsar/pulsar" }}:{{ $image.tag | default "4.0.4" }}
{{- end }}

{{/* Keys of functions_worker.yml as a dict in YAML. As in Apache's image, _ separates the parts of a path. */}}
{{- define "geminga.workerSettings" -}}
{{- $v := .Values }}
{{- $urls := include "geminga.urls" (list . "broker") | fromYaml }}
{{- $brokers := include "geminga.tierName" (dict "root" . "tier" $v.broker) }}
{{- $instances := dict "service" (printf "pulsar://%s:%d" $brokers (int $v.broker.ports.pulsar)) "web" (printf "http://%s:%d" $brokers (int $v.broker.ports.http)) }}
{{- if or ($v.tls.function_instance).enabled (not (include "geminga.offersPlain" (list . "broker"))) }}{{ $instances = $urls }}{{ end }}
workerPort: {{ $v.function_worker.ports.http }}
pulsarFunctionsCluster: {{ include "geminga.clusterName" . | quote }}
pulsarServiceUrl: {{ $urls.service }}
pulsarWebServiceUrl: {{ $urls.web }}
configurationMetadataStoreUrl: {{ include "geminga.configurationStoreUrl" . | default (include "geminga.metadataStoreUrl" .) }}
numFunctionPackageReplicas: {{ min 2 (int $v.bookkeeper.replicaCount) }}
functionsWorkerEnablePackageManagement: {{ ($v.broker.packageManagement).enabled | default false }}
authenticateMetricsEndpoint: false
functionRuntimeFactoryClassName: org.apache.pulsar.functions.runtime.kubernetes.KubernetesRuntimeFactory
{{- range $key, $value := dict "submittingInsidePod" true "installUserCodeDependencies" true "pulsarRootDir" "/pulsar" "jobNamespace" (include "geminga.namespace" .) "pulsarDockerImageName" (include "geminga.apacheImage" (list . "functions")) "imagePullPolicy" (($v.images.functions).pullPolicy | default $v.defaultPullPolicy) "pulsarServiceUrl" $instances.service "pulsarAdminUrl" $instances.web }}
functionRuntimeFactoryConfigs_{{ $key }}: {{ $value | quote }}
{{- end }}
{{- if include "geminga.hasAuthority" . }}
useTls: {{ hasPrefix "https" $urls.web }}
brokerClientTrustCertsFilePath: /certificates/ca/ca.crt
tlsTrustCertsFilePath: /certificates/ca/ca.crt
{{- end }}
{{- if include "geminga.offersTls" (list . "function_worker") }}
tlsEnabled: true
workerPortTls: {{ $v.function_worker.ports.https }}
tlsCertificateFilePath: /certificates/function_worker/tls.crt
tlsKeyFilePath: /certificates/function_worker/tls.key
{{- end }}
{{- /* The providers of authentication find their keys below properties. */}}
{{- range $key, $value := include "geminga.authenticationSettings" . | replace ",org.apache.pulsar.broker.authentication.AuthenticationProviderBasic" "" | fromYaml }}
{{ if regexMatch "^(token|openID)" $key }}properties_{{ end }}{{ $key }}: {{ toJson $value }}
{{- end }}
{{- if $v.auth.authentication.enabled }}
brokerClientAuthenticationEnabled: true
{{- end }}
{{- range $key, $value := omit (include "geminga.authorizationSettings" . | fromYaml) "authenticateOriginalAuthData" }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}

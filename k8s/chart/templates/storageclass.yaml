{{- /* A volume with storageClass gets a class of its own, with the given provisioner and parameters. */}}
{{- range $component, $keys := dict "zookeeper" (list "data") "bookkeeper" (list "journal" "ledgers" "index" "common") }}
{{- $tier := index $.Values $component }}
{{- $volumes := list }}
{{- range $key := $keys }}
{{- $given := get $tier.volumes $key | default dict }}
{{- $volumes = append $volumes $given }}
{{- if and (has $key (list "journal" "ledgers")) $given.useMultiVolumes }}{{ $volumes = concat $volumes ($given.multiVolumes | default list) }}{{ end }}
{{- end }}
{{- range $volume := $volumes }}
{{- if and $volume.storageClass (not $volume.storageClassName) }}
{{- $call := dict "root" $ "tier" $tier }}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: {{ include "geminga.tierName" $call }}-{{ $volume.name }}
  labels:
    {{- include "geminga.labels" $call | nindent 4 }}
provisioner: {{ $volume.storageClass.provisioner }}
{{- with omit $volume.storageClass "provisioner" }}
parameters:
  {{- toYaml . | nindent 2 }}
{{- end }}
allowVolumeExpansion: true
reclaimPolicy: Retain
volumeBindingMode: WaitForFirstConsumer
{{- end }}
{{- end }}
{{- end }}

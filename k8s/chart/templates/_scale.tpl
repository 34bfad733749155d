{{/*
An object of the cluster as JSON, or {}. It takes a list of the root, apiVersion, kind and name. Rendered manifests must be the
same wherever they are made, so nothing is found for them.
*/}}
{{- define "geminga.found" -}}
{{- $root := first . -}}
{{- if $root.Values.renderedManifests }}{}{{ else -}}
{{ lookup (index . 1) (index . 2) (include "geminga.namespace" $root) (last .) | toJson }}
{{- end -}}
{{- end }}

{{/* The StatefulSet of a tier, likewise */}}
{{- define "geminga.running" -}}
{{ include "geminga.found" (list .root "apps/v1" (.kind | default "StatefulSet") (include "geminga.tierName" .)) }}
{{- end }}

{{/*
Whether spec.replicas can be left to the keeper or an autoscaler, so that no rollback restores it. A new StatefulSet then starts
with one pod. A running one falls back to one pod if Helm takes away a number that it has set, unless Helm applies on the
server's side and the number has a second owner.
*/}}
{{- define "geminga.mayOmitReplicas" -}}
{{- $running := include "geminga.running" . | fromJson -}}
{{- $applies := false -}}
{{- $helmOwns := false -}}
{{- $otherOwns := false -}}
{{- range dig "metadata" "managedFields" list $running -}}
{{- $owns := hasKey (dig "fieldsV1" "f:spec" dict .) "f:replicas" -}}
{{- if and (eq .manager "helm") (eq .operation "Apply") }}{{ $applies = true }}{{ $helmOwns = $owns -}}
{{- else if and $owns (ne .manager "helm") }}{{ $otherOwns = true }}{{ end -}}
{{- end -}}
{{- $wasOmitted := hasKey (dig "metadata" "annotations" dict $running) "geminga.io/replicas-omitted" -}}
{{- if or (not $running) $wasOmitted (and $applies (or $otherOwns (not $helmOwns))) }}yes{{ end -}}
{{- end }}

{{/* "replicas: NUMBER" of brokers and proxies, or nothing. An upgrade does not change the number of an autoscaler. */}}
{{- define "geminga.statelessReplicas" -}}
{{- if not .tier.autoscaling.enabled -}}
replicas: {{ .tier.replicaCount }}
{{- else if not (include "geminga.mayOmitReplicas" .) -}}
replicas: {{ include "geminga.running" . | fromJson | dig "spec" "replicas" 1 | int }}
{{- end -}}
{{- end }}

{{/* The annotations of a StatefulSet. "replicas" is its line of that name, or empty. */}}
{{- define "geminga.setAnnotations" -}}
{{- if not .replicas }}
geminga.io/replicas-omitted: "true"
{{- end }}
{{- with .tier.appAnnotations }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/*
"replicas: NUMBER" of a tier that stores data. With geminga keeper, it is left out or stays as it is, and the keeper changes it to
the one that is wanted. Otherwise fewer are refused until the StatefulSet has the annotation
geminga.io/drained-to=NUMBER@GENERATION. The generation makes it valid once: each change of the StatefulSet raises it.
"leave" has the command for one pod, with %d for its number and %n for the next one.
*/}}
{{- define "geminga.replicas" -}}
{{- $wanted := int .tier.replicaCount -}}
{{- $name := include "geminga.tierName" . -}}
{{- $namespace := include "geminga.namespace" .root -}}
{{- $running := include "geminga.running" . | fromJson -}}
{{- $now := dig "spec" "replicas" $wanted $running | int -}}
{{- $generation := dig "metadata" "generation" 0 $running | int -}}
{{- $allowed := dig "metadata" "annotations" "geminga.io/drained-to" "" $running | splitList "@" -}}
{{- if .root.Values.keeper.enabled }}{{ $wanted = $now }}{{ end -}}
{{- if and (eq (len $allowed) 2) (eq (last $allowed) (toString $generation)) -}}
{{- $now = min $now (first $allowed | int) | int -}}
{{- end -}}
{{- if lt $wanted $now -}}
{{- $steps := list -}}
{{- range $i := untilStep (sub $now 1 | int) (sub $wanted 1 | int) -1 -}}
{{- $steps = append $steps ($.leave | replace "%d" (toString $i) | replace "%n" (add1 $i | toString)) -}}
{{- end -}}
{{- fail (printf "\n\n%s has %d pods with data, and %d are wanted. Nothing was changed. Let the data move, then allow the change:\n\n%s\n  kubectl annotate -n %s statefulset %s --overwrite geminga.io/drained-to=%d@%d\n\nThen repeat this command. docs/kubernetes.md, \"Scaling\", says what to delete afterwards.\n" $name $now $wanted (join "\n" $steps) $namespace $name $wanted $generation) -}}
{{- end -}}
{{- if not (and .root.Values.keeper.enabled (include "geminga.mayOmitReplicas" .)) }}replicas: {{ $wanted }}{{ end -}}
{{- end }}

{{/*
The claims that a former StatefulSet of a tier has left, as JSON: "count" is the number of servers that they belong to, and
"beyond" names those that replicaCount leaves without a pod. While a StatefulSet exists, its number of pods says who has data.
A claim that never got a volume has none.
*/}}
{{- define "geminga.keptClaims" -}}
{{- $name := include "geminga.tierName" . -}}
{{- $count := 0 -}}
{{- $beyond := list -}}
{{- if not (include "geminga.running" . | fromJson) -}}
{{- range include "geminga.found" (list .root "v1" "PersistentVolumeClaim" "") | fromJson | dig "items" list -}}
{{- $isOwn := regexMatch (printf "^%s-.+-%s-[0-9]+$" (regexQuoteMeta $name) (regexQuoteMeta $name)) .metadata.name -}}
{{- $isEmpty := and (eq (dig "status" "phase" "" .) "Pending") (not (dig "spec" "volumeName" "" .)) (not (dig "spec" "dataSource" "" .)) -}}
{{- if and $isOwn (not $isEmpty) (not .metadata.deletionTimestamp) -}}
{{- $number := regexFind "[0-9]+$" .metadata.name | atoi -}}
{{- $count = max $count (add1 $number) -}}
{{- if ge $number (int $.tier.replicaCount) }}{{ $beyond = append $beyond .metadata.name }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- dict "count" $count "beyond" (sortAlpha $beyond) | toJson -}}
{{- end }}

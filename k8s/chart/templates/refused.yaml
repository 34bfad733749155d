{{- /*
Values of the official chart that Geminga cannot honour. An installation fails with all of the sentences at once, before
anything is changed. Misspelt values are found by values.schema.json.
*/}}
{{- $why := list }}
{{- $v := .Values }}

{{- /* COMPONENTS */}}
{{- if $v.components.oxia }}
{{- $why = append $why "components.oxia: metadata are kept by Geminga's metadata servers or by ZooKeeper. Remove it." }}
{{- end }}
{{- if and (include "geminga.hasWorker" .) ($v.functions).useBookieAsStateStore }}
{{- $why = append $why "functions.useBookieAsStateStore: bookies have no table service for the state of functions. Set it to false." }}
{{- end }}
{{- if dig "enabled" false ($v.standalone | default dict) }}
{{- $why = append $why "standalone.enabled: use replicaCount=1 for zookeeper, bookkeeper and broker instead. It needs 20 MB of memory." }}
{{- end }}
{{- range $name := concat (list $v.defaultPulsarImageRepository) (list (dig "zookeeper" "repository" "" $v.images) (dig "bookie" "repository" "" $v.images) (dig "broker" "repository" "" $v.images) (dig "autorecovery" "repository" "" $v.images) (dig "proxy" "repository" "" $v.images) (dig "toolset" "repository" "" $v.images)) | compact }}
{{- if regexMatch "(^|/)(apachepulsar|streamnative)/" $name }}
{{- $why = append $why (printf "%s is an image of Apache Pulsar: name the image of Geminga in defaultPulsarImageRepository." $name) }}
{{- end }}
{{- end }}

{{- /* NAMES: labels have 63 characters. Those of pods contain the name of their StatefulSet or Job, and a hash. */}}
{{- $suffixes := list "bookie-init-12345678" (printf "%s-1234567890" $v.zookeeper.component) (printf "%s-1234567890" $v.autorecovery.component) (printf "%s-1234567890" $v.bookkeeper.component) (printf "%s-1234567890" $v.broker.component) }}
{{- if include "geminga.hasWorker" . }}{{ $suffixes = append $suffixes (printf "%s-1234567890" $v.function_worker.component) }}{{ end }}
{{- $room := 62 }}
{{- range $suffixes }}{{ $room = min $room (sub 62 (len .)) }}{{ end }}
{{- if gt (len (include "geminga.fullname" .)) (int $room) }}
{{- $why = append $why (printf "The names of objects begin with %s, which may have %d characters. Set fullnameOverride to a shorter name." (include "geminga.fullname" .) $room) }}
{{- end }}

{{- /* RENDERED MANIFESTS AND THE KEEPER */}}
{{- if and $v.renderedManifests (not $v.keeper.enabled) (or $v.components.zookeeper $v.components.bookkeeper) }}
{{- $why = append $why "renderedManifests needs keeper.enabled=true: the keeper owns the number of pods and the size of volumes." }}
{{- end }}
{{- if and $v.renderedManifests (include "geminga.hasTokens" .) $v.auth.authentication.jwt.generateSecrets.enabled $v.auth.authentication.jwt.usingSecretKey }}
{{- $why = append $why "auth.authentication.jwt.generateSecrets: each rendering would make another key. Set usingSecretKey=false, or make the secrets yourself." }}
{{- end }}
{{- if and (not $v.keeper.enabled) (contains "\"growTo\":" (list $v.zookeeper.volumes $v.bookkeeper.volumes | toJson)) }}
{{- $why = append $why "growTo needs keeper.enabled=true. Without the keeper, change size." }}
{{- end }}

{{- /* THE OFFICIAL CHART: its bookies have the same names, and would be replaced at once by others that cannot read their files. */}}
{{- range list $v.zookeeper $v.bookkeeper }}
{{- $name := include "geminga.tierName" (dict "root" $ "tier" .) }}
{{- $labels := include "geminga.running" (dict "root" $ "tier" .) | fromJson | dig "metadata" "labels" dict }}
{{- if get $labels "chart" | toString | hasPrefix "pulsar-" }}
{{- $why = append $why (printf "%s belongs to the official chart. Install this chart under another name, see docs/from-pulsar.md, \"From the official Helm chart\"." $name) }}
{{- end }}
{{- end }}

{{- /* SECURITY */}}
{{- if and $v.secure $v.renderedManifests }}
{{- $why = append $why "secure: each rendering would make other keys and another password. With renderedManifests, use k8s/examples/tls-everywhere.yaml and generated-key-pair.yaml." }}
{{- end }}
{{- range $key, $tier := dict "zookeeper" $v.zookeeper "bookie" $v.bookkeeper }}
{{- with include "geminga.running" (dict "root" $ "tier" $tier) | fromJson }}
{{- $now := dig "metadata" "annotations" "geminga.io/tls-step" "0" . | atoi }}
{{- $wanted := include "geminga.tlsStep" (list $ $key) | atoi }}
{{- if or (gt $wanted (add1 $now)) (gt $now (add1 $wanted)) }}
{{- $next := index (list "" "offer" "use" "require") (ternary (add1 $now) (sub $now 1) (gt $wanted $now)) }}
{{- $why = append $why (printf "tls.%s: its pods restart one by one, and would not understand each other. Upgrade with TLS on and tls.stage=%s first." $key $next) }}
{{- end }}
{{- end }}
{{- end }}
{{- if and (include "geminga.offersTls" (list . "proxy")) (include "geminga.proxyServiceHasBrokers" .) }}
{{- $secret := include "geminga.certificateSecret" (list . "proxy") }}
{{- if not $v.tls.broker.enabled }}
{{- $why = append $why "tls.proxy: until now it gave the brokers TLS, as there were no proxies. Set tls.broker.enabled=true to keep that." }}
{{- end }}
{{- if not (or $v.secure $v.certs.internal_issuer.enabled $v.certs.issuers.ca.name (include "geminga.found" (list . "v1" "Secret" $secret) | fromJson)) }}
{{- $why = append $why (printf "tls.proxy: the new proxies need the secret %s. Make it, or set tls.proxy.cert_name=%s." $secret $v.tls.broker.cert_name) }}
{{- end }}
{{- end }}
{{- if ne ($v.tls.common.sanMode | default "wildcard") "wildcard" }}
{{- $why = append $why "tls.common.sanMode: certificates name the pods of a tier with a wildcard, as their number changes. Remove it, or make the secrets yourself." }}
{{- end }}
{{- if and (include "geminga.hasWorker" .) (not (include "geminga.offersPlain" (list . "bookie"))) (not ($v.broker.packageManagement).enabled) }}
{{- $why = append $why "tls.stage=require: the function worker stores archives on bookies without TLS. Turn on broker.packageManagement, or use tls.stage=standard." }}
{{- end }}
{{- range $tier, $settings := $v.tls }}
{{- if kindIs "map" $settings }}{{ if dig "cacerts" "enabled" false $settings }}
{{- $why = append $why (printf "tls.%s.cacerts: put all authorities into the secret %s (ca.crt) instead." $tier (include "geminga.caSecret" $)) }}
{{- end }}{{ end }}
{{- end }}
{{- $auth := $v.auth.authentication }}
{{- if and $auth.enabled (or $auth.provider (not (or $auth.jwt.enabled ($auth.openid).enabled))) }}
{{- $why = append $why "auth.authentication: brokers check tokens. Set jwt.enabled or openid.enabled to true, and remove provider." }}
{{- end }}
{{- if include "geminga.hasOpenId" . }}
{{- if not (and $auth.openid.openIDAllowedAudiences (or $auth.openid.openIDAllowedTokenIssuers (include "geminga.asksKubernetes" .))) }}
{{- $why = append $why "auth.authentication.openid needs openIDAllowedAudiences, and openIDAllowedTokenIssuers or openIDFallbackDiscoveryMode." }}
{{- end }}
{{- range $key := list "broker" "proxy" }}
{{- $given := (index $v $key).configData | default dict }}
{{- if and (index $v.components $key) (not $auth.jwt.enabled) (not (or $given.brokerClientAuthenticationPlugin $given.PULSAR_PREFIX_brokerClientAuthenticationPlugin)) }}
{{- $why = append $why (printf "auth.authentication.openid: each %s needs a login of its own. Set jwt.enabled=true, or brokerClientAuthenticationPlugin and its parameters in %s.configData." $key $key) }}
{{- end }}
{{- end }}
{{- end }}
{{- if dig "psp" false ($v.rbac | default dict) }}
{{- $why = append $why "rbac.psp: Kubernetes has no PodSecurityPolicy any more. Remove it." }}
{{- end }}

{{- /* NETWORK */}}
{{- if or $v.tcpPrefix $v.tlsPrefix }}
{{- $why = append $why "tcpPrefix, tlsPrefix: ports have fixed names. Remove them; current versions of Istio detect the protocol." }}
{{- end }}
{{- range $key, $service := dict "broker" $v.broker.service "broker.nng" ($v.broker.nng).service "proxy" $v.proxy.service "mqtt_front" $v.mqtt_front.service }}
{{- if and (include "geminga.leadsInside" $service) (eq (toString $service.clusterIP) "None") }}
{{- $why = append $why (printf "%s.service.type=%s needs an address in the cluster. Remove clusterIP=None, and delete the Service if it exists." $key $service.type) }}
{{- end }}
{{- end }}

{{- /* STORAGE AND METADATA */}}
{{- if $v.zookeeper.volumes.useSeparateDiskForTxlog }}
{{- $why = append $why "zookeeper.volumes.useSeparateDiskForTxlog: a metadata server has one volume. Set it to false." }}
{{- end }}
{{- if $v.zookeeper.externalZookeeperServerList }}
{{- $why = append $why "zookeeper.externalZookeeperServerList: set components.zookeeper=false and pulsar_metadata.userProvidedZookeepers instead." }}
{{- end }}
{{- $kept := dict }}
{{- range $key := list "zookeeper" "bookkeeper" }}
{{- if index $v.components $key }}
{{- $tier := index $v $key }}
{{- $claims := include "geminga.keptClaims" (dict "root" $ "tier" $tier) | fromJson }}
{{- $_ := set $kept $key $claims.count }}
{{- if $claims.beyond }}
{{- $why = append $why (printf "%s.replicaCount=%d: an earlier installation has left the data of %d servers, and these claims would have no pod: %s. Set %s.replicaCount=%d and scale in afterwards. Delete the claims only if their servers were drained or removed before." $key (int $tier.replicaCount) (int $claims.count) (join " " $claims.beyond) $key (int $claims.count)) }}
{{- end }}
{{- end }}
{{- end }}
{{- /* New servers have no data. If they are the majority, they can found a second, empty cluster. */}}
{{- $set := include "geminga.running" (dict "root" . "tier" $v.zookeeper) | fromJson }}
{{- $running := dig "spec" "replicas" (dig "zookeeper" 0 $kept) $set | int }}
{{- $wanted := int $v.zookeeper.replicaCount }}
{{- /* With one pod, the keeper may have yet to start the other servers of a new release. */}}
{{- if eq $running 1 }}{{ $running = dig "metadata" "annotations" "geminga.io/replicas" "1" $set | atoi }}{{ end }}
{{- if and $v.components.zookeeper (eq $running 1) (gt $wanted 1) }}
{{- $why = append $why (printf "zookeeper.replicaCount=%d: a cluster with one metadata server cannot grow. Install one with three." $wanted) }}
{{- else if and $v.components.zookeeper $running (ge $wanted (mul 2 $running | int)) }}
{{- $why = append $why (printf "zookeeper.replicaCount=%d: %d metadata servers have the data, and the new ones must be fewer. Add two first." $wanted $running) }}
{{- end }}
{{- if and (not $v.components.zookeeper) (not $v.pulsar_metadata.userProvidedZookeepers) }}
{{- $why = append $why "components.zookeeper=false needs pulsar_metadata.userProvidedZookeepers, such as zookeeper:2181." }}
{{- end }}
{{- if and ($v.broker.packageManagement).enabled (not (($v.broker.packageManagement).fileSystemStorage).enabled) }}
{{- $why = append $why "broker.packageManagement: brokers keep packages on a volume, not in BookKeeper. Set fileSystemStorage.enabled=true." }}
{{- end }}
{{- if $v.components.bookkeeper }}
{{- range $key := list "managedLedgerDefaultEnsembleSize" "managedLedgerDefaultWriteQuorum" "managedLedgerDefaultAckQuorum" }}
{{- $copies := dig $key (dig (printf "PULSAR_PREFIX_%s" $key) 0 ($v.broker.configData | default dict)) ($v.broker.configData | default dict) | toString | atoi }}
{{- if gt $copies (int $v.bookkeeper.replicaCount) }}
{{- $why = append $why (printf "broker.configData.%s=%d needs as many bookies, and bookkeeper.replicaCount is %d." $key $copies (int $v.bookkeeper.replicaCount)) }}
{{- end }}
{{- end }}
{{- end }}
{{- range $name := list "broker" "proxy" "mqtt_front" }}
{{- $given := include "geminga.settings" (dict "own" dict "tier" (index $v $name)) }}
{{- $reader := regexFind "(?m)^(haProxyProtocolEnabled|webServiceHaProxyProtocolEnabled|webServiceTrustXForwardedFor)=(?i:true)$" $given }}
{{- if and (index $v.components $name) $reader (not (regexMatch "(?m)^geminga[.]trustedProxyNetworks=." $given)) }}
{{- $why = append $why (printf "%s.configData has %s: list the load balancers and proxies in its geminga.trustedProxyNetworks." $name $reader) }}
{{- end }}
{{- end }}
{{- if $why }}
{{- fail (printf "\n\nThese values cannot be honoured:\n- %s\n" (join "\n- " $why)) }}
{{- end }}

{{- define "tidemark.protocol" -}}
  {{- if .Values.sasl.secret }}SASL_{{ end }}{{ if .Values.tls.secret }}SSL{{ else }}PLAINTEXT{{ end -}}
{{- end -}}

{{/* Not empty if the ServiceMonitor has no token to send. */}}
{{- define "tidemark.scrapedWithoutToken" -}}
  {{- if and .Values.serviceMonitor.enabled (not .Values.adminTokenSecret) }}true{{ end -}}
{{- end -}}

{{/* The settings that all nodes share, as a properties file. start.sh adds each node's own, and those from Secrets. */}}
{{- define "tidemark.settings" -}}
  {{- $v := .Values -}}
  {{- $ports := dict "CLIENT" 9092 "CONTROLLER" 9093 -}}
  {{- if $v.external.type }}{{ $_ := set $ports "EXTERNAL" 9094 }}{{ end -}}
  {{- $listeners := list }}{{ $protocols := list }}{{ $voters := list -}}
  {{- range $name, $port := $ports -}}
    {{- $listeners = append $listeners (printf "%s://:%d" $name $port) -}}
    {{- $protocols = append $protocols (printf "%s:%s" $name (include "tidemark.protocol" $)) -}}
  {{- end -}}
  {{- range $id := until (int $v.nodes) -}}
    {{- $voters = append $voters (printf "%d@%s-%d.%s:9093" $id (include "tidemark.name" $) $id (include "tidemark.domain" $)) -}}
  {{- end -}}

  {{- /* Existing volumes have their logs in this subdirectory, so log.dirs must never change. */ -}}
  {{- $fixed := dict "log.dirs" "/var/lib/kafka/data/logs" "tidemark.admin.listener" ":9464"
        "process.roles" "broker,controller" "controller.quorum.voters" (join "," $voters)
        "listeners" (join "," $listeners) "listener.security.protocol.map" (join "," $protocols)
        "controller.listener.names" "CONTROLLER" "inter.broker.listener.name" "CLIENT" -}}
  {{- $defaults := dict -}}
  {{- if $v.tls.secret -}}
    {{- $_ := merge $fixed (dict "ssl.keystore.type" "PEM" "ssl.keystore.location" "/run/tidemark/keystore.pem"
          "ssl.truststore.type" "PEM" "ssl.truststore.location" "/etc/tidemark/tls/ca.crt") -}}
  {{- end -}}
  {{- range $name := keys $ports -}}
    {{- if $v.tls.requireClientCertificate -}}
      {{- $_ := set $fixed (printf "listener.name.%s.ssl.client.auth" (lower $name)) "required" -}}
    {{- end -}}
    {{- if and $v.sasl.secret (ne $name "CONTROLLER") -}}
      {{- $_ := set $defaults (printf "listener.name.%s.sasl.enabled.mechanisms" (lower $name)) "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512" -}}
      {{- range $mechanism := list "scram-sha-256" "scram-sha-512" -}}
        {{- $_ := set $defaults (printf "listener.name.%s.%s.sasl.jaas.config" (lower $name) $mechanism)
              "org.apache.kafka.common.security.scram.ScramLoginModule required;" -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
  {{- if $v.sasl.secret -}}
    {{- $_ := merge $fixed (dict "sasl.enabled.mechanisms" "PLAIN" "sasl.mechanism.controller.protocol" "PLAIN"
          "sasl.mechanism.inter.broker.protocol" "PLAIN") -}}
  {{- end -}}
  {{- if $v.tls.adminPort }}{{ $_ := set $fixed "tidemark.admin.listener" "https://:9464" }}{{ end -}}
  {{- if $v.adminTokenSecret }}{{ $_ := set $fixed "tidemark.admin.token.file" "/etc/tidemark/admin/token" }}{{ end -}}
  {{- if $v.tiers.bucket -}}
    {{- $_ := merge $defaults (dict "remote.log.storage.system.enable" true "rsm.config.chunk.size" 4194304
          "remote.log.storage.manager.class.name" "io.aiven.kafka.tieredstorage.RemoteStorageManager"
          "rsm.config.storage.backend.class" "io.aiven.kafka.tieredstorage.storage.s3.S3Storage"
          "rsm.config.storage.s3.bucket.name" $v.tiers.bucket "rsm.config.storage.s3.region" $v.tiers.region
          "rsm.config.key.prefix" (required "set tiers.prefix to a prefix that no other cluster uses" $v.tiers.prefix)) -}}
    {{- with $v.tiers.endpoint }}{{ $_ := set $defaults "rsm.config.storage.s3.endpoint.url" . }}{{ end -}}
  {{- end -}}

  {{- $all := merge $defaults $fixed -}}
  {{- $others := list "node.id" "broker.id" "advertised.listeners" "log.dir" "metadata.log.dir"
        "controller.quorum.bootstrap.servers" "security.inter.broker.protocol" -}}
  {{- range $key, $value := $v.config -}}
    {{- if or (hasKey $fixed $key) (has $key $others) -}}
      {{- fail (printf "remove %s from config: the chart derives it from nodes, tls, sasl and external" $key) -}}
    {{- end -}}
    {{- $secret := or (regexMatch `(password|passphrase|secret|(secret|keystore|access)\.key|session\.token)$` $key)
          (and (hasSuffix "jaas.config" $key) (regexMatch `(?i)(password|secret|user_\S+)"?\s*=` (toString $value))) -}}
    {{- if and $secret $value (not (contains "${" (toString $value))) -}}
      {{- fail (printf "move %s from config to the Secret in configSecret: anyone who can view the pods can read config" $key) -}}
    {{- end -}}
    {{- if not (kindIs "invalid" $value) }}{{ $_ := set $all $key $value }}{{ end -}}
  {{- end -}}
  {{- /* The voters elect a leader before they have loaded any ACLs. */ -}}
  {{- if and $v.sasl.secret (get $all "authorizer.class.name") -}}
    {{- $_ := set $all "super.users" (printf "User:%s;%v" $v.sasl.nodeUser (get $all "super.users") | trimSuffix ";") -}}
  {{- else if and (gt (int $v.nodes) 1) (get $all "authorizer.class.name") (not (or (get $all "super.users") $v.configSecret)) -}}
    {{- fail "with ACLs the nodes would reject each other's requests: set sasl.secret, or add their principal to super.users" -}}
  {{- end -}}

  {{- /* toJson writes a number in full, where a template would write 6.048e+08. */ -}}
  {{- range $key, $value := $all -}}
    {{- $text := ternary (toString $value) (toJson $value) (kindIs "string" $value) -}}
    {{- printf "%s=%s\n" $key ($text | replace `\` `\\` | replace "\n" `\n` | replace "\r" `\r`) -}}
  {{- end -}}
{{- end -}}

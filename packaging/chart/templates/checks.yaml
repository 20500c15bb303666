{{- /* The rules that span several values. A schema error could not explain the remedy. */ -}}
{{- $v := .Values -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "tidemark.name" .) -}}
{{- $nodes := dig "spec" "selector" "matchLabels" "tidemark/nodes" (toString $v.nodes) $running -}}
{{- $pods := add $v.nodes $v.extraBrokers | int -}}
{{- if ne $nodes (toString $v.nodes) -}}
  {{- fail (printf "keep nodes=%s: the voters are fixed. For another number, install a second release and copy the topics" $nodes) -}}
{{- else if and $v.extraBrokers (eq $nodes "1") -}}
  {{- fail "extraBrokers needs nodes=3: with one controller, the whole cluster would depend on one pod" -}}
{{- else if and $v.tls.requireClientCertificate (not $v.tls.secret) -}}
  {{- fail "tls.requireClientCertificate needs tls.secret" -}}
{{- else if and .Values.tls.adminPort (not .Values.tls.secret) -}}
  {{- fail "tls.adminPort needs tls.secret" -}}
{{- else if and $v.sasl.secret (not (or $v.tls.secret $v.sasl.encryptedNetwork)) -}}
  {{- fail "the passwords in sasl.secret would travel unencrypted: set tls.secret, or sasl.encryptedNetwork=true if a service mesh or a VPN encrypts every connection" -}}
{{- else if and (or $v.tiers.prefix $v.tiers.endpoint $v.tiers.secret) (not $v.tiers.bucket) -}}
  {{- fail "the values in tiers need tiers.bucket" -}}
{{- else if and $v.external.sourceRanges (ne $v.external.type "LoadBalancer") -}}
  {{- fail "external.sourceRanges needs external.type=LoadBalancer" -}}
{{- else if and $v.external.nodes (not $v.external.type) -}}
  {{- fail "external.nodes needs external.type" -}}
{{- else if and $v.external.type (ne (len $v.external.nodes) $pods) -}}
  {{- fail (printf "external.nodes needs a host and a port for each pod, so %v entries" $pods) -}}
{{- else if and $v.external.type (not (or $v.sasl.secret $v.tls.requireClientCertificate $v.external.allowAnonymous)) -}}
  {{- fail "anybody outside could read and delete all topics: set sasl.secret, tls.requireClientCertificate or external.allowAnonymous" -}}
{{- end -}}
{{- $addresses := list -}}
{{- range $v.external.nodes }}{{ $addresses = append $addresses (printf "%s:%v" .host .port) }}{{ end -}}
{{- if ne (len (uniq $addresses)) (len $addresses) -}}
  {{- fail "each entry of external.nodes needs a different host or port: clients must be able to choose a node" -}}
{{- end -}}
{{- if include "tidemark.scrapedWithoutToken" . -}}
  {{- /* "helm template" cannot read configSecret, so start.sh checks that again. */ -}}
  {{- $secret := dict -}}
  {{- with $v.configSecret }}{{ $secret = dig "data" dict (lookup "v1" "Secret" $.Release.Namespace .) }}{{ end -}}
  {{- range $key := list "authorizer.class.name" "tidemark.admin.token.file" -}}
    {{- $inArgs := regexMatch (printf `(?m)(^|=)\s*%s\s*=[ \t]*\S` (regexQuoteMeta $key)) (join "\n" $v.extraArgs) -}}
    {{- if or (get (default dict $v.config) $key) (get $secret $key | b64dec | trim) $inArgs -}}
      {{- fail (printf "with %s, the ServiceMonitor gets no metrics of topics and groups without the admin token: set adminTokenSecret to a Secret with the key token, which also enables the web UI, or disable serviceMonitor" $key) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

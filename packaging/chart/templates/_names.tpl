{{/*
The name must suit a Service, and leave 11 of a label's 63 characters for the hash of a revision. A release whose name
does not gets a hash, which keeps similar names apart.
*/}}
{{- define "tidemark.name" -}}
  {{- $name := ternary .Release.Name (print .Release.Name "-tidemark") (contains "tidemark" .Release.Name) -}}
  {{- if not (regexMatch "^[a-z][-a-z0-9]{0,51}$" $name) -}}
    {{- $name = printf "tidemark-%.34s-%.8s" (replace "." "-" .Release.Name) (sha256sum .Release.Name) -}}
  {{- end -}}
  {{- .Values.fullnameOverride | default $name -}}
{{- end -}}

{{/* Each pod has the address POD.DOMAIN. */}}
{{- define "tidemark.domain" -}}
  {{- include "tidemark.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain -}}
{{- end -}}

{{- define "tidemark.selector" -}}
app.kubernetes.io/name: tidemark
app.kubernetes.io/instance: {{ include "tidemark.name" . | quote }}
{{- end -}}

{{- define "tidemark.labels" -}}
{{ include "tidemark.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
app.kubernetes.io/version: {{ .Chart.AppVersion | replace "+" "_" | trunc 63 | trimAll "-_." | quote }}
{{- end -}}

{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "tidemark.name" . | quote }}
  labels: {{- merge (include "tidemark.labels" . | fromYaml) .Values.serviceMonitor.labels | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "tidemark.selector" . | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - port: admin
      interval: {{ .Values.serviceMonitor.interval }}
      # The alerts and the dashboard expect one job for each cluster, with a name that begins with "tidemark".
      relabelings:
        - {action: replace, targetLabel: job, replacement: tidemark/{{ .Release.Namespace }}/{{ include "tidemark.name" . }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
      {{- if .Values.tls.adminPort }}
      scheme: https
      tlsConfig:
        ca: {secret: {name: {{ quote .Values.tls.secret }}, key: ca.crt}}
        # Prometheus connects to IP addresses, and all pods have the same certificate.
        serverName: {{ include "tidemark.name" . }}-0.{{ include "tidemark.domain" . }}
      {{- end }}
      {{- with .Values.adminTokenSecret }}
      authorization: {credentials: {name: {{ quote . }}, key: token}}
      {{- end }}
{{- end }}

{{- $name := include "tidemark.name" . }}
{{- $v := .Values }}
{{- $selector := include "tidemark.selector" . | fromYaml }}
{{- /* A selector cannot change, so Kubernetes itself rejects a change to the number of nodes. */}}
{{- $fixedSelector := merge (dict "tidemark/nodes" (toString $v.nodes)) $selector }}
{{- $pods := add $v.nodes $v.extraBrokers | int }}
{{- $scripts := (.Files.Glob "scripts/*").AsConfig }}
{{- $secrets := dict "config" $v.configSecret "tls" $v.tls.secret "users" $v.sasl.secret "admin" $v.adminTokenSecret }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ quote $name }}
  labels: {{- include "tidemark.labels" . | nindent 4 }}
  annotations: {{ toJson $v.serviceAccountAnnotations }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-scripts
  labels: {{- include "tidemark.labels" . | nindent 4 }}
data: {{- $scripts | nindent 2 }}
  {{- /* Each extra broker's external address, if any. In the pod template, a new one would restart all pods. */}}
  {{- range $id := untilStep (int $v.nodes) $pods 1 }}
  broker-{{ $id }}: "{{ range $i, $node := $v.external.nodes }}{{ if eq $i $id }}{{ .host }}:{{ .port }}{{ end }}{{ end }}"
  {{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote $name }}
  labels: {{- include "tidemark.labels" . | nindent 4 }}
spec:
  replicas: {{ $pods }}
  serviceName: {{ $name }}-nodes
  podManagementPolicy: Parallel # a pod becomes ready only when the controllers have a quorum
  # Without a partition, a pod that is deleted before its turn returns with the old template.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
  selector:
    matchLabels: {{- toYaml $fixedSelector | nindent 6 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ $v.storage.size }}}}
        {{- with $v.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
  template:
    metadata:
      labels: {{- merge (include "tidemark.labels" . | fromYaml) $fixedSelector $v.podLabels | toYaml | nindent 8 }}
      # The settings are in the pod template, so a change causes a rolling restart and reaches one pod at a time.
      {{- $own := dict "tidemark/settings" (include "tidemark.settings" .) "tidemark/scripts" (sha256sum $scripts) }}
      annotations: {{- merge $own $v.podAnnotations | toYaml | nindent 8 }}
    spec:
      serviceAccountName: {{ quote $name }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      shareProcessNamespace: true # the pod's first process then reaps what the probes and the hook leave behind
      terminationGracePeriodSeconds: {{ $v.terminationGracePeriodSeconds }}
      securityContext: {{- toYaml $v.podSecurityContext | nindent 8 }}
      {{- range $field := list "nodeSelector" "tolerations" "priorityClassName" }}
      {{- with get $v $field }}
      {{ $field }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      {{- with $v.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      affinity:
        {{- with $v.nodeAffinity }}
        nodeAffinity: {{ toJson . }}
        {{- end }}
        podAntiAffinity:
          {{- if eq $v.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {{ toJson $selector }}}}
          {{- end }}
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
            - weight: 100
              podAffinityTerm: {topologyKey: {{ . }}, labelSelector: {matchLabels: {{ toJson $selector }}}}
            {{- end }}
      containers:
        - name: tidemark
          {{- $repository := required "set image.repository to where you have pushed tidemark-image.tar" $v.image.repository }}
          image: "{{ $repository }}:{{ $v.image.tag | default (replace "+" "_" .Chart.AppVersion) }}"
          imagePullPolicy: {{ $v.image.pullPolicy }}
          command: [bash, /etc/tidemark/scripts/start.sh, --log-level={{ $v.log.level }}, --log-format={{ $v.log.format }}]
          {{- with $v.extraArgs }}
          args: {{ toJson . }}
          {{- end }}
          env:
            - {name: NODES, value: "{{ $v.nodes }}"}
            - {name: DOMAIN, value: {{ include "tidemark.domain" . }}}
            - {name: PROTOCOL, value: {{ include "tidemark.protocol" . }}}
            {{- if $v.sasl.secret }}
            - {name: NODE_USER, value: {{ quote $v.sasl.nodeUser }}}
            {{- end }}
            {{- if and $v.configSecret (include "tidemark.scrapedWithoutToken" .) }}
            - {name: SCRAPED_WITHOUT_TOKEN, value: "true"}
            {{- end }}
            {{- range $id, $node := $v.external.nodes }}
            {{- if lt $id (int $v.nodes) }}
            - {name: EXTERNAL_{{ $id }}, value: "{{ $node.host }}:{{ $node.port }}"}
            {{- end }}
            {{- end }}
            {{- if $v.tiers.secret }}
            {{- range list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" }}
            - {name: {{ . }}, valueFrom: {secretKeyRef: {name: {{ quote $v.tiers.secret }}, key: {{ . }}}}}
            {{- end }}
            {{- end }}
            {{- range $v.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - {name: client, containerPort: 9092}
            - {name: controller, containerPort: 9093}
            {{- if $v.external.type }}
            - {name: external, containerPort: 9094}
            {{- end }}
            - {name: admin, containerPort: 9464}
          # A pod is not ready before this probe has passed, so an update waits until the replicas are in sync. Then the
          # probe ends, and a busy cluster keeps its pods in the Service. It never gives up on a long recovery.
          startupProbe:
            exec: {command: [bash, /etc/tidemark/scripts/in-sync.sh]}
            periodSeconds: 3
            timeoutSeconds: 60
            failureThreshold: 1000000
          readinessProbe: {httpGet: {path: /ready, port: admin}, periodSeconds: 5, timeoutSeconds: 5}
          livenessProbe: {httpGet: {path: /live, port: admin}, periodSeconds: 10, timeoutSeconds: 10, failureThreshold: 6}
          {{- if gt (int $v.nodes) 1 }}
          lifecycle:
            preStop:
              exec: {command: [bash, /etc/tidemark/scripts/await-others.sh, "{{ sub $v.terminationGracePeriodSeconds 60 }}"]}
          {{- end }}
          terminationMessagePolicy: FallbackToLogsOnError
          resources: {{- toYaml $v.resources | nindent 12 }}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            - {name: run, mountPath: /run/tidemark}
            - {name: tmp, mountPath: /tmp}
            - {name: scripts, mountPath: /etc/tidemark/scripts, readOnly: true}
            - {name: settings, mountPath: /etc/tidemark/settings, readOnly: true}
            {{- range $volume, $secret := $secrets }}
            {{- if $secret }}
            - {name: {{ $volume }}, mountPath: /etc/tidemark/{{ $volume }}, readOnly: true}
            {{- end }}
            {{- end }}
            {{- range $v.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - {name: run, emptyDir: {medium: Memory}} # it holds passwords
        - {name: tmp, emptyDir: {}}
        - {name: scripts, configMap: {name: {{ $name }}-scripts}}
        - name: settings
          downwardAPI:
            items: [{path: server.properties, fieldRef: {fieldPath: "metadata.annotations['tidemark/settings']"}}]
        {{- range $volume, $secret := $secrets }}
        {{- if $secret }}
        - {name: {{ $volume }}, secret: {secretName: {{ quote $secret }}, defaultMode: 288}} # 0440
        {{- end }}
        {{- end }}
        {{- range $v.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
{{- if gt (int $v.nodes) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ quote $name }}
  labels: {{- include "tidemark.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- toYaml $selector | nindent 6 }}
{{- end }}

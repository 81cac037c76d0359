{{- $name := include "hyperkv.name" . }}
{{- $replicas := int .Values.replicas }}
{{- $factor := int ((include "hyperkv.settings" . | fromYaml).replication_factor | default 3) }}
{{- if and .Values.cluster (gt $replicas 0) (lt $replicas $factor) }}
{{- fail (printf "replicas is %d, and a cluster needs replication_factor (%d) nodes: raise it, or set cluster to false for a single server" $replicas $factor) }}
{{- end }}
{{- if and (not .Values.cluster) (gt $replicas 1) }}
{{- fail "without a cluster each pod would have other data: set replicas to 1" }}
{{- end }}
{{- range $label, $_ := .Values.podLabels }}
{{- if hasKey (include "hyperkv.labels" $ | fromYaml) $label }}{{ fail (printf "podLabels.%s: the chart sets this itself" $label) }}{{ end }}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels:
    {{- include "hyperkv.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-headless
  replicas: {{ $replicas }}
  podManagementPolicy: Parallel
  minReadySeconds: 5
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      app: {{ $name }}
  template:
    metadata:
      labels:
        {{- include "hyperkv.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        checksum/config: {{ include "hyperkv.config" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "hyperkv.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ int .Values.terminationGracePeriodSeconds }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ .Values.spread.zones }}
          labelSelector:
            matchLabels:
              app: {{ $name }}
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: {{ .Values.spread.hosts }}
          labelSelector:
            matchLabels:
              app: {{ $name }}
      {{- if or (.Values.volumePermissions).enabled .Values.extraInitContainers }}
      initContainers:
        {{- if (.Values.volumePermissions).enabled }}
        - {{ include "hyperkv.volumePermissions" . | indent 10 | trim }}
        {{- end }}
        {{- with .Values.extraInitContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- end }}
      containers:
        - name: hyperkv
          {{- include "hyperkv.container" . | nindent 10 }}
            - {name: data, mountPath: /data}
          args: [serve, --config, /etc/hyperkv/hyperkv.yaml]
          env:
            - name: HYPERKV_NODE_ID
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- if .Values.cluster }}
            - name: HYPERKV_NODE_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - name: HYPERKV_CLUSTER_ANNOUNCE_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: HYPERKV_CLUSTER_ANNOUNCE_HOSTNAME
              value: $(HYPERKV_NODE_ID).{{ $name }}-headless.$(POD_NAMESPACE).svc
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: metrics, containerPort: 8080}
            - {name: raft, containerPort: 7000}
            {{- if (.Values.sentinel).enabled }}
            - {name: sentinel, containerPort: 26379}
            {{- end }}
          {{- include "hyperkv.probes" . | nindent 10 }}
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
  {{- include "hyperkv.claims" . | nindent 2 }}

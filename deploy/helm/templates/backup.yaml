{{- $backup := .Values.backup | default dict }}
{{- if $backup.to }}
{{- $labels := merge (dict "app" (include "hyperkv.backupName" .)) (include "hyperkv.labels" . | fromYaml) -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $labels.app }}
  labels:
    {{- toYaml $labels | nindent 4 }}
spec:
  {{- /* Nobody calls the follower, so there is no such Service. */}}
  serviceName: {{ $labels.app }}
  replicas: 1
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app: {{ $labels.app }}
  template:
    metadata:
      labels:
        {{- merge (dict) $labels (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      annotations:
        checksum/config: {{ include "hyperkv.followerConfig" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "hyperkv.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ int .Values.terminationGracePeriodSeconds }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      {{- /* A rule that keeps the nodes apart could leave no host for a further pod. */}}
      {{- with (.Values.affinity).nodeAffinity }}
      affinity:
        nodeAffinity:
          {{- toYaml . | nindent 10 }}
      {{- end }}
      {{- if (.Values.volumePermissions).enabled }}
      initContainers:
        - {{ include "hyperkv.volumePermissions" . | indent 10 | trim }}
      {{- end }}
      containers:
        - name: hyperkv
          {{- include "hyperkv.followerContainer" . | nindent 10 }}
          args: [serve]
          ports:
            - {name: metrics, containerPort: 8080}
          {{- include "hyperkv.probes" . | nindent 10 }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
        - name: backup
          {{- include "hyperkv.followerContainer" . | nindent 10 }}
          {{- $keep := ternary (list "--keep" $backup.keep) list (not (empty $backup.keep)) }}
          args: {{ concat (list "backup" "/data" "--to" $backup.to "--every" "1m") $keep ($backup.extraArgs | default list) | toJson }}
          {{- with $backup.existingSecret }}
          envFrom:
            - secretRef: {name: {{ quote . }}}
          {{- end }}
          resources:
            requests: {cpu: 50m, memory: 128Mi}
            limits: {cpu: "1", memory: 512Mi}
  {{- include "hyperkv.claims" . | nindent 2 }}
{{- end }}

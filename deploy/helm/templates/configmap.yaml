apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "hyperkv.name" . }}-config
  labels:
    {{- include "hyperkv.labels" . | nindent 4 }}
data:
  hyperkv.yaml: |
    {{- include "hyperkv.config" . | nindent 4 }}
  {{- if (.Values.backup).to }}
  follower.yaml: |
    {{- include "hyperkv.followerConfig" . | nindent 4 }}
  {{- end }}

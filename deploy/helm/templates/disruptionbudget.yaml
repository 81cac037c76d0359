{{- if .Values.cluster -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "hyperkv.name" . }}
  labels:
    {{- include "hyperkv.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: {{ include "hyperkv.name" . }}
{{- end }}

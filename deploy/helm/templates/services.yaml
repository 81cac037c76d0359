{{- $name := include "hyperkv.name" . -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-headless
  labels:
    {{- include "hyperkv.labels" . | nindent 4 }}
    app.kubernetes.io/component: headless
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app: {{ $name }}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    - {name: metrics, port: 8080, targetPort: metrics}
    - {name: raft, port: 7000, targetPort: raft}
    {{- if (.Values.sentinel).enabled }}
    - {name: sentinel, port: 26379, targetPort: sentinel}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-service
  labels:
    {{- include "hyperkv.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    app: {{ $name }}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    {{- if (.Values.sentinel).enabled }}
    - {name: sentinel, port: 26379, targetPort: sentinel}
    {{- end }}
    {{- if eq .Values.service.type "ClusterIP" }}
    - {name: metrics, port: 8080, targetPort: metrics}
    {{- end }}

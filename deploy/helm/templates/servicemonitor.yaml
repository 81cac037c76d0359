{{- $monitor := .Values.serviceMonitor | default dict }}
{{- if $monitor.enabled }}
{{- $name := include "hyperkv.name" . -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels:
    {{- merge (dict) ($monitor.labels | default dict) (include "hyperkv.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  {{- /* The headless Service only: it has the admin port under every service.type, and both would scrape each pod twice. */}}
  selector:
    matchLabels:
      app: {{ $name }}
      app.kubernetes.io/component: headless
  endpoints:
    - port: metrics
      path: /metrics
      {{- with $monitor.interval }}
      interval: {{ quote . }}
      {{- end }}
      {{- with $monitor.scrapeTimeout }}
      scrapeTimeout: {{ quote . }}
      {{- end }}
      relabelings:
        {{- /* HyperKVDown needs "hyperkv" in the job. Alerts group by job and instance, and a pod keeps its name but not its address. */}}
        - action: replace
          targetLabel: job
          replacement: {{ printf "%s/%s" .Release.Namespace (ternary $name (printf "hyperkv-%s" $name) (contains "hyperkv" $name)) | quote }}
        - action: replace
          targetLabel: instance
          sourceLabels: [__meta_kubernetes_pod_name]
        {{- with $monitor.relabelings }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with $monitor.metricRelabelings }}
      metricRelabelings:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}

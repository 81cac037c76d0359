apiVersion: v1
kind: Pod
metadata:
  name: {{ include "hyperkv.name" . }}-test
  labels:
    app: {{ include "hyperkv.name" . }}-test
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  {{- include "hyperkv.pod" . | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: test
      {{- include "hyperkv.container" . | nindent 6 }}
      args: [{{ ternary "cluster, status" "health" .Values.cluster }}, --host, {{ include "hyperkv.name" . }}-service]
      {{- with .Values.extraEnv }}
      env:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      resources:
        requests: {cpu: 50m, memory: 64Mi}
        limits: {cpu: 500m, memory: 128Mi}

{{- if and .Values.auth.existingSecret .Values.auth.password }}
{{- fail "auth.password and auth.existingSecret exclude each other" }}
{{- end }}
{{- if not .Values.auth.existingSecret }}
{{- $kept := (lookup "v1" "Secret" .Release.Namespace (include "hyperkv.secret" .)).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "hyperkv.secret" . }}
  labels:
    {{- include "hyperkv.labels" . | nindent 4 }}
type: Opaque
data:
  auth-password: {{ .Values.auth.password | b64enc | default (get $kept "auth-password") | default (randAlphaNum 32 | b64enc) | quote }}
  cluster-password: {{ get $kept "cluster-password" | default (randAlphaNum 32 | b64enc) | quote }}
{{- end }}

{{- $auth := .Values.auth | default dict }}
{{- if and $auth.existingSecret (or $auth.password $auth.clusterPassword) }}
{{- fail "auth.existingSecret and a password in auth exclude each other" }}
{{- end }}
{{- if not $auth.existingSecret }}
{{- $kept := (lookup "v1" "Secret" .Release.Namespace (include "hyperkv.secret" .)).data | default dict }}
{{- $clients := $auth.password | default "" | b64enc | default (get $kept "auth-password") }}
{{- $nodes := $auth.clusterPassword | default "" | b64enc | default (get $kept "cluster-password") }}
{{- /* Without an API server, where even the list of Secrets is empty, nothing is kept: each render must give the same password. */}}
{{- if and (not $nodes) $auth.password }}
  {{- if not (lookup "v1" "Secret" .Release.Namespace "") }}
    {{- $nodes = printf "cluster-password %s %s" (include "hyperkv.name" .) $auth.password | sha256sum | trunc 32 | b64enc }}
  {{- end }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "hyperkv.secret" . }}
  labels:
    {{- include "hyperkv.labels" . | nindent 4 }}
type: Opaque
data:
  auth-password: {{ $clients | default (randAlphaNum 32 | b64enc) | quote }}
  cluster-password: {{ $nodes | default (randAlphaNum 32 | b64enc) | quote }}
{{- end }}

{{- $policy := .Values.networkPolicy | default dict }}
{{- if $policy.enabled }}
{{- $name := include "hyperkv.name" . -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "hyperkv.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      app: {{ $name }}
  policyTypes: [Ingress]
  ingress:
    {{- /* Nodes need the client port of other nodes too, to forward commands. */}}
    - from:
        - podSelector:
            matchLabels:
              app: {{ $name }}
    - from:
        - podSelector:
            matchLabels:
              app: {{ $name }}-test
        {{- if (.Values.backup).to }}
        - podSelector:
            matchLabels:
              app: {{ include "hyperkv.backupName" . }}
        {{- end }}
      ports:
        - {protocol: TCP, port: 6379}
    {{- range $value, $port := dict "clientsFrom" 6379 "adminFrom" 8080 }}
    {{- /* A rule with an empty "from" would admit everybody, so an empty list gives no rule. */}}
    {{- with dig $value (list (dict "podSelector" dict)) $policy }}
    - from:
        {{- toYaml . | nindent 8 }}
      ports:
        - {protocol: TCP, port: {{ $port }}}
        {{- if and (eq $value "clientsFrom") ($.Values.sentinel).enabled }}
        - {protocol: TCP, port: 26379}
        {{- end }}
    {{- end }}
    {{- end }}
    {{- with $policy.extraIngress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- if (.Values.backup).to }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "hyperkv.backupName" . }}
  labels:
    {{- include "hyperkv.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      app: {{ include "hyperkv.backupName" . }}
  policyTypes: [Ingress]
  {{- with dig "adminFrom" (list (dict "podSelector" dict)) $policy }}
  ingress:
    - from:
        {{- toYaml . | nindent 8 }}
      ports:
        - {protocol: TCP, port: 8080}
  {{- end }}
{{- end }}
{{- end }}

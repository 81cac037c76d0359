{{/* The name of the StatefulSet, with which all others begin. Kubernetes adds 11 characters to it for a label of 63. */}}
{{- define "hyperkv.name" -}}
{{- ternary .Release.Name (printf "hyperkv-%s" .Release.Name) (hasPrefix "hyperkv" .Release.Name) | replace "." "-" | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{- define "hyperkv.labels" -}}
app: {{ include "hyperkv.name" . }}
app.kubernetes.io/name: hyperkv
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "hyperkv.secret" -}}
{{- .Values.auth.existingSecret | default (printf "%s-secret" (include "hyperkv.name" .)) -}}
{{- end }}

{{/* The configuration file: the settings on which the other templates rely, and then the user's. */}}
{{- define "hyperkv.config" -}}
{{- $own := dict "host" "* -::*" "port" 6379 "metrics_host" "0.0.0.0" "metrics_port" 8080 "enable_metrics" true "metrics_tls" false
      "data_dir" "/data" "auth_password_file" "/etc/hyperkv-secret/auth-password" "enable_clustering" .Values.cluster }}
{{- if .Values.cluster }}
  {{- $own = merge $own (dict "cluster_name" (include "hyperkv.name" .) "cluster_port" 7000
        "cluster_join" (printf "%s-headless" (include "hyperkv.name" .)) "cluster_password_file" "/etc/hyperkv-secret/cluster-password") }}
{{- end }}
{{- $config := deepCopy .Values.config }}
{{- if .Values.tls.existingSecret }}
  {{- $own = merge $own (dict "enable_tls" true "tls_cluster" .Values.cluster
        "tls_cert" "/etc/hyperkv-tls/tls.crt" "tls_key" "/etc/hyperkv-tls/tls.key" "tls_ca" "/etc/hyperkv-tls/ca.crt") }}
  {{- if not (hasKey $config "tls_auth_clients") }}{{ $_ := set $config "tls_auth_clients" "no" }}{{ end }}
{{- end }}
{{- range $name, $value := $config }}
  {{- /* Helm reads "no" without quotes as false, which is not among the words of cluster_proxy. */}}
  {{- if kindIs "bool" $value }}{{ $_ := set $config $name (ternary "yes" "no" $value) }}{{ end }}
  {{- if or (hasKey $own $name) (hasKey $own (printf "%s_file" $name)) (eq $name "node_id") }}
    {{- fail (printf "config.%s: the chart sets this itself" $name) }}
  {{- end }}
{{- end -}}
{{ toYaml $own }}

{{ if $config }}{{ toYaml $config }}{{ end }}
{{- end }}

{{/* What the server and the pod of "helm test" have in common. */}}
{{- define "hyperkv.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $name, $value := dict "imagePullSecrets" .Values.image.pullSecrets "nodeSelector" .Values.nodeSelector "tolerations" .Values.tolerations }}
{{- if $value }}
{{ $name }}:
  {{- toYaml $value | nindent 2 }}
{{- end }}
{{- end }}
volumes:
  - name: config
    configMap:
      name: {{ include "hyperkv.name" . }}-config
  - name: secret
    secret:
      secretName: {{ include "hyperkv.secret" . | quote }}
      defaultMode: 288
      items:
        - {key: auth-password, path: auth-password}
        {{- if .Values.cluster }}
        - {key: cluster-password, path: cluster-password}
        {{- end }}
  - name: tmp
    emptyDir: {}
  {{- with .Values.tls.existingSecret }}
  - name: tls
    secret:
      secretName: {{ quote . }}
      defaultMode: 288
  {{- end }}
  {{- with .Values.extraVolumes }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{/* Ends with the mounts, so that more can follow. */}}
{{- define "hyperkv.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
volumeMounts:
  - {name: config, mountPath: /etc/hyperkv, readOnly: true}
  - {name: secret, mountPath: /etc/hyperkv-secret, readOnly: true}
  - {name: tmp, mountPath: /tmp}
  {{- if .Values.tls.existingSecret }}
  - {name: tls, mountPath: /etc/hyperkv-tls, readOnly: true}
  {{- end }}
  {{- with .Values.extraVolumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

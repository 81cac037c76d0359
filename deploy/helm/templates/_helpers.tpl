{{/*
"helm upgrade --reuse-values" keeps the values.yaml of the installed chart, so every template
must also render when the values that an older chart lacks are missing.
*/}}

{{- define "hyperkv.application" -}}
{{- .Values.nameOverride | default "hyperkv" -}}
{{- end }}

{{/* The name of the StatefulSet, with which all others begin. Kubernetes adds 11 characters to it for a label of 63. */}}
{{- define "hyperkv.name" -}}
{{- $application := include "hyperkv.application" . -}}
{{- .Values.fullnameOverride | default (ternary .Release.Name (printf "%s-%s" $application .Release.Name) (hasPrefix $application .Release.Name)) | replace "." "-" | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{/* The StatefulSet of the follower, and the label "app" of its pod, by which no Service or disruption budget selects it. */}}
{{- define "hyperkv.backupName" -}}
{{- include "hyperkv.name" . | trunc 44 | trimSuffix "-" }}-backup
{{- end }}

{{- define "hyperkv.labels" -}}
app: {{ include "hyperkv.name" . }}
app.kubernetes.io/name: {{ include "hyperkv.application" . | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "hyperkv.secret" -}}
{{- (.Values.auth).existingSecret | default (printf "%s-secret" (include "hyperkv.name" .)) -}}
{{- end }}

{{/* Empty for the namespace's default ServiceAccount. */}}
{{- define "hyperkv.serviceAccount" -}}
{{- $account := .Values.serviceAccount | default dict -}}
{{- if $account.name }}{{ $account.name }}{{ else if $account.create }}{{ include "hyperkv.name" . }}{{ end -}}
{{- end }}

{{- define "hyperkv.image" -}}
{{- if .Values.image.digest -}}
{{ .Values.image.repository }}@{{ .Values.image.digest }}
{{- else -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end -}}
{{- end }}

{{/* The user's settings as YAML, each under its one name in HyperKV: the server refuses a setting that a file has twice. */}}
{{- define "hyperkv.settings" -}}
{{- $known := .Files.Get "settings.yaml" | fromYaml }}
{{- $settings := dict }}
{{- $spelled := dict }}
{{- range $given, $value := .Values.config }}
  {{- if not (kindIs "invalid" $value) }}
    {{- $name := $given | lower | replace "-" "_" }}
    {{- $name = get $known.aliases $name | default $name }}
    {{- /* Helm reads "no" without quotes as false, which is not among the words of cluster_proxy. */}}
    {{- if kindIs "bool" $value }}{{ $value = ternary "yes" "no" $value }}{{ end }}
    {{- if and (has $name $known.unavailable) (ne (toString $value) "no") }}
      {{- fail (printf "config.%s is not available in HyperKV: remove it" $given) }}
    {{- end }}
    {{- /* HyperKV's own name may be a default of values.yaml, so another spelling wins over it. */}}
    {{- if ne $name $given }}
      {{- with get $spelled $name }}{{ fail (printf "config.%s and config.%s are the same setting: keep one" . $given) }}{{ end }}
      {{- $_ := set $spelled $name $given }}
    {{- end }}
    {{- if or (ne $name $given) (not (hasKey $spelled $name)) }}{{ $_ := set $settings $name $value }}{{ end }}
  {{- end }}
{{- end }}
{{- toYaml $settings }}
{{- end }}

{{/* The configuration file: the settings on which the other templates rely, and then the user's. */}}
{{- define "hyperkv.config" -}}
{{- $own := dict "host" "* -::*" "port" 6379 "metrics_host" "0.0.0.0" "metrics_port" 8080 "enable_metrics" true "metrics_tls" false
      "data_dir" "/data" "auth_password_file" "/etc/hyperkv-secret/auth-password" "enable_clustering" .Values.cluster }}
{{- if .Values.cluster }}
  {{- $own = merge $own (dict "cluster_name" (include "hyperkv.name" .) "cluster_port" 7000
        "cluster_join" (printf "%s-headless" (include "hyperkv.name" .)) "cluster_password_file" "/etc/hyperkv-secret/cluster-password") }}
{{- end }}
{{- $config := include "hyperkv.settings" . | fromYaml }}
{{- if and .Values.cluster .Values.crossSlot }}
  {{- if eq (toString $config.cluster_allow_cross_slot) "yes" }}{{ $_ := unset $config "cluster_allow_cross_slot" }}{{ end }}
  {{- $own = merge $own (dict "cluster_allow_cross_slot" true) }}
{{- end }}
{{- if (.Values.sentinel).enabled }}
  {{- if not .Values.cluster }}{{ fail "sentinel.enabled needs a cluster: set cluster to true" }}{{ end }}
  {{- if eq (toString $config.cluster_proxy) "no" }}{{ fail "sentinel.enabled needs config.cluster_proxy keys or all" }}{{ end }}
  {{- if eq (toString $config.cluster_allow_cross_slot) "yes" }}{{ $_ := unset $config "cluster_allow_cross_slot" }}{{ end }}
  {{- $own = merge $own (dict "sentinel_port" 26379 "sentinel_name" (.Values.sentinel.masterName | default "mymaster") "cluster_allow_cross_slot" true) }}
  {{- if dig "usePassword" true .Values.sentinel }}{{ $_ := set $own "sentinel_password_file" "/etc/hyperkv-secret/auth-password" }}{{ end }}
{{- else if hasKey $config "sentinel_port" }}
  {{- fail "config.sentinel_port: the chart sets this itself: use sentinel.enabled" }}
{{- end }}
{{- if (.Values.tls).existingSecret }}
  {{- $own = merge $own (dict "enable_tls" true "tls_cluster" .Values.cluster
        "tls_cert" "/etc/hyperkv-tls/tls.crt" "tls_key" "/etc/hyperkv-tls/tls.key" "tls_ca" "/etc/hyperkv-tls/ca.crt") }}
  {{- if not (hasKey $config "tls_auth_clients") }}{{ $_ := set $config "tls_auth_clients" "no" }}{{ end }}
{{- end }}
{{- range $name, $value := $config }}
  {{- if eq $name "auth_password" }}
    {{- fail "config.auth_password: the chart sets this itself, also as requirepass: use auth.password" }}
  {{- else if or (hasKey $own $name) (hasKey $own (printf "%s_file" $name)) (eq $name "node_id") }}
    {{- fail (printf "config.%s: the chart sets this itself, under any of its names" $name) }}
  {{- else if and $.Values.cluster (eq $name "replicaof") $value }}
    {{- fail "config.replicaof: a node of a cluster does not start with it: set cluster to false, or send REPLICAOF" }}
  {{- end }}
{{- end -}}
{{ toYaml $own }}

{{ if $config }}{{ toYaml $config }}{{ end }}
{{- end }}

{{/* The follower's configuration file: that of a node, without what makes it a part of a cluster or a site, and with an AOF. */}}
{{- define "hyperkv.followerConfig" -}}
{{- $name := include "hyperkv.name" . }}
{{- $config := dict "replicaof" (printf "%s-0.%s-headless 6379" $name $name) "masterauth_file" "/etc/hyperkv-secret/auth-password"
      "tls_replication" (not (empty (.Values.tls).existingSecret)) }}
{{- range $setting, $value := include "hyperkv.config" . | fromYaml }}
  {{- if not (or (hasKey $config $setting) (regexMatch "^(cluster_|node_|sentinel_|site_|master)|^(enable_clustering|tls_cluster|replication_factor|aof_enabled|shutdown_delay)$" $setting)) }}
    {{- $_ := set $config $setting $value }}
  {{- end }}
{{- end }}
{{- toYaml $config }}
{{- end }}

{{/* What the server, the follower and the pod of "helm test" have in common. */}}
{{- define "hyperkv.pod" -}}
automountServiceAccountToken: {{ (.Values.serviceAccount).automountToken | default false }}
{{- with include "hyperkv.serviceAccount" . }}
serviceAccountName: {{ quote . }}
{{- /* Kubernetes fills in this deprecated alias, and restores the name from it. Unless Helm owns the alias too, a rollback leaves pods with a deleted account. */}}
serviceAccount: {{ quote . }}
{{- end }}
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
  {{- with (.Values.tls).existingSecret }}
  - name: tls
    secret:
      secretName: {{ quote . }}
      defaultMode: 288
  {{- end }}
  {{- with .Values.extraVolumes }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{/* The init container of volumePermissions. DAC_OVERRIDE lets chown enter folders that only the server's user may read. */}}
{{- define "hyperkv.volumePermissions" -}}
{{- $user := .Values.podSecurityContext | default dict }}
{{- if not $user.runAsUser }}
  {{- fail "volumePermissions needs podSecurityContext.runAsUser, which becomes the owner of the volume" }}
{{- end -}}
name: volume-permissions
image: {{ .Values.volumePermissions.image | default "busybox:1.37" | quote }}
command: [chown, -hR, "{{ int64 $user.runAsUser }}:{{ int64 ($user.fsGroup | default $user.runAsGroup | default $user.runAsUser) }}", /data]
securityContext:
  runAsUser: 0
  runAsNonRoot: false
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
    add: [CHOWN, DAC_OVERRIDE]
volumeMounts:
  - {name: data, mountPath: /data}
terminationMessagePolicy: FallbackToLogsOnError
{{- with .Values.volumePermissions.resources }}
resources:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* Ends with the mounts, so that more can follow. */}}
{{- define "hyperkv.container" -}}
image: {{ include "hyperkv.image" . | quote }}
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
  {{- if (.Values.tls).existingSecret }}
  - {name: tls, mountPath: /etc/hyperkv-tls, readOnly: true}
  {{- end }}
  {{- with .Values.extraVolumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{/* What the two containers of the follower's pod have in common. */}}
{{- define "hyperkv.followerContainer" -}}
{{ include "hyperkv.container" . }}
  - {name: data, mountPath: /data}
env:
  - {name: HYPERKV_CONFIG, value: /etc/hyperkv/follower.yaml}
  {{- with .Values.extraEnv }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
terminationMessagePolicy: FallbackToLogsOnError
{{- end }}

{{- define "hyperkv.probes" -}}
startupProbe:
  httpGet: {path: /startupz, port: metrics}
  periodSeconds: 2
  timeoutSeconds: 5
  failureThreshold: 900
readinessProbe:
  httpGet: {path: /readyz, port: metrics}
  periodSeconds: 2
  timeoutSeconds: 5
  failureThreshold: 3
livenessProbe:
  httpGet: {path: /livez, port: metrics}
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 6
{{- end }}

{{- define "hyperkv.claims" -}}
volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      accessModes: [ReadWriteOnce]
      {{- with .Values.persistence.storageClass }}
      storageClassName: {{ quote . }}
      {{- end }}
      resources:
        requests:
          storage: {{ .Values.persistence.size | quote }}
{{- end }}

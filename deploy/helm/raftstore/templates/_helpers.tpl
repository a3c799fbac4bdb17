{{/* The name of the StatefulSet and the client service. Kubernetes cannot create the pods of a StatefulSet whose name has more than 52 characters. */}}
{{- define "raftstore.name" -}}
{{ contains "raftstore" .Release.Name | ternary .Release.Name (print .Release.Name "-raftstore") | replace "." "-" | trunc 52 | trimSuffix "-" }}
{{- end }}

{{/* The DNS name of the headless service. A pod's name is POD.THIS. */}}
{{- define "raftstore.peers" -}}
{{ include "raftstore.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "raftstore.scheme" -}}
{{ .Values.insecure | ternary "http" "https" }}
{{- end }}

{{- define "raftstore.selector" -}}
app.kubernetes.io/name: raftstore
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: server
{{- end }}

{{- define "raftstore.labels" -}}
app.kubernetes.io/name: raftstore
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ print .Chart.Name "-" .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* The number of members before this upgrade; 0 if there is no StatefulSet, or Helm cannot reach Kubernetes. The config map has the last value of replicas,
even if somebody has stopped the pods with kubectl scale. */}}
{{- define "raftstore.previousReplicas" -}}
{{- $name := include "raftstore.name" . }}
{{- $pods := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "replicas" 0 }}
{{- lookup "v1" "ConfigMap" .Release.Namespace $name | dig "data" "replicas" 0 | max $pods }}
{{- end }}

{{/* What the server's pods and the scale-down job have in common. */}}
{{- define "raftstore.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- range $key := list "serviceAccountName" "priorityClassName" "nodeSelector" "tolerations" }}
{{- with get $.Values $key }}
{{ dict $key . | toYaml }}
{{- end }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- end }}

{{- define "raftstore.container" -}}
image: {{ print .Values.image.repository ":" (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
# The last line of the log says why a program exited, and what to do.
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The credentials of a member: their volumes, their mounts, and the variables that make kvctl use them. */}}
{{- define "raftstore.credentialVolumes" -}}
{{- with .Values.tls.secretName }}
- {name: tls, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
{{- end }}
{{- with .Values.membersTokenSecret }}
- {name: members, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
{{- end }}
{{- end }}

{{- define "raftstore.credentialMounts" -}}
{{- if .Values.tls.secretName }}
- {name: tls, mountPath: /etc/raftstore/tls, readOnly: true}
{{- end }}
{{- if .Values.membersTokenSecret }}
- {name: members, mountPath: /etc/raftstore/members, readOnly: true}
{{- end }}
{{- end }}

{{- define "raftstore.kvctlEnv" -}}
{{- if .Values.tls.secretName }}
- {name: KVCTL_CACERT, value: /etc/raftstore/tls/ca.crt}
- {name: KVCTL_CERT, value: /etc/raftstore/tls/tls.crt}
- {name: KVCTL_KEY, value: /etc/raftstore/tls/tls.key}
{{- end }}
{{- end }}

{{/* What the server's container and the restore container have in common. */}}
{{- define "raftstore.memberContainer" -}}
{{ include "raftstore.container" . }}
env:
  - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
  - {name: REPLICAS, valueFrom: {configMapKeyRef: {name: {{ include "raftstore.name" . }}, key: replicas}}}
  - {name: KVCTL_ENDPOINTS, value: "{{ include "raftstore.scheme" . }}://$(POD_NAME).{{ include "raftstore.peers" . }}:7400"}
  {{- include "raftstore.kvctlEnv" . | indent 2 }}
  {{- with .Values.extraEnv }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- with .Values.backup.credentialsSecret }}
envFrom:
  - secretRef: {name: {{ quote . }}}
{{- end }}
resources: {{- toYaml .Values.resources | nindent 2 }}
volumeMounts:
  - {name: data, mountPath: /var/lib/raftstore}
  - {name: tmp, mountPath: /tmp}
  {{- include "raftstore.credentialMounts" . | indent 2 }}
  {{- if .Values.backup.keySecret }}
  - {name: backup-key, mountPath: /etc/raftstore/backup, readOnly: true}
  {{- end }}
  {{- if .Values.backup.claimName }}
  - {name: backups, mountPath: {{ quote .Values.backup.to }}}
  {{- end }}
{{- end }}

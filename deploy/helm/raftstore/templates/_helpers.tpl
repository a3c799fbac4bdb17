{{/* In a context with IsReadReplica, these helpers describe the read replicas instead of the voters. */}}

{{/* The name of the StatefulSet and the client service. Kubernetes cannot create the pods of a StatefulSet whose name has more than 52 characters. */}}
{{- define "raftstore.name" -}}
{{- $name := contains "raftstore" .Release.Name | ternary .Release.Name (print .Release.Name "-raftstore") | replace "." "-" }}
{{- if .IsReadReplica }}{{ $name | trunc 47 | trimSuffix "-" }}-read{{ else }}{{ $name | trunc 52 | trimSuffix "-" }}{{ end }}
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
app.kubernetes.io/component: {{ if .IsReadReplica }}read-replica{{ else }}server{{ end }}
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

{{/* The values that Kubernetes does not let an existing StatefulSet change. */}}
{{- define "raftstore.persistence" -}}
size={{ .Values.persistence.size }},storageClass={{ .Values.persistence.storageClass }}
{{- end }}

{{/* What the server's pods and the jobs have in common. */}}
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

{{/* Not empty if the members fetch the keys of Kubernetes from its API server. That of EKS may not list the keys that sign the tokens. */}}
{{- define "raftstore.fetchesKeys" -}}
{{- if and (.Values.access).enabled (not .Values.access.kubernetes.jwks) (not (regexMatch "^https://oidc[.-]eks\\." .Values.access.kubernetes.issuer)) -}}
true
{{- end }}
{{- end }}

{{/* The volumes of voters and read replicas, besides their data. */}}
{{- define "raftstore.memberVolumes" }}
- {name: tmp, emptyDir: {}}
{{- include "raftstore.credentialVolumes" . }}
{{- with .Values.dataKeySecret }}
- {name: data-key, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
{{- end }}
{{- if include "raftstore.fetchesKeys" . }}
- {name: kubernetes-token, projected: {sources: [{serviceAccountToken: {path: token}}]}}
{{- end }}
{{- end }}

{{/* The addresses of the voters, for KVCTL_ENDPOINTS. */}}
{{- define "raftstore.endpoints" -}}
{{- range $i := until (int .Values.replicas) }}
{{- if $i }},{{ end }}{{ include "raftstore.scheme" $ }}://{{ include "raftstore.name" $ }}-{{ $i }}.{{ include "raftstore.peers" $ }}:7400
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
  {{- if not .IsReadReplica }}
  - {name: REPLICAS, valueFrom: {configMapKeyRef: {name: {{ include "raftstore.name" . }}, key: replicas}}}
  {{- end }}
  # Kubernetes copies this label from the node when it schedules the pod. Without the label, the member has no zone.
  - {name: RAFTSTORE_ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}}
  - {name: KVCTL_ENDPOINTS, value: "{{ include "raftstore.scheme" . }}://$(POD_NAME).{{ include "raftstore.peers" . }}:7400"}
  {{- include "raftstore.kvctlEnv" . | indent 2 }}
  {{- range $name, $value := dict "AWS_REGION" .Values.backup.region "AWS_ROLE_ARN" .Values.backup.roleArn "AWS_ENDPOINT_URL_STS" .Values.backup.stsEndpoint }}
  {{- if $value }}
  - {name: {{ $name }}, value: {{ quote $value }}}
  {{- end }}
  {{- end }}
  {{- if .Values.backup.roleArn }}
  - {name: AWS_WEB_IDENTITY_TOKEN_FILE, value: /etc/raftstore/s3-token/token}
  {{- end }}
  {{- if .Values.backup.caSecret }}
  - {name: AWS_CA_BUNDLE, value: /etc/raftstore/s3-ca/ca.crt}
  {{- end }}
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
  {{- if .Values.dataKeySecret }}
  - {name: data-key, mountPath: /etc/raftstore/data, readOnly: true}
  {{- end }}
  {{- if include "raftstore.fetchesKeys" . }}
  - {name: kubernetes-token, mountPath: /etc/raftstore/kubernetes, readOnly: true}
  {{- end }}
  {{- if .Values.backup.keySecret }}
  - {name: backup-key, mountPath: /etc/raftstore/backup, readOnly: true}
  {{- end }}
  {{- if .Values.backup.caSecret }}
  - {name: s3-ca, mountPath: /etc/raftstore/s3-ca, readOnly: true}
  {{- end }}
  {{- if .Values.backup.roleArn }}
  - {name: s3-token, mountPath: /etc/raftstore/s3-token, readOnly: true}
  {{- end }}
  {{- if .Values.backup.claimName }}
  - {name: backups, mountPath: {{ quote .Values.backup.to }}}
  {{- end }}
  {{- with .Values.extraVolumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{/* The flags that voters and read replicas have in common. */}}
{{- define "raftstore.serverArgs" -}}
{{- $name := include "raftstore.name" . }}
{{- $peers := include "raftstore.peers" . }}
{{- $scheme := include "raftstore.scheme" . -}}
- --name=$(POD_NAME)
# A subdirectory, because the root of a volume may hold other files, and other users may be able to read it.
- --data=/var/lib/raftstore/data
- --listen={{ $scheme }}://{{ .Values.listenAddress }}:7400
- --advertise={{ $scheme }}://$(POD_NAME).{{ $peers }}:7400
- --metrics-listen=http://{{ .Values.listenAddress }}:7401
{{- if not (or (.Values.metrics).enabled .Values.serviceMonitor.enabled) }}
- --probes-only
{{- end }}
- --peer-listen={{ .Values.listenAddress }}:7500
- --peer-advertise=$(POD_NAME).{{ $peers }}:7500
{{- if .Values.insecure }}
{{- $service := print $name "." .Release.Namespace }}
{{- $hosts := list $name $service (print $service ".svc") (print $service ".svc." .Values.clusterDomain) }}
- --insecure
- --allowed-hosts={{ concat $hosts .Values.allowedHosts | join "," }}
{{- else }}
- --tls-cert=/etc/raftstore/tls/tls.crt
- --tls-key=/etc/raftstore/tls/tls.key
- --tls-client-ca=/etc/raftstore/tls/ca.crt
- --tls-client-auth={{ .Values.tls.clientAuth }}
- --peer-tls-cert=/etc/raftstore/tls/tls.crt
- --peer-tls-key=/etc/raftstore/tls/tls.key
- --peer-tls-ca=/etc/raftstore/tls/ca.crt
{{- end }}
{{- if .Values.membersTokenSecret }}
- --join-token-file=/etc/raftstore/members/token
{{- end }}
{{- if .Values.dataKeySecret }}
- --data-key-file=/etc/raftstore/data/key
{{- end }}
{{- if include "raftstore.fetchesKeys" . }}
- --issuer-token-file=https://kubernetes.default.svc=/etc/raftstore/kubernetes/token
{{- end }}
{{- end }}

{{- define "raftstore.portsAndProbes" -}}
ports:
  - {name: client, containerPort: 7400}
  - {name: metrics, containerPort: 7401}
  - {name: peer, containerPort: 7500}
# /livez also passes while a node loads its data or has no quorum, so no startup probe is needed.
livenessProbe:
  httpGet: {path: /livez, port: metrics}
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 6
# Three failures take longer than an election.
readinessProbe:
  httpGet: {path: /readyz, port: metrics}
  periodSeconds: 2
  timeoutSeconds: 2
  failureThreshold: 3
# Keep serving until the client service has stopped sending new connections to this pod.
lifecycle:
  preStop:
    sleep: {seconds: 3}
{{- end }}

{{- define "raftstore.spread" -}}
affinity:
  podAntiAffinity:
    {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "raftstore.selector" . | fromYaml)) }}
    {{- if eq .Values.spread.nodes "required" }}
    requiredDuringSchedulingIgnoredDuringExecution: {{- list $term | toYaml | nindent 6 }}
    {{- else }}
    preferredDuringSchedulingIgnoredDuringExecution: {{- list (dict "weight" 100 "podAffinityTerm" $term) | toYaml | nindent 6 }}
    {{- end }}
topologySpreadConstraints:
  - topologyKey: topology.kubernetes.io/zone
    maxSkew: 1
    whenUnsatisfiable: {{ eq .Values.spread.zones "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
    labelSelector:
      matchLabels: {{- include "raftstore.selector" . | nindent 8 }}
{{- end }}

{{/* The service for clients, and the headless service that gives each pod a name. */}}
{{- define "raftstore.services" -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "raftstore.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "raftstore.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "raftstore.selector" . | nindent 4 }}
  ports:
    - {name: client, port: 7400, targetPort: client}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "raftstore.name" . }}-peers
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "raftstore.labels" . | nindent 4 }}
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  # The pods must find each other before they can become ready.
  publishNotReadyAddresses: true
  selector: {{- include "raftstore.selector" . | nindent 4 }}
  ports:
    - {name: client, port: 7400, targetPort: client}
    - {name: metrics, port: 7401, targetPort: metrics}
    - {name: peer, port: 7500, targetPort: peer}
{{- end }}

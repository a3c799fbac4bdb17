{{- if (.Values.readReplicas).count }}
{{- $voters := print (include "raftstore.scheme" .) "://" (include "raftstore.name" .) "." .Release.Namespace ".svc." .Values.clusterDomain ":7400" }}

{{- /* The replicas have the voters' values, except for these. They take no backups, and may share a Kubernetes node. */}}
{{- $own := .Values.readReplicas }}
{{- $values := deepCopy .Values }}
{{- $_ := set $values "backup" dict }}
{{- $_ := set $values "spread" (dict "nodes" "preferred" "zones" .Values.spread.zones) }}
{{- $_ := set $values "resources" ($own.resources | default .Values.resources) }}
{{- $_ := set $values "service" (dict "type" (($own.service).type | default "ClusterIP") "annotations" ($own.service).annotations) }}
{{- with dict "IsReadReplica" true "Values" $values "Release" .Release "Chart" .Chart }}
{{- $name := include "raftstore.name" . }}
{{- include "raftstore.services" . }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "raftstore.labels" . | nindent 4 }}
spec:
  replicas: {{ $own.count }}
  serviceName: {{ $name }}-peers
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "raftstore.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "raftstore.selector" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "raftstore.pod" . | nindent 6 }}
      {{- include "raftstore.spread" . | nindent 6 }}
      {{- with .Values.extraInitContainers }}
      initContainers: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: raftstore
          {{- include "raftstore.memberContainer" . | nindent 10 }}
          args:
            {{- include "raftstore.serverArgs" . | nindent 12 }}
            - --join={{ $voters }}
            - --read-replica
            # The data ends with the pod, and so does the membership. That is why scaling down needs no job.
            - --leave-on-stop
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          {{- include "raftstore.portsAndProbes" . | nindent 10 }}
        {{- with .Values.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
        - {name: data, emptyDir: {}}
        {{- include "raftstore.memberVolumes" . | indent 8 }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
{{- end }}

{{- $name := include "raftstore.name" . }}
{{- $peers := include "raftstore.peers" . }}
{{- $backup := .Values.backup -}}
# The pod template does not contain the number of replicas, so scaling restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "raftstore.labels" . | nindent 4 }}
data:
  replicas: {{ quote .Values.replicas }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "raftstore.labels" . | nindent 4 }}
  annotations:
    raftstore/persistence: {{ include "raftstore.persistence" . | quote }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-peers
  # No pod is ready without a quorum, so the pods must start together. Updates still restart one pod at a time.
  podManagementPolicy: Parallel
  minReadySeconds: 5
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
      {{- if or .Values.extraInitContainers .Values.restore.enabled }}
      initContainers:
        {{- with .Values.extraInitContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- if .Values.restore.enabled }}
        - name: restore
          {{- include "raftstore.memberContainer" . | nindent 10 }}
          command: [/usr/bin/kvctl, backup, restore]
          args:
            - {{ quote $backup.to }}
            - --name=$(POD_NAME)
            - --data=/var/lib/raftstore/data
            - --peer=$(POD_NAME).{{ $peers }}:7500
            {{- with $backup.s3Endpoint }}
            - {{ print "--s3-endpoint=" . | quote }}
            {{- end }}
            {{- if $backup.keySecret }}
            - --key-file=/etc/raftstore/backup/key
            {{- end }}
            {{- if .Values.dataKeySecret }}
            - --data-key-file=/etc/raftstore/data/key
            {{- end }}
            {{- range .Values.restore.args }}
            - {{ quote . }}
            {{- end }}
        {{- end }}
      {{- end }}
      containers:
        - name: raftstore
          {{- include "raftstore.memberContainer" . | nindent 10 }}
          args:
            {{- include "raftstore.serverArgs" . | nindent 12 }}
            - --discover=dns://{{ $peers }}:7500
            # A new cluster forms only if all volumes are empty.
            - --bootstrap-expect=$(REPLICAS)
            - --rejoin
            # A pod keeps its name, and replaces its own member. So no pod is a spare: each one that is added becomes a voter.
            - --dead-member-timeout=none
            {{- with .Values.leaderZones }}
            - {{ print "--leader-zones=" (join "," .) | quote }}
            {{- end }}
            {{- if $backup.to }}
            {{- range $flag, $value := dict "to" $backup.to "interval" $backup.interval "keep" $backup.keep "s3-endpoint" $backup.s3Endpoint }}
            {{- if $value }}
            - {{ print "--backup-" $flag "=" $value | quote }}
            {{- end }}
            {{- end }}
            {{- range $period, $count := dict "hourly" $backup.keepHourly "daily" $backup.keepDaily "weekly" $backup.keepWeekly }}
            {{- /* 0 is a value too. */}}
            {{- if regexMatch "^[0-9]+$" (toString $count) }}
            - --backup-keep-{{ $period }}={{ $count }}
            {{- end }}
            {{- end }}
            {{- if $backup.keySecret }}
            - --backup-key-file=/etc/raftstore/backup/key
            {{- end }}
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          {{- include "raftstore.portsAndProbes" . | nindent 10 }}
        {{- with .Values.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
        {{- include "raftstore.memberVolumes" . | indent 8 }}
        {{- with $backup.keySecret }}
        - {name: backup-key, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
        {{- end }}
        {{- with $backup.caSecret }}
        - {name: s3-ca, secret: {secretName: {{ quote . }}, items: [{key: ca.crt, path: ca.crt}]}}
        {{- end }}
        {{- if $backup.roleArn }}
        - name: s3-token
          projected:
            sources:
              - serviceAccountToken: {path: token, audience: {{ $backup.tokenAudience | default "sts.amazonaws.com" | quote }}}
        {{- end }}
        {{- with $backup.claimName }}
        - {name: backups, persistentVolumeClaim: {claimName: {{ quote . }}}}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}

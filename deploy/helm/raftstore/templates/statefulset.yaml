{{- $name := include "raftstore.name" . }}
{{- $peers := include "raftstore.peers" . }}
{{- $scheme := include "raftstore.scheme" . }}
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
      affinity:
        podAntiAffinity:
          {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "raftstore.selector" . | fromYaml)) }}
          {{- if eq .Values.spread.nodes "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: {{- list $term | toYaml | nindent 12 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution: {{- list (dict "weight" 100 "podAffinityTerm" $term) | toYaml | nindent 12 }}
          {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ eq .Values.spread.zones "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector:
            matchLabels: {{- include "raftstore.selector" . | nindent 14 }}
      {{- if .Values.restore.enabled }}
      initContainers:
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
            {{- range .Values.restore.args }}
            - {{ quote . }}
            {{- end }}
      {{- end }}
      containers:
        - name: raftstore
          {{- include "raftstore.memberContainer" . | nindent 10 }}
          args:
            - --name=$(POD_NAME)
            # A subdirectory, because the root of a volume may hold other files, and other users may be able to read it.
            - --data=/var/lib/raftstore/data
            - --listen={{ $scheme }}://{{ .Values.listenAddress }}:7400
            - --advertise={{ $scheme }}://$(POD_NAME).{{ $peers }}:7400
            - --metrics-listen=http://{{ .Values.listenAddress }}:7401
            - --peer-listen={{ .Values.listenAddress }}:7500
            - --peer-advertise=$(POD_NAME).{{ $peers }}:7500
            - --discover=dns://{{ $peers }}:7500
            # A new cluster forms only if all volumes are empty.
            - --bootstrap-expect=$(REPLICAS)
            - --rejoin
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
            {{- if $backup.to }}
            {{- range $flag, $value := dict "to" $backup.to "interval" $backup.interval "keep" $backup.keep "s3-endpoint" $backup.s3Endpoint }}
            {{- if $value }}
            - {{ print "--backup-" $flag "=" $value | quote }}
            {{- end }}
            {{- end }}
            {{- if $backup.keySecret }}
            - --backup-key-file=/etc/raftstore/backup/key
            {{- end }}
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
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
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- include "raftstore.credentialVolumes" . | indent 8 }}
        {{- with $backup.keySecret }}
        - {name: backup-key, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
        {{- end }}
        {{- with $backup.claimName }}
        - {name: backups, persistentVolumeClaim: {claimName: {{ quote . }}}}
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

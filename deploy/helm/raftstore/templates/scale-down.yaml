{{- $name := include "raftstore.name" . }}
{{- $members := list }}
{{- range until (int .Values.replicas) }}
{{- $members = printf "%s-%d" $name . | append $members }}
{{- end -}}
# Removes the surplus members before Kubernetes deletes their pods. If the job fails, Helm leaves the pods as they are.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-scale-down
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "raftstore.labels" . | nindent 4 }}
  annotations:
    # Other upgrades skip the job, so that they can repair a cluster that is down. A rollback is not rendered again, so it always runs the job.
    helm.sh/hook: pre-rollback{{ if gt (include "raftstore.previousReplicas" . | int) (int .Values.replicas) }},pre-upgrade{{ end }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 2
  # A refusal is final. Other failures are retried.
  podFailurePolicy:
    rules:
      - {action: FailJob, onExitCodes: {operator: In, values: [3, 7]}}
  template:
    metadata:
      {{- $labels := dict "app.kubernetes.io/component" "scale-down" }}
      labels: {{- merge $labels (include "raftstore.selector" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
    spec:
      {{- include "raftstore.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: kvctl
          {{- include "raftstore.container" . | nindent 10 }}
          command: [/usr/bin/kvctl, member, retain]
          args:
            {{- toYaml $members | nindent 12 }}
            {{- if eq (len $members) 1 }}
            - --force
            {{- end }}
            {{- if .Values.membersTokenSecret }}
            - --token-file=/etc/raftstore/members/token
            {{- end }}
          env:
            - {name: KVCTL_ENDPOINTS, value: {{ include "raftstore.endpoints" . | quote }}}
            {{- include "raftstore.kvctlEnv" . | indent 12 }}
          resources:
            requests: {cpu: 50m}
            limits: {memory: 128Mi}
          volumeMounts: {{- include "raftstore.credentialMounts" . | indent 12 }}
      volumes: {{- include "raftstore.credentialVolumes" . | indent 8 }}

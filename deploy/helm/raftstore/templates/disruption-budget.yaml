{{- if gt (int .Values.replicas) 1 -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "raftstore.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "raftstore.labels" . | nindent 4 }}
spec:
  # Also for five members, which then survive a failure during a drain.
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "raftstore.selector" . | nindent 6 }}
{{- end }}

{{- if .Values.serviceMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "raftstore.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- merge (include "raftstore.labels" . | fromYaml) .Values.serviceMonitor.labels | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: raftstore
      app.kubernetes.io/instance: {{ .Release.Name | quote }}
      app.kubernetes.io/component: peers
  endpoints:
    - port: metrics
      interval: {{ .Values.serviceMonitor.interval }}
      relabelings:
        # One job for each cluster, and an instance label that survives a change of the pod's address.
        - {action: replace, targetLabel: job, replacement: "{{ .Release.Namespace }}/{{ include "raftstore.name" . }}"}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}

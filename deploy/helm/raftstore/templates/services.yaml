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

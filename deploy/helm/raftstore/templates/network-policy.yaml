{{- if (.Values.networkPolicy).enabled }}
{{- $policy := .Values.networkPolicy }}
{{- $release := dict "matchLabels" (omit (include "raftstore.selector" . | fromYaml) "app.kubernetes.io/component") }}
{{- $isMember := dict "key" "app.kubernetes.io/component" "operator" "In" "values" (list "server" "read-replica") }}
{{- $members := merge (dict "matchExpressions" (list $isMember)) $release -}}
# It covers the voters, the read replicas and the jobs. Kubernetes always admits the kubelet's probes.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "raftstore.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "raftstore.labels" . | nindent 4 }}
spec:
  podSelector: {{ toJson $release }}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports: [{port: 7500}]
      from: [{podSelector: {{ toJson $members }}}]
    # New pods and the jobs use the client port.
    - ports: [{port: 7400}]
      from: {{ $policy.clients | default list | concat (list (dict "podSelector" $release)) | toJson }}
    {{- /* A rule with an empty list would admit everybody. */}}
    {{- with $policy.metrics }}
    - ports: [{port: 7401}]
      from: {{ toJson . }}
    {{- end }}
    {{- range $policy.extraIngress }}
    - {{ toJson . }}
    {{- end }}
  egress:
    - ports: [{port: 7400}, {port: 7500}]
      to: [{podSelector: {{ toJson $members }}}]
    # Clusters run their DNS in different places, so any destination is allowed.
    - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]
    {{- range $policy.extraEgress }}
    - {{ toJson . }}
    {{- end }}
{{- end }}

{{- if (.Values.access).enabled }}
{{- $access := .Values.access }}
{{- $name := print (include "raftstore.name" .) "-access" }}

{{- /* The job logs in with its own service account, whose rule comes first. */}}
{{- $own := dict "claims" (dict "/sub" (printf "system:serviceaccount:%s:%s" .Release.Namespace $name)) "user" "helm" }}
{{- $issuer := dict "name" "kubernetes" "issuer" $access.kubernetes.issuer "audiences" (list $access.kubernetes.audience) }}
{{- $_ := set $issuer "rules" (prepend ($access.kubernetes.rules | default list) $own) }}
{{- if include "raftstore.fetchesKeys" . }}
{{- $_ := merge $issuer (dict "jwksUrl" "https://kubernetes.default.svc/openid/v1/jwks" "caFile" "kubernetes-ca.crt") }}
{{- else if $access.kubernetes.jwks }}
{{- $_ := set $issuer "jwks" $access.kubernetes.jwks }}
{{- else }}
{{- $_ := set $issuer "jwksUrl" (print $access.kubernetes.issuer "/keys") }}
{{- end }}
{{- $roles := prepend ($access.roles | default list) (dict "name" "members" "admin" (list "members")) }}
{{- $users := list (dict "name" "helm" "roles" (list "root")) (dict "name" $access.nodeUser "roles" (list "members")) }}
{{- $file := dict "roles" $roles "users" (concat $users ($access.users | default list)) "issuers" (prepend ($access.issuers | default list) $issuer) -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "raftstore.labels" . | nindent 4 }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "raftstore.labels" . | nindent 4 }}
data:
  access.json: {{ toJson $file | quote }}
---
# On a new cluster, the members' certificate admits this job. It enables authentication only if its own token then works.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "raftstore.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 2
  # A wrong file or a refusal is final. Other failures are retried.
  podFailurePolicy:
    rules:
      - {action: FailJob, onExitCodes: {operator: In, values: [1, 2, 3, 7]}}
  template:
    metadata:
      {{- $labels := dict "app.kubernetes.io/component" "access" }}
      labels: {{- merge $labels (include "raftstore.selector" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
    spec:
      {{- merge (dict "serviceAccountName" $name) (include "raftstore.pod" . | fromYaml) | toYaml | nindent 6 }}
      restartPolicy: Never
      {{- $apply := list "apply" "/etc/raftstore/access/access.json" }}
      {{- range $kind, $args := dict "initContainers" ($access.prune | ternary (append $apply "--prune") $apply) "containers" (list "enable") }}
      {{ $kind }}:
        - name: {{ first $args }}
          {{- include "raftstore.container" $ | nindent 10 }}
          command: [/usr/bin/kvctl, auth]
          args: {{ concat $args (list "--token-file=/etc/raftstore/access/token" "--timeout=2m") | toJson }}
          env:
            - {name: KVCTL_ENDPOINTS, value: {{ include "raftstore.endpoints" $ | quote }}}
            {{- include "raftstore.kvctlEnv" $ | indent 12 }}
          resources:
            requests: {cpu: 50m}
            limits: {memory: 128Mi}
          volumeMounts:
            - {name: access, mountPath: /etc/raftstore/access, readOnly: true}
            {{- include "raftstore.credentialMounts" $ | indent 12 }}
      {{- end }}
      volumes:
        - name: access
          projected:
            sources:
              - configMap: {name: {{ $name }}}
              - serviceAccountToken: {path: token, audience: {{ quote $access.kubernetes.audience }}}
              {{- if include "raftstore.fetchesKeys" . }}
              - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: kubernetes-ca.crt}]}
              {{- end }}
        {{- include "raftstore.credentialVolumes" . | indent 8 }}
{{- end }}

{{- /* Rules that the schema cannot express with a helpful message. This file renders nothing. */}}
{{- if eq .Values.insecure (not (empty .Values.tls.secretName)) }}
{{- fail "Set either tls.secretName (a secret with tls.crt, tls.key and ca.crt) or insecure=true, but not both. See docs/run-on-kubernetes.md." }}
{{- end }}

{{- if ne (hasPrefix "/" .Values.backup.to) (not (empty .Values.backup.claimName)) }}
{{- fail "For backups to a volume, set both backup.to (a path) and backup.claimName (a ReadWriteMany claim). For S3, leave backup.claimName empty." }}
{{- end }}

{{- if and .Values.backup.roleArn (empty .Values.serviceAccountName) }}
{{- fail "backup.roleArn needs serviceAccountName. With the default service account, every pod of the namespace could assume the role." }}
{{- end }}

{{- if and .Values.restore.enabled (or (empty .Values.backup.to) (gt (int .Values.replicas) 1)) }}
{{- fail "A restore needs backup.to and replicas=1, because each pod would restore its own cluster. To scale up afterwards, set restore.enabled=false." }}
{{- end }}

{{- if and .Values.restore.enabled (.Values.readReplicas).count }}
{{- fail "A restore creates a new cluster, which the present read replicas cannot follow. Set readReplicas.count=0 until the restore is done." }}
{{- end }}

{{- if and (.Values.networkPolicy).enabled (hasPrefix "s3://" .Values.backup.to) (empty .Values.networkPolicy.extraEgress) }}
{{- fail "The network policy would block the backups. Allow S3 in networkPolicy.extraEgress, for example with [{ports: [{port: 443}]}]." }}
{{- end }}

{{- if and .Values.dataKeySecret .Values.backup.to (empty .Values.backup.keySecret) }}
{{- fail "With dataKeySecret, the backups must be encrypted too. Set backup.keySecret." }}
{{- end }}

{{- if and (.Values.access).enabled .Values.insecure }}
{{- fail "access.enabled needs tls.secretName. Without TLS, anyone on the network could copy a pod's token." }}
{{- end }}

{{- if and (.Values.networkPolicy).enabled (.Values.access).enabled (not .Values.access.kubernetes.jwks) (empty .Values.networkPolicy.extraEgress) }}
{{- fail "The network policy would keep the members from the keys of Kubernetes. Allow its API server (EKS: its issuer) in networkPolicy.extraEgress." }}
{{- end }}

{{- /* Kubernetes would refuse this too, but only after the scale-down job has removed members. */}}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "raftstore.name" .) | dig "metadata" "annotations" "raftstore/persistence" "" }}
{{- if and $installed (ne $installed (include "raftstore.persistence" .)) }}
{{- fail (printf "The StatefulSet has the persistence values %s, and Kubernetes cannot change them. Follow docs/run-on-kubernetes.md#enlarge-the-volumes." $installed) }}
{{- end }}

{{- /* A removed member's data directory can never join again, so a new pod must not get that volume. */}}
{{- $previous := include "raftstore.previousReplicas" . | int }}
{{- $left := list }}
{{- range untilStep $previous (int .Values.replicas) 1 }}
{{- $claim := printf "data-%s-%d" (include "raftstore.name" $) . }}
{{- if and $previous (lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $claim) }}
{{- $left = append $left $claim }}
{{- end }}
{{- end }}
{{- with $left }}
{{- fail (printf "The volumes of removed members still exist. Delete them, then upgrade again: kubectl -n %s delete pvc %s" $.Release.Namespace (join " " .)) }}
{{- end }}

# docs/run-on-kubernetes.md explains how to install, scale and repair a cluster.

# The number of members: 1, 3, 5, 7 or 9. Change it with helm upgrade, not with kubectl scale.
replicas: 3

# Members that serve clients but never vote, behind the service NAME-read. See docs/zones-and-read-replicas.md#read-replicas.
readReplicas:
  # 0 to 64. A replica's data is in an emptyDir, and each new pod copies the store from the leader.
  count: 0
  # Default: the same as "resources" below. A replica needs as much memory as a voter.
  resources: {}
  service:
    type: ClusterIP
    annotations: {}

image:
  repository: raftstore
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of secrets.
  pullSecrets: []

# Set either tls.secretName or insecure.
tls:
  # A secret with tls.crt, tls.key and ca.crt. All pods use it, for clients and for each other.
  secretName: ""
  # "required": every client needs a certificate from ca.crt.
  # "optional": a password or a token is enough. Enable authentication first.
  clientAuth: required

# Runs without TLS. Anyone who can reach a pod can then read and write everything, and impersonate a member.
insecure: false

# A secret whose key "token" holds a token with the permission "members". You need it only if authentication is on and TLS is off.
membersTokenSecret: ""

# A secret whose key "key" holds the keys that encrypt the volumes, one on each line. A pod reads it when it starts. See docs/encrypt-the-disks.md.
dataKeySecret: ""

# After each installation and upgrade, a job applies these roles, users and issuers, and enables authentication. See docs/run-on-kubernetes.md.
access:
  enabled: false
  # Also deletes those that are not listed here.
  prune: false
  # As in the file of kvctl auth export. The chart adds the role "members", the user "helm" for its job, and the issuer "kubernetes".
  roles: []
  users: []
  issuers: []
  # The name in the certificate of tls.secretName. That user gets the role "members".
  nodeUser: raftstore-node
  kubernetes:
    # The claim iss of this cluster's tokens: kubectl get --raw /.well-known/openid-configuration
    issuer: https://kubernetes.default.svc.cluster.local
    # The audience that pods ask for.
    audience: raftstore
    # A fixed key set. Default: the members fetch the keys from the API server, or on EKS from the issuer's public address.
    jwks: {}
    # Which service account acts as which user.
    rules: []

# A node uses three quarters of the memory limit, and derives the store's quota from that. See docs/size-and-share-a-cluster.md.
resources:
  requests:
    cpu: 250m
  limits:
    memory: 1Gi

# To change these values after the installation, see docs/run-on-kubernetes.md#enlarge-the-volumes.
persistence:
  # At least three times the store, plus 1 GiB.
  size: 8Gi
  # Default: the cluster's default class. Every write waits for this disk, so use SSDs.
  storageClass: ""

# Whether the scheduler must ("required") or should ("preferred") spread the pods.
spread:
  # At most one pod on each Kubernetes node.
  nodes: required
  # Equal numbers of pods in all zones. With "required", nodes without a zone label get no pod.
  zones: preferred

# The zones in which the leader should run, the most preferred first. Needs Kubernetes 1.35, or see docs/run-on-kubernetes.md.
leaderZones: []

backup:
  # s3://BUCKET/PREFIX, or an absolute path at which claimName is mounted. Empty means no backups.
  to: ""
  # The values of --backup-interval, --backup-keep, --backup-keep-hourly and so on. Default: the server's defaults.
  interval: ""
  keep: ""
  keepHourly: ""
  keepDaily: ""
  keepWeekly: ""
  # The URL of an S3 service other than AWS.
  s3Endpoint: ""
  # The bucket's region. Default: AWS_REGION from credentialsSecret, or else us-east-1.
  region: ""
  # A secret whose key "ca.crt" holds the CAs of the S3 service and of STS. Empty means the public CAs.
  caSecret: ""
  # Instead of an access key: the role to assume with a token of serviceAccountName (web identity, or IRSA).
  roleArn: ""
  # The audience of that token. Default: sts.amazonaws.com.
  tokenAudience: ""
  # The URL of an STS service other than AWS. For MinIO, the same as s3Endpoint.
  stsEndpoint: ""
  # A secret with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and any other AWS_* variables.
  credentialsSecret: ""
  # A secret whose key "key" holds the encryption key. Empty means no encryption.
  keySecret: ""
  # For a path: an existing ReadWriteMany claim. All pods mount it, because any of them may become the leader.
  claimName: ""

# Restores the backups in backup.to into an empty volume. Needs replicas=1. Turn it off again when you scale up.
restore:
  enabled: false
  # More flags for kvctl backup restore, such as --revision=41.
  args: []

# The service for clients.
service:
  type: ClusterIP
  annotations: {}

# Limits who can reach the pods, and what the pods can reach. The members can always reach each other and DNS.
networkPolicy:
  enabled: false
  # Who may use the client port and the metrics port, as in "from" of a NetworkPolicy. Default: all pods of this namespace. An empty list admits nobody.
  clients:
    - podSelector: {}
  metrics:
    - podSelector: {}
  # More rules of a NetworkPolicy: for S3, a collector of traces, or extra containers.
  extraIngress: []
  extraEgress: []

# Serves /metrics on port 7401, without TLS or a login. Otherwise that port serves only the probes.
metrics:
  enabled: false

# Needs the Prometheus operator. Implies metrics.enabled.
serviceMonitor:
  enabled: false
  interval: 15s
  # The labels by which your Prometheus selects service monitors.
  labels: {}

clusterDomain: cluster.local
# "[::]" listens on IPv4 and IPv6. Use 0.0.0.0 if the kernel has no IPv6.
listenAddress: "[::]"
# More host names by which clients reach the service without TLS.
allowedHosts: []

# More flags and variables for the server, such as --log-format=json. See docs/reference/flags.md.
extraArgs: []
extraEnv: []

# More containers and volumes for the voters and the read replicas, as in a pod's spec. The init containers run before a restore.
extraContainers: []
extraInitContainers: []
extraVolumes: []
# More mounts for the server's container and the restore.
extraVolumeMounts: []

# An existing service account. backup.roleArn needs one.
serviceAccountName: ""
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""

# On OpenShift, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

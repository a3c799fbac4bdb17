# The sidebar of the site.
order: -1
items:
- { name: Home, href: ../index.md }
- name: Start
  expanded: true
  items:
  - { name: Run a local cluster, href: ../local-cluster.md }
  - { name: Develop on Windows or macOS, href: ../platforms.md }
  - { name: Three nodes with TLS, href: ../tls.md }
  - { name: "Users, roles and tokens", href: ../users.md }
  - { name: Log in without a password, href: ../issuers.md }
  - { name: Encrypt the disks, href: ../encryption.md }
  - { name: Install on Debian, href: ../install.md }
  - { name: Run on Kubernetes, href: ../kubernetes.md }
  - { name: Enlarge the volumes on Kubernetes, href: ../kubernetes-volumes.md }
  - { name: Move in from etcd, href: ../from-etcd.md }
  - { name: Move in from Consul, href: ../from-consul.md }
- name: Concepts
  expanded: true
  items:
  - { name: Core concepts, href: ../concepts.md }
  - { name: Guarantees, href: ../guarantees.md }
  - { name: Speed compared with etcd, href: ../performance.md }
- name: Develop
  expanded: true
  items:
  - { name: Recipes, href: ../guide.md }
  - { name: Locks and elections, href: ../locks.md }
  - { name: See who changed what, href: ../history.md }
  - { name: Undo a mistake, href: ../undo.md }
  - { name: Import and export, href: ../import-export.md }
  - { name: Use etcd's clients, href: ../etcd.md }
  - name: Python, Go and JavaScript
    href: ../examples.md
    items:
    - { name: Python, href: ../python.md }
    - { name: A lock from Python, href: ../python-lock.md }
    - { name: Go, href: ../go.md }
    - { name: JavaScript, href: ../javascript.md }
  - name: .NET
    href: ../dotnet.md
    items:
    - { name: Live configuration in ASP.NET Core, href: ../dotnet-configuration.md }
    - { name: Locks and leaders, href: ../dotnet-locks.md }
    - { name: The key ring, href: ../dotnet-data-protection.md }
    - { name: Orleans, href: ../dotnet-orleans.md }
    - { name: Aspire, href: ../dotnet-aspire.md }
    - { name: Testing, href: ../dotnet-testing.md }
    - { name: Embed a node, href: ../embedding.md }
- name: Operate
  expanded: true
  items:
  - { name: Overview, href: ../operations.md }
  - { name: Production checklist, href: ../production-checklist.md }
  - { name: "Add, remove and move nodes", href: ../members.md }
  - { name: Replace a dead node, href: ../replace-node.md }
  - { name: Upgrade or restart, href: ../upgrades.md }
  - { name: Back up, href: ../backups.md }
  - { name: Restore a backup, href: ../restore.md }
  - { name: Recover a lost majority, href: ../recover.md }
  - { name: Troubleshoot, href: ../troubleshooting.md }
  - { name: Proxies and pods, href: ../deployment.md }
  - name: Monitor
    href: ../monitoring.md
    items:
    - { name: Health checks, href: ../health.md }
    - { name: Dashboard, href: ../dashboard.md }
    - { name: Runbooks, href: ../runbooks.md }
    - { name: Measure performance, href: ../benchmarks.md }
    - { name: Test with faults, href: ../game-day.md }
  - name: Size and scale
    href: ../capacity.md
    items:
    - { name: Zones and regions, href: ../zones.md }
    - { name: Read replicas, href: ../read-replicas.md }
    - { name: Limit a greedy client, href: ../overload.md }
    - { name: Limit a prefix, href: ../quotas.md }
    - { name: Several clusters, href: ../cells.md }
    - { name: A standby, href: ../standby.md }
- name: Reference
  items:
  - { name: HTTP API, href: ../http-api.md }
  - { name: kvctl commands, href: ../reference/kvctl.md }
  - { name: Server flags, href: ../reference/flags.md }
  - { name: Cluster settings, href: ../reference/settings.md }
  - { name: Metrics, href: ../reference/metrics.md }
  - { name: "Doctor, logs and traces", href: ../reference/diagnostics.md }
  - { name: Limits and quotas, href: ../reference/limits.md }
  - { name: Overload, href: ../reference/overload.md }
  - { name: .NET options and limits, href: ../reference/dotnet.md }
  - { name: etcd compatibility, href: ../reference/etcd.md }
  - { name: "Leaders, members and versions", href: ../reference/cluster.md }
  - { name: "Certificates, issuers and data keys", href: ../reference/security.md }
  - { name: Packages and the Helm chart, href: ../reference/deployment.md }
  - { name: Backups and restores, href: ../reference/backups.md }
  - { name: History and revert, href: ../reference/history.md }
  - { name: File formats, href: ../reference/import-export.md }
  - { name: Measurements, href: ../reference/measurements.md }
  - { name: Security, href: ../../SECURITY.md }
  - { name: Changelog, href: ../../CHANGELOG.md }
- name: Internals
  items:
  - { name: Architecture, href: ../ARCHITECTURE.md }
  - { name: The Raft core, href: ../../src/RaftStore.Raft/README.md }
  - { name: Files on disk, href: ../../src/RaftStore.Storage/FORMAT.md }
  - { name: Verification, href: ../verification.md }
  - { name: Decisions, href: ../adr/README.md }
  - { name: Contributing, href: ../../CONTRIBUTING.md }

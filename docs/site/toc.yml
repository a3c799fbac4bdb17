# The sidebar of the site.
order: -1
items:
- { name: Home, href: ../index.md }
- name: Start
  expanded: true
  items:
  - { name: Run a local cluster, href: ../run-a-local-cluster.md }
  - { name: Watch Raft work, href: ../watch-raft-work.md }
  - { name: Develop on Windows or macOS, href: ../develop-on-windows-or-macos.md }
  - { name: Concepts, href: ../concepts.md }
  - { name: Guarantees, href: ../guarantees.md }
  - { name: Speed compared with etcd, href: ../speed-compared-with-etcd.md }
- name: Use it
  expanded: true
  items:
  - { name: Recipes, href: ../recipes.md }
  - { name: Release configuration, href: ../release-configuration.md }
  - { name: Locks and elections, href: ../locks-and-elections.md }
  - { name: Undo a mistake, href: ../undo-a-mistake.md }
  - { name: "Python, Go and JavaScript", href: ../python-go-and-javascript.md }
  - { name: Use etcd's clients, href: ../use-etcds-clients.md }
  - { name: From etcd, href: ../from-etcd.md }
  - { name: From Consul or ZooKeeper, href: ../from-consul-or-zookeeper.md }
- name: .NET
  expanded: true
  items:
  - { name: Get started with .NET, href: ../get-started-with-dotnet.md }
  - { name: Configure ASP.NET Core, href: ../configure-aspnet-core.md }
  - { name: Locks and leaders in .NET, href: ../locks-and-leaders-in-dotnet.md }
  - { name: Run Orleans, href: ../run-orleans.md }
  - { name: "Tests, Aspire and embedding", href: ../tests-aspire-and-embedding.md }
- name: Install and secure
  expanded: true
  items:
  - { name: Install on Debian, href: ../install-on-debian.md }
  - { name: Run on Kubernetes, href: ../run-on-kubernetes.md }
  - { name: Proxies and pods, href: ../proxies-and-pods.md }
  - { name: Three nodes with TLS, href: ../three-nodes-with-tls.md }
  - { name: "Users, roles and tokens", href: ../users-roles-and-tokens.md }
  - { name: Log in without a password, href: ../log-in-without-a-password.md }
  - { name: Encrypt the disks, href: ../encrypt-the-disks.md }
- name: Operate
  expanded: true
  items:
  - { name: Operations, href: ../operations.md }
  - { name: Monitoring, href: ../monitoring.md }
  - { name: Troubleshooting, href: ../troubleshooting.md }
  - { name: Add and replace nodes, href: ../add-and-replace-nodes.md }
  - { name: Upgrade or restart, href: ../upgrade-or-restart.md }
  - { name: Back up and restore, href: ../back-up-and-restore.md }
  - { name: Recover from a disaster, href: ../recover-from-a-disaster.md }
  - { name: Zones and read replicas, href: ../zones-and-read-replicas.md }
  - { name: Size and share a cluster, href: ../size-and-share-a-cluster.md }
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
  - { name: When a node serves, href: ../reference/availability.md }
  - { name: "Certificates, issuers and data keys", href: ../reference/security.md }
  - { name: Packages and the Helm chart, href: ../reference/deployment.md }
  - { name: Backups and restores, href: ../reference/backups.md }
  - { name: History and revert, href: ../reference/history.md }
  - { name: "Import, copy and export", href: ../reference/import-export.md }
  - { name: Measurements, href: ../reference/measurements.md }
  - { name: Security, href: ../../SECURITY.md }
  - { name: Changelog, href: ../../CHANGELOG.md }
- name: Internals
  items:
  - { name: Architecture, href: ../ARCHITECTURE.md }
  - { name: The Raft core, href: ../../src/RaftStore.Raft/README.md }
  - { name: Files on disk, href: ../../src/RaftStore.Storage/FORMAT.md }
  - { name: Verification, href: ../../tests/VERIFICATION.md }
  - { name: Decisions, href: ../adr/README.md }
  - { name: Contributing, href: ../../CONTRIBUTING.md }

apiVersion: v2
name: raftstore
description: A Raft-replicated key-value store with an HTTP API and etcd's API
type: application
version: 1.0.0
appVersion: 1.0.0
# The preStop action "sleep" needs 1.30.
kubeVersion: ">=1.30.0-0"
keywords: [raft, key-value, etcd]

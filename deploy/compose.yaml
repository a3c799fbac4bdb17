# Three nodes on one machine, for development: no TLS and no users. Run scripts/package.sh first, then:
#
#   docker compose -f deploy/compose.yaml up --wait
#
# The nodes serve 127.0.0.1 at ports 7401 to 7403, where kvctl looks by default.
name: raftstore

x-node: &node
  build:
    context: ..
    dockerfile: Containerfile
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  mem_limit: 1g
  environment:
    RAFTSTORE_CLUSTER: n1=n1:7500,n2=n2:7500,n3=n3:7500
    RAFTSTORE_LISTEN: http://0.0.0.0:7400
    RAFTSTORE_PEER_LISTEN: 0.0.0.0:7500
    RAFTSTORE_ALLOWED_HOSTS: n1,n2,n3
    RAFTSTORE_INSECURE: "true"
  healthcheck:
    test: [CMD, /usr/bin/kvctl, --endpoints, "http://127.0.0.1:7400", auth, status]
    interval: 5s
    start_period: 30s

services:
  n1:
    <<: *node
    command: [--name, n1, --advertise, "http://127.0.0.1:7401"]
    ports: ["127.0.0.1:7401:7400"]
    volumes: ["n1:/var/lib/raftstore"]
  n2:
    <<: *node
    command: [--name, n2, --advertise, "http://127.0.0.1:7402"]
    ports: ["127.0.0.1:7402:7400"]
    volumes: ["n2:/var/lib/raftstore"]
  n3:
    <<: *node
    command: [--name, n3, --advertise, "http://127.0.0.1:7403"]
    ports: ["127.0.0.1:7403:7400"]
    volumes: ["n3:/var/lib/raftstore"]

volumes:
  n1:
  n2:
  n3:

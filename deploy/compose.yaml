# Three nodes on one machine, for development: no TLS and no users. Run scripts/package.sh first, then:
#
#   docker compose -f deploy/compose.yaml up --wait
#
# The nodes serve 127.0.0.1 at ports 7401 to 7403, where kvctl looks by default. The dashboard is at http://127.0.0.1:7401/ui/.
name: raftstore

x-settings: &settings
  RAFTSTORE_CLUSTER: n1=127.0.0.1:7501,n2=127.0.0.1:7502,n3=127.0.0.1:7503
  RAFTSTORE_ALLOWED_HOSTS: raftstore
  RAFTSTORE_INSECURE: "true"

x-node: &node
  build:
    context: ..
    dockerfile: Containerfile
  network_mode: service:raftstore
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  mem_limit: 1g
  healthcheck:
    test: [CMD, /usr/bin/kvctl, auth, status]
    interval: 5s
    start_period: 30s

services:
  # The nodes share this container's network, as in a Kubernetes pod. So each advertised URL works both on the host and from the other nodes, which the
  # dashboard needs. Other services of this project use http://raftstore:7401.
  raftstore:
    image: registry.k8s.io/pause:3.10
    restart: unless-stopped
    ports: ["127.0.0.1:7401-7403:7401-7403"]
  n1:
    <<: *node
    command: [--name, n1, --listen, "http://0.0.0.0:7401", --advertise, "http://127.0.0.1:7401"]
    environment: { <<: *settings, KVCTL_ENDPOINTS: "http://127.0.0.1:7401" }
    volumes: ["n1:/var/lib/raftstore"]
  n2:
    <<: *node
    command: [--name, n2, --listen, "http://0.0.0.0:7402", --advertise, "http://127.0.0.1:7402"]
    environment: { <<: *settings, KVCTL_ENDPOINTS: "http://127.0.0.1:7402" }
    volumes: ["n2:/var/lib/raftstore"]
  n3:
    <<: *node
    command: [--name, n3, --listen, "http://0.0.0.0:7403", --advertise, "http://127.0.0.1:7403"]
    environment: { <<: *settings, KVCTL_ENDPOINTS: "http://127.0.0.1:7403" }
    volumes: ["n3:/var/lib/raftstore"]

volumes:
  n1:
  n2:
  n3:

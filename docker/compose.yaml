# Three nodes over CockroachDB behind a proxy, on one machine: to look at, not to rely on.
#
#   export KEYRAFT_MASTER_KEY=$(openssl rand -base64 32) ADMIN_PASSWORD=$(openssl rand -base64 18)
#   docker compose --file docker/compose.yaml up --build
#
# Then sign in at https://localhost:8443 as `admin`. `docker compose kill id-1` takes a node away, and nobody notices.
name: keyraft

x-node: &node
  image: keyraft:0.4.0
  pull_policy: never
  command: [start]
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  tmpfs: [/tmp]
  restart: unless-stopped
  stop_grace_period: 60s
  depends_on:
    database: {condition: service_healthy}
  environment:
    KEYRAFT_HOSTNAME: https://localhost:8443
    KEYRAFT_MASTER_KEY: "${KEYRAFT_MASTER_KEY:?openssl rand -base64 32 makes one}"
    KEYRAFT_BOOTSTRAP_ADMIN_PASSWORD: "${ADMIN_PASSWORD:?openssl rand -base64 18 makes one}"
    KEYRAFT_DB_URL: postgres://root@database:26257/defaultdb?sslmode=disable
    KEYRAFT_HTTP_ENABLED: "true"
    KEYRAFT_PROXY_HEADERS: xforwarded
    KEYRAFT_PROXY_TRUSTED_ADDRESSES: 172.31.79.0/24
    KEYRAFT_CLUSTER_EXPECT: "3"
    KEYRAFT_CLUSTER_DNS_NAMES: nodes

services:
  id-0:
    <<: *node
    # Only one service builds: several would export the same tag at once, which fails.
    build: {context: .., dockerfile: docker/Dockerfile}
    hostname: id-0
    networks: {default: {aliases: [nodes]}}
    volumes: ["id-0:/var/lib/keyraft"]
  id-1:
    <<: *node
    hostname: id-1
    networks: {default: {aliases: [nodes]}}
    volumes: ["id-1:/var/lib/keyraft"]
  id-2:
    <<: *node
    hostname: id-2
    networks: {default: {aliases: [nodes]}}
    volumes: ["id-2:/var/lib/keyraft"]

  database:
    image: cockroachdb/cockroach:latest-v25.2
    command: [start-single-node, --insecure]
    volumes: ["database:/cockroach/cockroach-data"]
    healthcheck:
      test: [CMD, curl, --fail, --silent, "http://localhost:8080/health?ready=1"]
      interval: 2s
      retries: 30

  proxy:
    image: caddy:2
    ports: ["8443:8443"]
    configs: [{source: proxy, target: /etc/caddy/Caddyfile}]
    depends_on: [id-0, id-1, id-2]

configs:
  proxy:
    # `internal`: a certificate of the proxy's own, which browsers warn of.
    content: |
      https://localhost:8443 {
        tls internal
        reverse_proxy id-0:8080 id-1:8080 id-2:8080 {
          lb_policy round_robin
          lb_try_duration 5s
          health_port 9000
          health_uri /health/ready
          health_interval 1s
        }
      }

networks:
  default:
    ipam: {config: [{subnet: 172.31.79.0/24}]}

volumes: {id-0: , id-1: , id-2: , database: }

# Three nodes on one machine, with the user admin:
#   ENVELOPEDB_PASSWORD=… docker compose -f deploy/docker/compose.yaml up -d --wait
# For encryption at rest, also set MASTER_KEY to the output of keygen, and enable the lines with master-key.
name: envelopedb

x-node: &node
  build:
    context: ../..
    dockerfile: deploy/docker/Dockerfile
  restart: unless-stopped
  stop_grace_period: 10s
  # 1.5 times ENVELOPEDB_MEMORY_BYTES.
  mem_limit: 3g
  cap_drop: [ALL]
  ulimits:
    nofile: 65536
  secrets:
    - password
    # - master-key

x-settings: &settings
  ENVELOPEDB_PEER: 0.0.0.0:9101
  ENVELOPEDB_PEERS: n1=n1:9101,n2=n2:9101,n3=n3:9101
  # For clients on this machine. If they run in this network instead, remove all ENVELOPEDB_ANNOUNCE lines.
  ENVELOPEDB_ANNOUNCE_HOST: 127.0.0.1
  ENVELOPEDB_SHARDS: "3"
  ENVELOPEDB_MEMORY_BYTES: 2GiB
  ENVELOPEDB_INITIAL_USER: admin
  ENVELOPEDB_INITIAL_PASSWORD_FILE: /run/secrets/password
  # ENVELOPEDB_ENCRYPTION_KEY_FILE: /run/secrets/master-key

services:
  n1:
    <<: *node
    environment:
      <<: *settings
      ENVELOPEDB_ID: n1
      ENVELOPEDB_ANNOUNCE_CLIENT_PORT: "9001"
    ports: ["127.0.0.1:9001:9001", "127.0.0.1:9201:9201"]
    volumes: ["n1:/var/lib/envelopedb"]
  n2:
    <<: *node
    environment:
      <<: *settings
      ENVELOPEDB_ID: n2
      ENVELOPEDB_ANNOUNCE_CLIENT_PORT: "9002"
    ports: ["127.0.0.1:9002:9001", "127.0.0.1:9202:9201"]
    volumes: ["n2:/var/lib/envelopedb"]
  n3:
    <<: *node
    environment:
      <<: *settings
      ENVELOPEDB_ID: n3
      ENVELOPEDB_ANNOUNCE_CLIENT_PORT: "9003"
    ports: ["127.0.0.1:9003:9001", "127.0.0.1:9203:9201"]
    volumes: ["n3:/var/lib/envelopedb"]

volumes:
  n1:
  n2:
  n3:

secrets:
  password:
    environment: ENVELOPEDB_PASSWORD
  # master-key: { environment: MASTER_KEY }

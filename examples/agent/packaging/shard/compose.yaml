# Two agents and PostgreSQL on one machine, to try a takeover; see docs/high-availability.md. In this folder:
#   for name in POSTGRES_PASSWORD AGENTS_TOKEN STATUS_TOKEN INTAKE_TOKEN; do echo "$name=$(openssl rand -hex 32)"; done >.env
#   docker compose up --build
# The status page is at http://127.0.0.1:2115 and http://127.0.0.1:2116. Log in with STATUS_TOKEN.
# The agents use plain HTTP on the Compose network, so tidegate.toml sets `allow_http`.
name: tidegate

x-agent: &agent
  build:
    context: ../../../..
    dockerfile: examples/agent/packaging/Dockerfile
  command: [run, --config, /etc/tidegate/tidegate.toml, --watch-config]
  restart: unless-stopped
  stop_grace_period: 30s
  depends_on:
    postgres:
      condition: service_healthy

x-environment: &environment
  # The traffic stays on this machine. Between machines, remove `sslmode`.
  TIDEGATE_POSTGRES: postgres://tidegate:${POSTGRES_PASSWORD:?}@postgres/tidegate?sslmode=disable
  TIDEGATE_AGENTS_TOKEN: ${AGENTS_TOKEN:?}
  TIDEGATE_STATUS_TOKEN: ${STATUS_TOKEN:?}
  TIDEGATE_INTAKE_TOKEN: ${INTAKE_TOKEN:?}

services:
  postgres:
    image: postgres:17
    restart: unless-stopped
    environment:
      POSTGRES_USER: tidegate
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?}
    volumes:
      - postgres:/var/lib/postgresql/data
    healthcheck:
      test: ["CMD", "pg_isready", "--host", "127.0.0.1", "--username", "tidegate"]
      interval: 2s
      retries: 30

  agent1:
    <<: *agent
    environment:
      <<: *environment
      TIDEGATE_ADVERTISE: http://agent1:2115
    ports:
      - 127.0.0.1:2115:2115
    volumes:
      - .:/etc/tidegate:ro
      - agent1:/var/lib/tidegate

  agent2:
    <<: *agent
    environment:
      <<: *environment
      TIDEGATE_ADVERTISE: http://agent2:2115
    ports:
      - 127.0.0.1:2116:2115
    volumes:
      - .:/etc/tidegate:ro
      - agent2:/var/lib/tidegate

volumes:
  postgres:
  agent1:
  agent2:

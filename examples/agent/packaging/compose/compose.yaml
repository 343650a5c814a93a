# One insecure KurrentDB node and tidegate, for a first look. In this folder:
#   export STATUS_TOKEN=$(openssl rand -hex 32); echo "$STATUS_TOKEN"
#   docker compose up --detach
# Log in at http://127.0.0.1:2115 with the token. To see an alert, run `docker compose stop kurrentdb`.
name: tidegate-demo

services:
  kurrentdb:
    image: kurrentplatform/kurrentdb:26.1.1
    environment:
      KURRENTDB_INSECURE: "true"
      KURRENTDB_ADVERTISE_HOST_TO_CLIENT_AS: kurrentdb
    ports:
      - 127.0.0.1:2113:2113
    volumes:
      - logs:/var/log/kurrentdb

  tidegate:
    # Load the image of a release first. Otherwise Compose builds it, which takes 10 to 20 minutes.
    image: ${TIDEGATE_IMAGE:-tidegate:0.1.7}
    pull_policy: never
    build:
      context: ../../../..
      dockerfile: examples/agent/packaging/Dockerfile
    command: [run, --config, /etc/tidegate/tidegate.toml, --watch-config]
    hostname: tidegate
    read_only: true
    stop_grace_period: 30s
    depends_on: [kurrentdb]
    environment:
      TIDEGATE_STATUS_TOKEN: ${STATUS_TOKEN:?set it to a token for the status page}
    ports:
      - 127.0.0.1:2115:2115
    volumes:
      # A mount of the file would keep its former content if an editor replaces it.
      - .:/etc/tidegate:ro
      - logs:/var/log/kurrentdb:ro
      - state:/var/lib/tidegate

volumes:
  logs:
  state:

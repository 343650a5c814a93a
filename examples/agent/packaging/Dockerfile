# Build from the root of the repository: docker build -f examples/agent/packaging/Dockerfile -t tidegate .
FROM rust:1.95-slim-bookworm AS build
RUN cargo install --locked mdbook@0.5.2
WORKDIR /src
COPY . .
# For --version: --build-arg TIDEGATE_COMMIT="$(git rev-parse --short=8 HEAD)"
ARG TIDEGATE_COMMIT
RUN cargo build --locked --profile dist -p tidegate-agent && mdbook build docs

FROM debian:bookworm-slim
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates && rm -rf /var/lib/apt/lists/* \
    && useradd --system --uid 10001 --home-dir /var/lib/tidegate tidegate \
    && install -d -m 0700 -o tidegate -g tidegate /var/lib/tidegate
COPY --from=build /src/target/dist/tidegate /usr/bin/tidegate
COPY --from=build /src/target/manual /usr/share/doc/tidegate/html
USER 10001
WORKDIR /etc/tidegate
VOLUME /var/lib/tidegate
HEALTHCHECK --interval=30s --timeout=10s CMD ["tidegate", "status", "--state-dir", "/var/lib/tidegate"]
ENTRYPOINT ["/usr/bin/tidegate"]
CMD ["run", "--config", "/etc/tidegate/tidegate.toml"]

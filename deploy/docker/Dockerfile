# From the root of the repository: docker build -f deploy/docker/Dockerfile -t envelopedb:0.2.0 .
FROM oven/bun:1.4.4 AS build
WORKDIR /build
COPY package.json bun.lock ./
RUN bun install --frozen-lockfile --ignore-scripts
COPY tsconfig.json ./
COPY lib lib
COPY packaging packaging
COPY src src
COPY workers workers
RUN bun packaging/build.ts program

FROM debian:bookworm-slim
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates curl \
    && rm -rf /var/lib/apt/lists/* \
    && useradd --uid 10001 --user-group --home-dir /var/lib/envelopedb envelopedb \
    && install -d -o envelopedb -g envelopedb -m 0700 /var/lib/envelopedb
COPY --from=build /build/dist/envelopedb /usr/local/bin/envelopedb
COPY --from=build /build/dist/envelopedb.LICENSES /usr/local/share/doc/envelopedb/LICENSES

# With these addresses the node needs a first user. The peer port stays on loopback unless the node gets peers.
ENV ENVELOPEDB_DATA=/var/lib/envelopedb/data
ENV ENVELOPEDB_CLIENT=0.0.0.0:9001
ENV ENVELOPEDB_HTTP=0.0.0.0:9201
USER 10001:10001
WORKDIR /var/lib/envelopedb
VOLUME /var/lib/envelopedb
EXPOSE 9001 9101 9201
HEALTHCHECK --interval=10s --timeout=3s --start-period=60s CMD ["curl", "-fsS", "http://127.0.0.1:9201/health/ready"]
ENTRYPOINT ["envelopedb"]
CMD ["node"]

# All programs that the counter is compared with. The base images are those of the counter's own Dockerfile.
FROM ${ETCD_IMAGE} AS etcd

FROM ${PYTHON_IMAGE}
RUN apt-get update \
    && apt-get install --yes --no-install-recommends postgresql redis-server \
        python3-falcon python3-uvicorn python3-uvloop python3-httptools python3-asyncpg python3-redis python3-hiredis
COPY --from=etcd /usr/local/bin/etcd /usr/local/bin/
COPY . /programs
USER postgres
ENTRYPOINT ["sh", "/programs/start.sh"]

# One build target for each image. Build from the repository root:
#   docker build --target counter .
# The classic builder builds every stage above its target, so stages that only some images need come as late as
# possible.

# The base images are defined only here. The local cluster reads this file and builds substitutes with the same names.
# Python's minor version matches dev/local/conda_forge.json. etcd's version matches tools/etcd/go.mod (`make upgrade`).
ARG PYTHON_IMAGE=python:3.15-slim-trixie
ARG ETCD_IMAGE=gcr.io/etcd-development/etcd:v3.7.5

# The release version, as in pyproject.toml. Each image uses it in its last step, so that a version bump rebuilds no
# layers.
ARG RELEASE=4.0.0

# Dependencies of the programs that talk to etcd. They are installed before the code is copied, so that a code change
# doesn't reinstall them.
FROM ${PYTHON_IMAGE} AS packages
COPY app/requirements.txt ./
RUN pip install --no-cache-dir --target /packages -r requirements.txt


# Python without pip, because pods install nothing. The base image has no compiled bytecode, and pods can't write any.
# Each image therefore imports its program once at build time. Otherwise every start would compile all modules, which
# takes a second of CPU time.
FROM ${PYTHON_IMAGE} AS python
ENV PYTHONUNBUFFERED=1
RUN rm -r $(python -c 'import pip; print(*pip.__path__)')* \
    && rm -rf /usr/local/lib/python3*/ensurepip /usr/local/bin/pip*
WORKDIR /app


# The shared base of the images whose programs talk to etcd. It has no shell.
FROM python AS service
# A .pth file adds the packages to Python's path. PYTHONPATH won't do, because some platforms overwrite it in every pod.
RUN site=$(python -c 'import site; print(site.getsitepackages()[0])') \
    && mkdir -p "$site" && echo /packages > "$site/packages.pth" \
    && rm /usr/bin/bash /usr/bin/dash /usr/bin/sh
# Disable gRPC's newer EventEngine, which passes every call through four more threads. That makes calls 20% cheaper.
ENV GRPC_EXPERIMENTS=-event_engine_client
COPY --from=packages /packages /packages
COPY --chown=65532:65532 app/etcd ./etcd
COPY --chown=65532:65532 app/service ./service


FROM service AS counter
LABEL org.opencontainers.image.title="ha-counter: counter" \
      org.opencontainers.image.description="Counts in etcd, and answers HTTP"
COPY --chown=65532:65532 app/counter ./counter
RUN ["python", "-c", "import counter.__main__"]
USER 65532:65532
EXPOSE 8080 8081 8082
ENTRYPOINT ["python", "-m", "counter"]
ARG RELEASE
LABEL org.opencontainers.image.version=$RELEASE


FROM ${ETCD_IMAGE} AS etcd-binaries


FROM python AS etcd
LABEL org.opencontainers.image.title="ha-counter: etcd" \
      org.opencontainers.image.description="A member of the etcd cluster that holds the count"
# Install nslookup for debugging inside a member's pod.
RUN apt-get update \
    && apt-get install --yes --no-install-recommends bind9-dnsutils \
    && rm -rf /var/lib/apt/lists/*
COPY --from=etcd-binaries /usr/local/bin/etcd /usr/local/bin/etcdutl /usr/local/bin/
# Wrap etcdctl so that it ignores proxies. `kubectl exec` inherits any proxy variables that the platform has injected,
# and etcdctl would use that proxy to reach the other members.
COPY --from=etcd-binaries /usr/local/bin/etcdctl /usr/local/libexec/
RUN printf '#!/bin/sh\nNO_PROXY="*" no_proxy="*" exec /usr/local/libexec/etcdctl "$@"\n' > /usr/local/bin/etcdctl \
    && chmod 755 /usr/local/bin/etcdctl
# Copy only the modules of `etcd` and `service` that a member needs. They depend only on the standard library.
COPY --chown=65532:65532 app/etcd/__init__.py app/etcd/errors.py app/etcd/keys.py ./etcd/
COPY --chown=65532:65532 app/service/__init__.py app/service/environment.py app/service/epochs.py \
    app/service/files.py app/service/holds.py app/service/tls.py app/service/versions.py app/service/web.py ./service/
COPY --chown=65532:65532 app/member ./member
RUN ["python", "-c", "import member.__main__, member.pre_stop"]
USER 65532:65532
EXPOSE 2379 2380 2381
ENTRYPOINT ["python", "-m", "member"]
ARG RELEASE
LABEL org.opencontainers.image.version=$RELEASE


FROM packages AS backup-packages
COPY app/backup/requirements.txt ./backup/
RUN pip install --no-cache-dir --target /packages -r backup/requirements.txt


FROM service AS backup
LABEL org.opencontainers.image.title="ha-counter: backup" \
      org.opencontainers.image.description="Saves etcd's snapshots and a journal of all changes"
COPY --from=backup-packages /packages /packages
# The backup service starts a temporary etcd to verify uploaded snapshots and to create exports.
COPY --from=etcd-binaries /usr/local/bin/etcd /usr/local/bin/etcdctl /usr/local/bin/etcdutl /usr/local/bin/
COPY --chown=65532:65532 app/member ./member
COPY --chown=65532:65532 app/backup ./backup
RUN ["python", "-c", "import backup.__main__"]
USER 65532:65532
EXPOSE 8080 8082
ENTRYPOINT ["python", "-m", "backup"]
ARG RELEASE
LABEL org.opencontainers.image.version=$RELEASE


FROM packages AS controller-packages
COPY app/controller/requirements.txt ./controller/
RUN pip install --no-cache-dir --target /packages -r controller/requirements.txt


FROM service AS controller
LABEL org.opencontainers.image.title="ha-counter: controller" \
      org.opencontainers.image.description="Decides what etcd's members do when some are lost"
COPY --from=controller-packages /packages /packages
COPY --chown=65532:65532 app/member ./member
COPY --chown=65532:65532 app/controller ./controller
RUN ["python", "-c", "import controller.__main__"]
USER 65532:65532
EXPOSE 8080 8082
ENTRYPOINT ["python", "-m", "controller"]
ARG RELEASE
LABEL org.opencontainers.image.version=$RELEASE


FROM python AS nfs
LABEL org.opencontainers.image.title="ha-counter: NFS server" \
      org.opencontainers.image.description="Keeps etcd's snapshots, for clusters that have no NFS server"
RUN apt-get update \
    && apt-get install --yes --no-install-recommends nfs-ganesha nfs-ganesha-vfs \
    && rm -rf /var/lib/apt/lists/* \
    # nfs-ganesha finds the volume's file system in /etc/mtab. Docker creates this link, but other runtimes don't.
    && ln --symbolic --force /proc/self/mounts /etc/mtab
COPY app/nfs ./nfs
RUN ["python", "-c", "import nfs.__main__, nfs.probe"]
# Run as root, limited to the pod's capabilities, because the server opens files by handle and as each client's user.
USER 0:0
EXPOSE 2049
ENTRYPOINT ["python", "-m", "nfs"]
ARG RELEASE
LABEL org.opencontainers.image.version=$RELEASE

# syntax=docker/dockerfile:1
# Build with `docker build --target TARGET .`. The chart uses the targets manager and server; standalone runs `dns-api up`.

# Any Debian 13 image that provides `python` with the venv module.
ARG BASE_IMAGE=docker.io/library/python:3.14-slim-trixie
# Any Debian 13 image that provides `cargo` and a C linker. Debian's own Rust is too old.
ARG RUST_IMAGE=docker.io/library/rust:1.100-slim-trixie

FROM ${BASE_IMAGE} AS installer
WORKDIR /source
COPY constraints.txt ./
RUN python -m venv /opt/uv \
    && /opt/uv/bin/pip install --no-cache-dir --constraint constraints.txt uv \
    && python -m venv --without-pip /opt/dns-api
# Bytecode is compiled at build time because the root file system is read-only at run time.
ENV PATH=$PATH:/opt/uv/bin \
    UV_BUILD_CONSTRAINT=/source/constraints.txt \
    UV_COMPILE_BYTECODE=1 \
    UV_CONSTRAINT=/source/constraints.txt \
    UV_NO_CACHE=1 \
    UV_PYTHON=/opt/dns-api/bin/python

# The native data plane has its own stage, so that a change to Python code does not compile it again.
FROM ${RUST_IMAGE} AS native
# The extension uses the stable ABI, so its build needs no interpreter.
ENV PYO3_NO_PYTHON=1
WORKDIR /source/native
# Building an empty library first gives the crates that it depends on their own layer.
COPY server/native/Cargo.toml server/native/Cargo.lock ./
RUN mkdir src && touch src/lib.rs && cargo build --release --locked
COPY server/_native.pyi ../
COPY server/native/src src
RUN touch src/lib.rs && cargo build --release --locked

# Without cargo, the package installs without the extension. The extension belongs next to its type stub.
FROM installer AS build
COPY . .
COPY --from=native /source/native/target/release/lib_native.so /_native.abi3.so
RUN uv pip install --no-deps --prefix /product . \
    && stub=$(find /product -name _native.pyi) \
    && cp /_native.abi3.so "${stub%/*}/"

# Dependencies have their own layers, so a source change neither rebuilds nor pulls them again.
FROM installer AS server-packages
COPY pyproject.toml ./
RUN uv pip install --requirement pyproject.toml

FROM server-packages AS manager-packages
RUN uv pip install --requirement pyproject.toml --extra manager --extra route53 --extra cloudflare

FROM ${BASE_IMAGE} AS runtime
# The base image has no bytecode for the standard library. Without this step, every start would compile it.
RUN python -m compileall -q --invalidation-mode unchecked-hash -x '/(site-packages|test|idlelib)/' \
    "$(python -c 'import sysconfig; print(sysconfig.get_path("stdlib"))')"
# HOME is set because the user has no entry in /etc/passwd.
ENV PATH=/opt/dns-api/bin:$PATH \
    HOME=/tmp \
    PYTHONDONTWRITEBYTECODE=1 \
    PYTHONUNBUFFERED=1
LABEL org.opencontainers.image.title="dns-api" \
    org.opencontainers.image.licenses="Apache-2.0"
# runAsNonRoot requires a numeric user.
USER 65532:65532
WORKDIR /tmp
ENTRYPOINT ["dns-api"]

FROM runtime AS server
COPY --from=server-packages /opt/dns-api /opt/dns-api
COPY --from=build /product /opt/dns-api
EXPOSE 5353/udp 5353/tcp 8080/tcp
CMD ["server", "--listen", ":5353", "--http", ":8080"]

FROM runtime AS complete
COPY --from=manager-packages /opt/dns-api /opt/dns-api
COPY --from=build /product /opt/dns-api

FROM complete AS standalone
# A new volume gets the owner and mode of the directory in the image.
USER root
RUN install --directory --owner=65532 --group=65532 --mode=700 /var/lib/dns-api
USER 65532:65532
VOLUME /var/lib/dns-api
# Commands that are run in the container use this file to reach the API.
ENV KUBECONFIG=/var/lib/dns-api/kubeconfig
# The backups of deleted zones must outlive the container.
ENV XDG_STATE_HOME=/var/lib/dns-api/state
EXPOSE 5353/udp 5353/tcp
CMD ["up", "--data-dir", "/var/lib/dns-api", "--dns", ":5353"]

FROM complete AS manager
EXPOSE 9443/tcp 8080/tcp
CMD ["manager"]

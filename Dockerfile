# syntax=docker/dockerfile:1
# Build with `docker build --target manager .` or `docker build --target server .`

# Any Debian 13 image that provides `python` with the venv module.
ARG BASE_IMAGE=docker.io/library/python:3.13-slim-trixie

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

FROM installer AS build
RUN apt-get update \
    && apt-get install --yes --no-install-recommends cargo rustc gcc libc6-dev \
    && rm -rf /var/lib/apt/lists/*
COPY . .
# The native data plane is optional for pip but required in the images.
RUN uv pip install --no-deps --prefix /product . \
    && ls /product/lib/python*/site-packages/dns_api/server/_native*.so

# Dependencies have their own layers, so a source change neither rebuilds nor pulls them again.
FROM installer AS server-packages
COPY pyproject.toml ./
RUN uv pip install --requirement pyproject.toml

FROM server-packages AS manager-packages
RUN uv pip install --requirement pyproject.toml --extra manager --extra route53 --extra cloudflare --extra tracing

FROM ${BASE_IMAGE} AS runtime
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

FROM runtime AS manager
COPY --from=manager-packages /opt/dns-api /opt/dns-api
COPY --from=build /product /opt/dns-api
EXPOSE 9443/tcp 8080/tcp
CMD ["manager"]

# The languages that the tests need. On Debian and as root, `cargo xtask test --install` adds the other programs.
#
#   docker build --tag keyraft-ci - <.ci/Dockerfile

# Named stages, because Dependabot updates only the images of `FROM` lines.
FROM node:26-bookworm AS node
FROM golang:1.27-bookworm AS go
FROM rust:1.100-bookworm AS rust
FROM maven:3.10-eclipse-temurin-25 AS java
FROM mambaorg/micromamba:2.10.0 AS micromamba

FROM python:3.15-bookworm
COPY --from=node /usr/local/ /usr/local/
COPY --from=go /usr/local/go/ /usr/local/go/
COPY --from=rust /usr/local/cargo/ /usr/local/cargo/
COPY --from=rust /usr/local/rustup/ /usr/local/rustup/
COPY --from=java /opt/java/openjdk/ /opt/java/openjdk/
COPY --from=java /usr/share/maven/ /opt/maven/
COPY --from=micromamba /bin/micromamba /usr/local/bin/
ENV CARGO_HOME=/usr/local/cargo RUSTUP_HOME=/usr/local/rustup JAVA_HOME=/opt/java/openjdk
ENV PATH=$CARGO_HOME/bin:/usr/local/go/bin:$JAVA_HOME/bin:/opt/maven/bin:$PATH
# The checkout at /src and its copy in the build cache are mounted, and belong to a user of the host.
RUN rustup component add clippy rustfmt \
 && git config --global --add safe.directory /src \
 && git config --global --add safe.directory /root/.cache/keyraft-ci/source
WORKDIR /src

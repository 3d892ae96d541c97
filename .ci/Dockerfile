# The languages that the CI tier needs. On Debian and as root, `cargo xtask test --install` adds the other programs.
#
#   docker build --tag keyraft-ci - <.ci/Dockerfile
FROM python:3.15-bookworm
COPY --from=node:26-bookworm /usr/local/ /usr/local/
COPY --from=golang:1.27-bookworm /usr/local/go/ /usr/local/go/
COPY --from=rust:1.100-bookworm /usr/local/cargo/ /usr/local/cargo/
COPY --from=rust:1.100-bookworm /usr/local/rustup/ /usr/local/rustup/
ENV CARGO_HOME=/usr/local/cargo RUSTUP_HOME=/usr/local/rustup PATH=/usr/local/cargo/bin:/usr/local/go/bin:$PATH
# The checkout is mounted at /src, and belongs to a user of the host.
RUN rustup component add clippy rustfmt && git config --global --add safe.directory /src
WORKDIR /src

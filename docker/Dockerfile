# The server and what it needs to run, on nothing else: no shell, no package manager, nobody but its own user.
#
#   docker build --file docker/Dockerfile --tag keyraft:0.4.0 .
#   docker run --rm --publish 8080:8080 --volume keyraft:/var/lib/keyraft keyraft:0.4.0 start-dev
#
# `/opt/keycloak` has the folders and the entry point that Compose files for Keycloak use. `--target keycloak` builds a
# second image for tools and scripts that expect more of Keycloak's: its shell, user and data folder.
#
# `--build-arg PGO=true` adds profile-guided optimization: a faster server for more than twice the build time.
# `--build-arg SOURCE_COMMIT=$(git rev-parse HEAD)` gives `keyraft --version` its commit.

# A binary that is built on a later Debian does not start on glibc 2.34.
FROM rust:1.100-slim-bookworm AS build
WORKDIR /source
COPY Cargo.toml Cargo.lock CHANGELOG.md LICENSE ./
COPY .cargo .cargo
COPY crates crates
COPY docs docs
COPY migrations migrations
COPY packaging packaging
COPY tests tests
COPY web web
RUN apt-get update && apt-get install --yes --no-install-recommends make tzdata
ARG PGO=false
ARG SOURCE_COMMIT=
# Kernels for ARM have pages of up to 64 KiB, and the allocator must know the largest.
RUN if [ "$(uname -m)" = aarch64 ]; then export JEMALLOC_SYS_WITH_LG_PAGE=16; fi \
 && if [ "$PGO" = true ]; then cargo xtask dist --pgo; else cargo xtask dist; fi \
 && mkdir /archive && tar -xzf target/dist/keyraft-*.tar.gz --strip-components=1 -C /archive

# The program, the libraries that it is linked with, time zones, and the CAs that mail servers and applications are checked by.
RUN mkdir -p /image/usr/bin /image/usr/share/keyraft /image/etc/ssl/certs /image/tmp /image/var/lib /data/keyraft \
 && cp /archive/keyraft /image/usr/bin/ \
 && ldd target/dist/keyraft | grep -o '/[^ ]*' | xargs -I{} cp --dereference --parents {} /image/ \
 && cp /archive/LICENSE /archive/THIRD-PARTY-LICENSES /archive/sbom.json /image/usr/share/keyraft/ \
 && for package in libc6 libgcc-s1 tzdata ca-certificates; do \
      install -D -m 644 "/usr/share/doc/$package/copyright" "/image/usr/share/doc/$package/copyright" || exit 1; \
    done \
 && cp --recursive /usr/share/common-licenses /image/usr/share/ \
 && cp --recursive /usr/share/zoneinfo /image/usr/share/ \
 && cp /etc/ssl/certs/ca-certificates.crt /image/etc/ssl/certs/ \
 && echo 'keyraft:x:65532:65532::/var/lib/keyraft:/usr/sbin/nologin' >/image/etc/passwd \
 && echo 'keyraft:x:65532:' >/image/etc/group \
 && mkdir -p /image/opt/keycloak/bin /image/opt/keycloak/conf /image/opt/keycloak/providers \
    /image/opt/keycloak/themes /keycloak/data \
 && ln -s /usr/bin/keyraft /image/opt/keycloak/bin/kc.sh \
 && chmod 1777 /image/tmp && chmod 770 /data/keyraft /keycloak/data

# `--target archive --output FOLDER` exports the archive and its checksum instead of an image.
FROM scratch AS archive
COPY --from=build /source/target/dist/keyraft-*.tar.gz* /

# Adds the programs that scripts find in Keycloak's image. Each Debian package comes with its copyright file, and with its
# entry of dpkg's database, which names the version for scanners and for finding the source.
FROM build AS keycloak-files
RUN set -f && packages='bash coreutils findutils grep sed' \
 && programs=$(dpkg --listfiles $packages | grep -E '^(/usr)?/bin/.') \
 && libraries=$(ldd $programs 2>&1 | grep -oP '/lib\S+(?= \(0x)' | sort --unique) \
 && owners=$(dpkg --search $(printf '*%s ' $libraries)) && owners=$(echo "$owners" | cut -d: -f1) \
 && cp --no-dereference $programs /image/usr/bin/ \
 && cp --dereference --parents $libraries /image/ \
 && mkdir -p /image/var/lib/dpkg/status.d \
 && for package in $packages $owners libgcc-s1 tzdata ca-certificates; do \
      install -D -m 644 "/usr/share/doc/$package/copyright" "/image/usr/share/doc/$package/copyright" || exit 1; \
      dpkg --status "$package" >"/image/var/lib/dpkg/status.d/$package" || exit 1; \
    done \
 && cp --dereference /etc/os-release /image/etc/ \
 && ln -s bash /image/usr/bin/sh && ln -s usr/bin /image/bin \
 && printf '%s\n' 'root:x:0:0::/root:/bin/bash' 'keycloak:x:1000:0::/opt/keycloak:/usr/sbin/nologin' >/image/etc/passwd \
 && echo 'root:x:0:' >/image/etc/group \
 && install -d -m 700 /image/root \
 && mkdir /home-of-keycloak && mv /image/opt/keycloak /home-of-keycloak/ \
 && cd /home-of-keycloak/keycloak \
 && mkdir data && ln -s /usr/bin/keyraft bin/kcadm.sh && chmod -R g+w .

# Like Keycloak's image, it has no default command, volume or health check: it also runs `kcadm.sh` scripts without a server.
FROM scratch AS keycloak
COPY --from=keycloak-files /image/ /
COPY --from=keycloak-files --chown=1000:0 /home-of-keycloak/ /opt/
LABEL org.opencontainers.image.title="Keyraft" \
      org.opencontainers.image.description="A single sign-on identity server, in the layout of Keycloak's image." \
      org.opencontainers.image.licenses="Apache-2.0 AND GPL-3.0-or-later" \
      org.keyraft.sbom="/usr/share/keyraft/sbom.json"
# A folder of its own, because `data` also holds imports and each realm's keystores.
ENV PATH=/usr/bin HOME=/opt/keycloak KEYRAFT_DATA_DIR=/opt/keycloak/data/keyraft KEYRAFT_KEYCLOAK_HOME=/opt/keycloak
USER 1000
EXPOSE 8080 8443 9000
ENTRYPOINT ["/opt/keycloak/bin/kc.sh"]

# The last stage is the default target.
FROM scratch
COPY --from=build /image/ /
# A folder that is there already keeps its owner, so this one comes as a part of another.
# Group 0 may write too: Compose files for Keycloak set `user: 1000:0`, and OpenShift assigns that group.
COPY --from=build --chown=65532:0 /data/ /var/lib/
COPY --from=build --chown=65532:0 /keycloak/ /opt/keycloak/
LABEL org.opencontainers.image.title="Keyraft" \
      org.opencontainers.image.description="A single sign-on identity server, compatible with Keycloak." \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.keyraft.sbom="/usr/share/keyraft/sbom.json"
ENV PATH=/usr/bin KEYRAFT_DATA_DIR=/var/lib/keyraft KEYRAFT_KEYCLOAK_HOME=/opt/keycloak
USER 65532:65532
WORKDIR /var/lib/keyraft
VOLUME /var/lib/keyraft
EXPOSE 8080 8443 9000 7900
HEALTHCHECK --interval=10s --timeout=5s --start-period=5m CMD ["/usr/bin/keyraft", "health"]
ENTRYPOINT ["/usr/bin/keyraft"]
CMD ["start"]

# A PostgreSQL for tests, of Debian's packages: nothing of it is kept secret.
FROM debian:bookworm-slim
RUN groupadd --gid 5432 postgres && useradd --uid 5432 --gid 5432 postgres
# The programs alone: their package would make a database and a service of its own.
RUN apt-get update && apt-get install --yes --no-install-recommends libpq5 libicu72 libxml2 libreadline8 \
 && apt-get download postgresql-15 postgresql-client-15 \
 && for package in postgresql-*.deb; do dpkg --extract "$package" /; done && rm -rf postgresql-*.deb /var/lib/apt/lists/*
COPY serve /usr/local/bin/
USER 5432:5432
CMD ["serve"]

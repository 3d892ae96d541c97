-- The parts of a realm that each transaction changed. A transaction writes its rows with the highest `seq`, which means
-- pending; they get their number afterwards, so that writers share no row.
CREATE TABLE IF NOT EXISTS realm_journal (
    realm_id TEXT   NOT NULL,
    seq      BIGINT NOT NULL,
    id       TEXT   NOT NULL, -- the id of the change row; empty for the row that marks a number
    n        BIGINT NOT NULL,
    kind     TEXT   NOT NULL, -- entity, composite, provider, all or mark
    entity   TEXT   NOT NULL, -- an id, an alias or the mark
    parent   TEXT   NOT NULL, -- the role that gained or lost the composite
    ver      BIGINT NOT NULL, -- the version that the transaction gave the realm's row, or 0
    CONSTRAINT realm_journal_pk PRIMARY KEY (realm_id, seq, id, n)
);

-- Identity providers and their mappers, from storage layout 2 on.
CREATE TABLE IF NOT EXISTS identity_provider (
    realm_id TEXT   NOT NULL,
    alias    TEXT   NOT NULL, -- the provider's alias, or its hash if it is long
    list     TEXT   NOT NULL, -- provider or mapper
    pos      BIGINT NOT NULL, -- the order within the realm's list
    doc      TEXT   NOT NULL,
    CONSTRAINT identity_provider_pk PRIMARY KEY (realm_id, alias, list, pos)
);

-- When an image was last found in use. CockroachDB would store the image again for each change of its own row.
CREATE TABLE IF NOT EXISTS branding_image_use (
    realm_id TEXT   NOT NULL,
    id       TEXT   NOT NULL,
    used_ms  BIGINT NOT NULL,
    CONSTRAINT branding_image_use_pk PRIMARY KEY (realm_id, id),
    CONSTRAINT branding_image_use_image FOREIGN KEY (realm_id, id) REFERENCES branding_image (realm_id, id) ON DELETE CASCADE
);

-- Finds the users with an account id at any provider.
CREATE INDEX IF NOT EXISTS usr_link_any_provider ON usr_link (realm_id, subject, usr_id);

-- A database that no server has used starts with layout 2. See `crates/store/src/layout.rs` for this row.
INSERT INTO data_key (id, wrapped, created_ms) SELECT 'layout', 'v1.layout 2 needs a newer Keyraft.', 2
    WHERE NOT EXISTS (SELECT 1 FROM data_key) ON CONFLICT (id) DO NOTHING;

-- Uploaded logos and backgrounds. There is no foreign key, so a release that does not know this table is unaffected.
CREATE TABLE IF NOT EXISTS branding_image (
    realm_id   TEXT   NOT NULL,
    id         TEXT   NOT NULL, -- the SHA-256 digest of the image, in hexadecimal
    name       TEXT   NOT NULL,
    size_bytes BIGINT NOT NULL,
    used_ms    BIGINT NOT NULL, -- when it was uploaded, or last found in use
    encoded    TEXT   NOT NULL, -- the image in base64
    CONSTRAINT branding_image_pk PRIMARY KEY (realm_id, id)
);
CREATE INDEX IF NOT EXISTS branding_image_by_use ON branding_image (used_ms);

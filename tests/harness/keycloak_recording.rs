//! The recorded Keycloak of `tests/fixtures/keycloak`: its database, its export and what its users hold.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use flate2::read::GzDecoder;
use serde_json::Value;

use crate::{child::Child, database::Database, skip::skip, tools::folder};

/// One stage of the recording, unpacked into a folder that goes away with the value.
#[derive(Debug)]
pub struct KeycloakRecording {
    source: PathBuf,
    unpacked: PathBuf,
}

impl KeycloakRecording {
    /// The recorded server's `KC_HOSTNAME`.
    pub const URL: &str = "https://sso.example.test";

    /// Unpacks the stage `rehearsal` or `final`.
    ///
    /// # Errors
    /// A file system error.
    pub fn open(stage: &str) -> Result<Self> {
        let source = folder().join("fixtures/keycloak").join(stage);
        let recording = Self { source, unpacked: Child::folder("keycloak")? };
        fs::create_dir(recording.export())?;
        for entry in fs::read_dir(recording.source.join("export"))? {
            unpack(&entry?.path(), &recording.export())?;
        }
        Ok(recording)
    }

    /// Returns the folder that `kc.sh export --users realm_file` wrote. A test may change it.
    pub fn export(&self) -> PathBuf {
        self.unpacked.join("export")
    }

    /// Returns the tokens, cookies and links.
    ///
    /// # Errors
    /// A file system error.
    pub fn manifest(&self) -> Result<Value> {
        let file = unpack(&self.source.join("manifest.json.gz"), &self.unpacked)?;
        Ok(serde_json::from_slice(&fs::read(file)?)?)
    }

    /// Restores Keycloak's database, or skips the test (`None`) without PostgreSQL.
    ///
    /// # Errors
    /// The server refuses.
    pub fn database(&self) -> Result<Option<Database>> {
        let Some(database) = Database::on_postgres()? else {
            skip("Keycloak's database needs PostgreSQL: KEYRAFT_TEST_PG_URL");
            return Ok(None);
        };
        database.restore(&unpack(&self.source.join("dump.sql.gz"), &self.unpacked)?)?;
        Ok(Some(database))
    }
}

impl Drop for KeycloakRecording {
    fn drop(&mut self) {
        // A folder that stays behind harms nothing.
        let _ = fs::remove_dir_all(&self.unpacked);
    }
}

/// Decompresses a `.gz` file into a folder, and returns the new file.
fn unpack(packed: &Path, into: &Path) -> Result<PathBuf> {
    let file = into.join(packed.file_stem().context("a file has a name")?);
    std::io::copy(&mut GzDecoder::new(File::open(packed)?), &mut File::create(&file)?)?;
    Ok(file)
}

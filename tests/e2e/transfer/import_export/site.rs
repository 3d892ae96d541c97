//! An installation that commands and a server use in turn, on this test run's database.

use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use keyraft_harness::Database;
use serde_json::Value;

use crate::{
    operations::start_and_stop::{Folder, Server, binary, client, ended},
    support::shop::reply,
};

const KEY: &str = "5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed";

/// A working folder with `data` in it, and a database.
pub(crate) struct Site {
    folder: Folder,
    database: Option<(Database, String)>,
}

impl Site {
    pub(crate) fn new() -> Result<Self> {
        let database = Database::of_this_test()?;
        let url = database.as_ref().map(Database::url);
        Ok(Self { folder: Folder::new()?, database: database.zip(url) })
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub(crate) fn write(&self, name: &str, contents: &Value) -> Result<()> {
        self.write_text(name, &contents.to_string())
    }

    pub(crate) fn write_text(&self, name: &str, contents: &str) -> Result<()> {
        let path = self.path(name);
        std::fs::create_dir_all(path.parent().context("no folder")?)?;
        Ok(std::fs::write(path, contents)?)
    }

    pub(crate) fn settings<'a>(&'a self, more: &[(&'a str, &'a str)]) -> Vec<(&'a str, &'a str)> {
        let database = self.database.iter().map(|(_, url)| ("KEYRAFT_DB_URL", url.as_str()));
        database.chain([("KEYRAFT_MASTER_KEY", KEY)]).chain(more.iter().copied()).collect()
    }

    /// Runs a command that must exit with `code` and returns its output; `more` is added to its environment.
    pub(crate) fn ends(&self, code: i32, line: &str, more: &[(&str, &str)]) -> Result<String> {
        let mut command = binary();
        command.args(line.split(' ')).current_dir(self.folder.path()).envs(self.settings(more));
        let (end, said) = ended(&mut command)?;
        ensure!(end == Some(code), "{line}: {end:?} {said}");
        Ok(said)
    }

    /// Runs a command that must succeed and returns its output.
    pub(crate) fn run(&self, line: &str) -> Result<String> {
        self.ends(0, line, &[])
    }

    pub(crate) fn import(&self, realm: &Value) -> Result<String> {
        self.write("in.json", realm)?;
        self.run("import --file in.json")
    }

    pub(crate) fn export(&self, realm: &str) -> Result<Value> {
        self.run(&format!("export --realm {realm} --file out.json"))?;
        Ok(serde_json::from_slice(&std::fs::read(self.path("out.json"))?)?)
    }

    /// Returns the raw contents of the database.
    pub(crate) fn stored(&self) -> Result<String> {
        let mut all = String::new();
        if let Some((database, _)) = &self.database {
            for table in database.rows("SELECT tablename FROM pg_tables WHERE schemaname = 'public'")? {
                all.extend(database.rows(&format!("SELECT * FROM {table}"))?);
            }
        }
        for entry in std::fs::read_dir(self.path("data"))? {
            let path = entry?.path();
            if path.is_file() {
                all.push_str(&String::from_utf8_lossy(&std::fs::read(path)?));
            }
        }
        Ok(all)
    }

    /// Starts the server, which imports what is in `data/import`.
    pub(crate) async fn start(&self, more: &[(&str, &str)]) -> Result<Server> {
        Server::start_with(&self.folder, &["--import-realm"], &self.settings(more)).await
    }
}

/// Returns a realm's response to a password grant.
pub(crate) async fn sign_in(server: &Server, realm: &str, name: &str, password: &str) -> Result<u16> {
    let form =
        [("grant_type", "password"), ("client_id", "admin-cli"), ("username", name), ("password", password)];
    let token = format!("{}/realms/{realm}/protocol/openid-connect/token", server.base);
    Ok(reply(client()?.post(token).form(&form)).await?.status)
}

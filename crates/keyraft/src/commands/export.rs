//! `keyraft export`: realms into files of Keycloak's form, to import there or here.
//!
//! An export is a backup: it holds password hashes, private keys and secrets in clear, so its files are readable
//! by their owner alone.

use std::{
    collections::HashSet,
    fs::{self, File, OpenOptions, Permissions},
    io::{self, Write as _},
    os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _},
    path::{Path, PathBuf},
};

use anyhow::{Context as _, bail, ensure};
use keyraft_core::{
    export::{self, Options},
    image::RealmImage,
    import::files,
};
use keyraft_model::Realm;
use keyraft_store::{Db, realms};
use serde_json::{Value, json};

use super::offline;
use crate::{
    cli::{Export, Users, complain, say},
    config::Target,
    dev,
};

/// Carries out `keyraft export`.
pub(super) fn run(options: Export) -> anyhow::Result<()> {
    let place = Place::of(&options)?;
    let config = offline::load(options.settings)?;
    if let Ok(Target::Sqlite(file)) = config.database_target() {
        // Opening would make one, and a backup of nothing would pass for a backup.
        ensure!(file.exists(), "nothing to export: there is no database {}", file.display());
    }
    super::runtime(&config)?.block_on(async {
        let (store, _) = offline::open(&config).await?;
        let mut images = Vec::new();
        for name in names(&store, options.realm.as_deref()).await? {
            let image = export::read(&store, &name).await?;
            images.push(image.with_context(|| format!("there is no realm {name}"))?);
        }
        store.close().await;
        ensure!(!images.is_empty(), "nothing to export: this database holds no realm");
        match &place {
            Place::File(path) => in_one_file(path, &images, options.realm.is_some(), options.users),
            Place::Folder(folder) => {
                dev::make_folder(folder)?;
                images
                    .iter()
                    .try_for_each(|image| in_folder(folder, image, options.users, options.users_per_file))?;
                if options.realm.is_none() {
                    warn_of_others(folder, &images);
                }
                Ok(())
            }
        }
    })
}

/// Where the files go.
enum Place {
    File(PathBuf),
    Folder(PathBuf),
}

impl Place {
    fn of(options: &Export) -> anyhow::Result<Self> {
        ensure!(options.users_per_file > 0, "--users-per-file 0 would need endless files");
        match (&options.file, &options.dir) {
            (Some(_), None) if matches!(options.users, Some(Users::SameFile | Users::DifferentFiles)) => {
                bail!("--file is one file: with it, --users is realm_file or skip")
            }
            (Some(file), None) => Ok(Self::File(file.clone())),
            (None, Some(folder)) => Ok(Self::Folder(folder.clone())),
            _ => bail!("name one of --file and --dir"),
        }
    }
}

async fn names(store: &Db, wanted: Option<&str>) -> anyhow::Result<Vec<String>> {
    match wanted {
        Some(name) => Ok(vec![name.to_owned()]),
        None => Ok(realms::names(store).await?.into_iter().map(|(_, name)| name).collect()),
    }
}

fn in_one_file(
    path: &Path,
    images: &[RealmImage],
    only_one: bool,
    users: Option<Users>,
) -> anyhow::Result<()> {
    let options = Options { users: users != Some(Users::Skip), ..Options::BACKUP };
    let mut realms = Vec::with_capacity(images.len());
    for image in images {
        realms.push(Value::Object(export::representation(image, options)?.into_iter().collect()));
    }
    // One realm stands alone in its file, several in an array, as Keycloak writes them.
    match realms.pop() {
        Some(realm) if only_one => write(path, &realm),
        last => write(path, &Value::Array(realms.into_iter().chain(last).collect())),
    }
}

fn in_folder(folder: &Path, image: &RealmImage, users: Option<Users>, per_file: usize) -> anyhow::Result<()> {
    let users = users.unwrap_or(Users::DifferentFiles);
    let name = &image.parts.realm.realm;
    // A name is part of a file's name here: it must not lead elsewhere.
    ensure!(!name.contains(['/', '\\']), "the name of the realm {name:?} cannot be part of a file's name");
    let options = Options { users: users != Users::Skip, ..Options::BACKUP };
    let mut realm = export::representation(image, options)?;
    let apart: &[_] = match users {
        Users::Skip | Users::RealmFile => &[],
        Users::SameFile | Users::DifferentFiles => {
            &[("users", "users"), ("federated-users", Realm::FEDERATED_USERS)]
        }
    };
    let apart: Vec<_> =
        apart.iter().map(|&(kind, member)| (kind, member, realm.shift_remove(member))).collect();
    write(&folder.join(format!("{name}-realm.json")), &Value::Object(realm.into_iter().collect()))?;
    let per_file = if users == Users::SameFile { usize::MAX } else { per_file };
    let mut written = HashSet::new();
    for (kind, member, people) in apart {
        let Some(Value::Array(people)) = people else { continue };
        for (number, people) in people.chunks(per_file).enumerate() {
            let file = folder.join(format!("{name}-{kind}-{number}.json"));
            write(&file, &json!({ "realm": name, member: people }))?;
            written.insert(file);
        }
    }
    remove_stale(folder, name, &written)
}

/// Removes the users files that an earlier export of the realm left: an import would bring deleted people back.
fn remove_stale(folder: &Path, realm: &str, written: &HashSet<PathBuf>) -> anyhow::Result<()> {
    let failed = || format!("cannot remove an earlier export's users from {}", folder.display());
    for entry in fs::read_dir(folder).with_context(failed)? {
        let path = entry.with_context(failed)?.path();
        if files::realm_of_users(&path) == Some(realm) && !written.contains(&path) {
            fs::remove_file(&path).with_context(failed)?;
            complain(&format!("removed {}, which an earlier export left", path.display()));
        }
    }
    Ok(())
}

/// Names the files of realms that were deleted or renamed since. They stay: each may be its realm's last backup.
fn warn_of_others(folder: &Path, images: &[RealmImage]) {
    for path in fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()) {
        let realm = path.file_name().and_then(|name| name.to_str()?.strip_suffix("-realm.json"));
        if realm.is_some_and(|realm| images.iter().all(|image| image.parts.realm.realm != realm)) {
            complain(&format!(
                "warning: {} is of no realm here, yet an import of the folder would read it",
                path.display()
            ));
        }
    }
}

/// An empty file that its owner alone can read.
fn create_private(path: &Path) -> io::Result<File> {
    let file = OpenOptions::new().write(true).create(true).truncate(false).mode(0o600).open(path)?;
    // A file that was there has kept its mode, by which others might read the keys.
    if file.metadata()?.is_file() {
        file.set_permissions(Permissions::from_mode(0o600))?;
        file.set_len(0)?;
    }
    Ok(file)
}

fn write(path: &Path, value: &Value) -> anyhow::Result<()> {
    let failed = || format!("cannot write {}", path.display());
    let mut text = serde_json::to_string_pretty(value).with_context(failed)?;
    text.push('\n');
    let mut file = create_private(path).with_context(failed)?;
    file.write_all(text.as_bytes()).and_then(|()| file.sync_all()).with_context(failed)?;
    say(&path.display().to_string());
    if files::needs_literal_import(value) {
        complain(&format!(
            "warning: an import would see placeholders in {}; {}",
            path.display(),
            files::LITERALLY
        ));
    }
    Ok(())
}

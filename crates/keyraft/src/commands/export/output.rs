//! A JSON file of an export. It is written piece by piece under a temporary name, so that a failed export leaves an
//! earlier one as it was.

use std::{
    fs::{self, File, OpenOptions, Permissions},
    io::{self, BufWriter, Write as _},
    os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _},
    path::{Path, PathBuf},
};

use anyhow::Context as _;
use keyraft_crypto::random;
use keyraft_transfer::import::files::escape_placeholders;
use serde_json::Value;

/// A file that is being written, indented as `serde_json` does it.
pub(super) struct Output {
    file: BufWriter<File>,
    staged: Staged,
    /// The closing bracket of each open object or array, and whether it has content.
    open: Vec<(char, bool)>,
}

/// A written file that does not have its final name yet. Dropping it removes it.
pub(super) struct Staged {
    path: PathBuf,
    temporary: Option<PathBuf>,
}

impl Output {
    pub(super) fn create(path: &Path) -> anyhow::Result<Self> {
        let temporary = path.with_file_name(format!(".keyraft-{}.partial", random::alphanumeric(12)));
        let is_special = match fs::metadata(path) {
            Ok(found) => !found.is_file(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => false,
            Err(error) => return Err(error).with_context(|| failed(path)),
        };
        // A pipe is written directly, and so is a file in a folder that is not writable.
        let (file, temporary) = match (!is_special).then(|| create_private(&temporary)) {
            Some(Ok(file)) => (file, Some(temporary)),
            Some(Err(error)) if !is_read_only(&error) => return Err(error).with_context(|| failed(path)),
            _ => (create_private(path).with_context(|| failed(path))?, None),
        };
        let staged = Staged { path: path.to_owned(), temporary };
        Ok(Self { file: BufWriter::with_capacity(64 << 10, file), staged, open: Vec::new() })
    }

    /// Whether the bytes go directly to their destination, and so cannot be rolled back.
    pub(super) fn is_direct(&self) -> bool {
        self.staged.temporary.is_none()
    }

    /// Opens an object or an array. `name` is its field name inside an object.
    pub(super) fn begin(&mut self, name: Option<&str>, [open, close]: [char; 2]) -> anyhow::Result<()> {
        let text = format!("{}{open}", self.lead(name));
        self.open.push((close, false));
        self.put(&text)
    }

    /// Closes the innermost object or array.
    pub(super) fn end(&mut self) -> anyhow::Result<()> {
        match self.open.pop() {
            Some((close, true)) => self.put(&format!("{}{close}", self.new_line())),
            Some((close, false)) => self.put(&close.to_string()),
            None => Ok(()),
        }
    }

    /// Writes a whole value. `name` is its field name inside an object.
    pub(super) fn value(&mut self, name: Option<&str>, value: &Value) -> anyhow::Result<()> {
        let pretty = serde_json::to_string_pretty(value)?;
        let new_line = self.new_line();
        let mut text = self.lead(name);
        for (index, line) in pretty.split('\n').enumerate() {
            text.push_str(if index == 0 { "" } else { &new_line });
            text.push_str(&escape_placeholders(line));
        }
        self.put(&text)
    }

    /// Closes whatever is open, and writes the file to the disk.
    pub(super) fn finish(mut self) -> anyhow::Result<Staged> {
        while !self.open.is_empty() {
            self.end()?;
        }
        self.put("\n")?;
        self.file
            .flush()
            .and_then(|()| sync(self.file.get_ref()))
            .with_context(|| failed(&self.staged.path))?;
        Ok(self.staged)
    }

    /// Returns the comma, line break and field name that precede a value.
    fn lead(&mut self, name: Option<&str>) -> String {
        let Some((_, has_content)) = self.open.last_mut() else { return String::new() };
        let comma = if std::mem::replace(has_content, true) { "," } else { "" };
        let name = name.map(|name| format!("{}: ", escape_placeholders(&Value::from(name).to_string())));
        format!("{comma}{}{}", self.new_line(), name.unwrap_or_default())
    }

    fn new_line(&self) -> String {
        format!("\n{}", "  ".repeat(self.open.len()))
    }

    fn put(&mut self, text: &str) -> anyhow::Result<()> {
        self.file.write_all(text.as_bytes()).with_context(|| failed(&self.staged.path))
    }
}

impl Staged {
    /// Moves the file to its final path, and returns that path.
    pub(super) fn publish(self) -> anyhow::Result<PathBuf> {
        if let Some(temporary) = &self.temporary
            // A link stays a link, and a file that is mounted into a container cannot be replaced.
            && (self.path.is_symlink() || fs::rename(temporary, &self.path).is_err())
        {
            let copy = || {
                let mut target = create_private(&self.path)?;
                io::copy(&mut OpenOptions::new().read(true).open(temporary)?, &mut target)?;
                sync(&target)
            };
            copy().with_context(|| failed(&self.path))?;
        }
        Ok(self.path.clone())
    }
}

impl Drop for Staged {
    fn drop(&mut self) {
        if let Some(temporary) = &self.temporary {
            // It is gone already if it was renamed.
            let _ = fs::remove_file(temporary);
        }
    }
}

fn failed(path: &Path) -> String {
    format!("cannot write {}", path.display())
}

fn is_read_only(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem)
}

fn sync(file: &File) -> io::Result<()> {
    if file.metadata()?.is_file() { file.sync_all() } else { Ok(()) }
}

/// Creates an empty file that only its owner can read.
fn create_private(path: &Path) -> io::Result<File> {
    let file = OpenOptions::new().write(true).create(true).truncate(false).mode(0o600).open(path)?;
    // An existing file keeps its mode, which might let others read the keys.
    if file.metadata()?.is_file() {
        file.set_permissions(Permissions::from_mode(0o600))?;
        file.set_len(0)?;
    }
    Ok(file)
}

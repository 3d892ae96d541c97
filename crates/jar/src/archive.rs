//! Reads the entries of a JAR, which is a ZIP file.

use std::io::{Read, Seek};

use zip::ZipArchive;

use crate::{Error, JarContents, JarLimits, contents::Collector};

pub(crate) fn read(
    jar: impl Read + Seek,
    limits: JarLimits,
    wanted: &dyn Fn(&str) -> bool,
) -> Result<JarContents, Error> {
    let mut archive = ZipArchive::new(jar)?;
    let mut collector = Collector::new(limits);
    for index in 0..archive.len() {
        let path = archive.name_for_index(index).unwrap_or_default().to_owned();
        let is_hidden = path.split('/').any(|part| part.starts_with('.') && !matches!(part, "." | ".."));
        if is_hidden || path.ends_with('/') {
            continue;
        }
        if wanted(&path) {
            collector.count()?;
            let file = collector.check(&path).and(open(&mut archive, index, limits.file_bytes));
            collector.add(path, file)?;
        } else {
            collector.skip(path);
        }
    }
    Ok(collector.contents)
}

fn open(
    archive: &mut ZipArchive<impl Read + Seek>,
    index: usize,
    max_bytes: u64,
) -> Result<impl Read, Error> {
    let file = archive.by_index(index)?;
    if file.is_symlink() {
        return Err(Error::NotAFile);
    }
    if file.size() > max_bytes {
        return Err(Error::FileTooLarge(max_bytes));
    }
    Ok(file)
}

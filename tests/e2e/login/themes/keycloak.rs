//! A theme that is packaged for Keycloak: installed as it is, and converted.

use std::{fs, io::Write as _, path::Path};

use anyhow::Result;
use keyraft_harness::{Keyraft, Wait, ready_if};
use serde_json::json;
use zip::{ZipWriter, write::SimpleFileOptions};

use super::{get, linked, login_page};
use crate::{
    operations::start_and_stop::{Folder, binary, ended},
    support::shop::Shop,
};

const JAR: [(&str, &str); 8] = [
    (
        "META-INF/keycloak-themes.json",
        r#"{"themes": [{"name": "old", "types": ["login"]}, {"name": "group", "types": ["login", "common"]}]}"#,
    ),
    ("theme/old/login/theme.properties", "parent=group"),
    (
        "theme/old/login/messages/messages_en.properties",
        "loginTitle=Tab\nloginAccountTitle=Hello\ndoBack=Back",
    ),
    ("theme/old/login/resources/../../../../escaped.png", ""),
    ("theme/group/login/theme.properties", "parent=keycloak\nimport=common/group\nstyles=css/group.css"),
    ("theme/group/login/messages/messages_en.properties", "rememberMe=Stay a while"),
    ("theme/group/common/resources/css/group.css", ":root { --pf-global--primary-color--100: #639 }"),
    ("theme/group/common/resources/img/logo.svg", "<svg/>"),
];

/// Returns an installation with the JAR in `providers`.
fn home() -> Result<Folder> {
    let home = Folder::new()?;
    fs::create_dir_all(home.path().join("providers"))?;
    fs::create_dir_all(home.path().join("themes"))?;
    write_jar(&home.path().join("providers/old.jar"), &JAR)?;
    Ok(home)
}

pub(super) fn write_jar(path: &Path, files: &[(&str, &str)]) -> Result<()> {
    let mut jar = ZipWriter::new(fs::File::create(path)?);
    for (path, text) in files {
        jar.start_file(*path, SimpleFileOptions::default())?;
        jar.write_all(text.as_bytes())?;
    }
    jar.finish()?;
    Ok(())
}

fn convert(home: &Path, arguments: &str) -> Result<(Option<i32>, String)> {
    ended(binary().args(["theme", "convert"]).args(arguments.split(' ')).current_dir(home))
}

#[crate::ci_test]
async fn theme_jar_gives_its_texts_and_logo_and_its_conversion_replaces_it() -> Result<()> {
    let home = home()?;
    fs::write(home.path().join("themes/broken.jar"), "not a JAR")?;
    let option = format!("--keycloak-home={}", home.path().display());
    let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev", &option], &[]).await?;
    let realm = keyraft.realm("migrated", json!({"loginTheme": "old", "rememberMe": true})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let assert_branded = |page: &str| {
        for part in ["<title>Tab</title>", "<h1>Hello</h1>", "Stay a while", "/login/old/img/logo.svg"] {
            assert!(page.contains(part), "{part}: {page}");
        }
    };

    let mut page = login_page(&shop, &[]).await?;
    assert_branded(&page);
    let log = keyraft.whole_log();
    assert!(
        ["doBack", "broken.jar", "escaped.png (not a plain"].iter().all(|part| log.contains(part)),
        "{log}"
    );
    assert!(!log.contains("loginAccountTitle"), "{log}");

    let (code, said) = convert(home.path(), "providers/old.jar new --name old")?;
    assert!(code == Some(0) && said.contains("button colour: #663399") && said.contains("doBack"), "{said}");
    fs::rename(home.path().join("new"), home.path().join("themes/old"))?;
    Wait::timeouts(2)
        .until(async || {
            page = login_page(&shop, &[]).await?;
            ready_if!(page.contains("keyraft.css"), "the converted theme is not used: {page}")
        })
        .await?;
    assert_branded(&page);
    let css = get(&keyraft, &linked(&page, "link[href$='keyraft.css']", "href")?).await?.text().await?;
    assert!(css.contains("--fill: #663399"), "{css}");
    Ok(())
}

#[test]
fn conversion_finds_a_parent_beside_its_input_and_overwrites_nothing() -> Result<()> {
    let home = home()?;
    for (name, parent) in [("child", "middle"), ("middle", "group")] {
        fs::create_dir_all(home.path().join(name).join("login"))?;
        fs::write(home.path().join(name).join("login/theme.properties"), format!("parent={parent}"))?;
    }
    for (arguments, expected, part) in [
        ("child first", 0, "parents and imports: group"),
        ("child second --with providers/old.jar", 0, "logo: img/logo.svg"),
        ("child child", 1, "already exists"),
        ("child child/login/new", 1, "is inside the theme"),
        ("child themes/keycloak", 1, "name of a built-in theme"),
        ("providers/old.jar new", 1, "--name: group, old"),
        ("child/login new", 1, "is not a folder with files in login"),
    ] {
        let (code, said) = convert(home.path(), arguments)?;
        assert!(code == Some(expected) && said.contains(part), "{arguments}: {said}");
    }
    assert_eq!(fs::read_dir(home.path().join("child/login"))?.count(), 1);
    Ok(())
}

//! The realm's localization texts.

use http::Method;
use serde_json::Value;

use super::{
    desired::{fields, strings},
    diff,
    pass::Pass,
    server::segment,
};

pub(super) async fn reconcile(pass: &mut Pass<'_>) -> anyhow::Result<()> {
    let section = pass.realm.at("localizationTexts");
    for (locale, wanted) in fields(section.full) {
        let (title, path) =
            (format!("texts of locale {locale}"), format!("localization/{}", segment(locale)));
        let has = pass.read(&path).await?;
        let lines = diff::lines(wanted, &has);
        if !lines.is_empty() {
            if diff::is_unset(&has) {
                pass.announce(&title);
            } else {
                pass.plan.change(&title, &lines);
            }
            pass.write(Method::POST, &path, wanted).await?;
        }
        let prunes = pass.prunes;
        for (key, _) in fields(&has).filter(|(key, _)| prunes && wanted.get(key).is_none()) {
            pass.delete(&format!("text {key} of locale {locale}"), &format!("{path}/{}", segment(key)))
                .await?;
        }
    }
    if pass.prunes && section.is_mentioned() {
        let locales: Value = pass.read("localization").await?;
        for locale in strings(&locales).into_iter().filter(|locale| section.full.get(locale).is_none()) {
            let path = format!("localization/{}", segment(locale));
            pass.delete(&format!("texts of locale {locale}"), &path).await?;
        }
    }
    Ok(())
}

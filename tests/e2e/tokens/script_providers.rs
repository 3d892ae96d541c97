//! Script providers: their deployment, their data and their worker processes.

use std::{collections::BTreeMap, fs, path::Path};

use anyhow::{Result, bail};
use futures::future::join_all;
use keyraft_harness::{Child, Keyraft, Realm, Wait, ready_if};
use serde_json::{Value, json};

use crate::{
    in_process,
    support::shop::{Reply, Shop, claims},
};

/// The scripts of a server. Each gets the provider id `script-{file}`.
#[derive(Default)]
pub(crate) struct Scripts {
    descriptor: BTreeMap<&'static str, Vec<Value>>,
    files: BTreeMap<String, String>,
}

impl Scripts {
    pub(crate) fn new() -> Self {
        Self::default()
    }

    pub(crate) fn mapper(self, file: &str, source: &str) -> Self {
        self.with("mappers", file, source)
    }

    pub(crate) fn saml_mapper(self, file: &str, source: &str) -> Self {
        self.with("saml-mappers", file, source)
    }

    pub(crate) fn authenticator(self, file: &str, source: &str) -> Self {
        self.with("authenticators", file, source)
    }

    pub(crate) fn policy(self, file: &str, source: &str) -> Self {
        self.with("policies", file, source)
    }

    fn with(mut self, list: &'static str, file: &str, source: &str) -> Self {
        self.descriptor.entry(list).or_default().push(json!({"fileName": file}));
        self.files.insert(file.to_owned(), source.to_owned());
        self
    }

    /// Starts a server in this process.
    pub(crate) async fn start(self) -> Result<Keyraft> {
        self.start_with(&[]).await
    }

    async fn start_with(self, more: &[&str]) -> Result<Keyraft> {
        self.deployed(async |options| in_process(&[options, more].concat()).await).await
    }

    pub(crate) fn write(self, providers: &Path) -> Result<()> {
        let folder = providers.join("scripts");
        fs::create_dir_all(folder.join("META-INF"))?;
        fs::write(folder.join("META-INF/keycloak-scripts.json"), serde_json::to_vec(&self.descriptor)?)?;
        for (file, source) in self.files {
            fs::write(folder.join(file), source)?;
        }
        Ok(())
    }

    /// Writes a providers folder that lasts while `start` runs with the options that name it.
    async fn deployed(self, start: impl AsyncFnOnce(&[&str]) -> Result<Keyraft>) -> Result<Keyraft> {
        let providers = Child::folder("providers")?;
        self.write(&providers)?;
        let started =
            start(&["--features=scripts", &format!("--providers-dir={}", providers.display())]).await;
        fs::remove_dir_all(providers)?;
        started
    }
}

const ENDLESS: &str = "print('spinning');\nfor (;;);";

/// Registers a client whose tokens get a script's value as the claim `out`.
async fn client_of<'a>(realm: &'a Realm<'a>, file: &str) -> Result<Shop<'a>> {
    let mapper = json!({
        "name": "out", "protocol": "openid-connect", "protocolMapper": format!("script-{file}"),
        "config": {"claim.name": "out", "access.token.claim": "true"},
    });
    let attributes = json!({"saml.signing.private.key": "hidden", "plan": "gold", "tenantKey": "acme"});
    Shop::open_with(realm, file, json!({"protocolMappers": [mapper], "attributes": attributes})).await
}

async fn token(shop: &Shop<'_>) -> Result<Reply> {
    shop.token(&[("grant_type", "client_credentials")]).await
}

fn claim(reply: &Reply) -> Result<Value> {
    Ok(claims(reply.text("access_token")?)?["out"].take())
}

#[crate::ci_test]
async fn scripts_are_providers_only_with_the_feature() -> Result<()> {
    for (options, is_listed) in [(&[][..], true), (&["--feature-scripts=disabled"], false)] {
        let keyraft = Scripts::new().mapper("m.js", "").authenticator("a.js", "").start_with(options).await?;

        let info = keyraft.read("/admin/serverinfo").await?;

        for (spi, id) in [("protocol-mapper", "script-m.js"), ("authenticator", "script-a.js")] {
            assert_eq!(info["providers"][spi]["providers"].get(id).is_some(), is_listed, "{id}");
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn faulty_descriptor_stops_the_start() {
    let mut missing = Scripts::new().mapper("gone.js", "");
    missing.files.clear();
    for (scripts, expected) in [
        (missing, "missing file \"gone.js\""),
        (Scripts::new().mapper("../outside.js", ""), "missing file"),
        (Scripts::new().with("mapper", "a.js", ""), "unknown field `mapper`"),
    ] {
        let error = scripts.start().await.unwrap_err().to_string();

        assert!(error.contains(expected), "{error}");
    }
}

#[crate::ci_test]
async fn faulty_script_is_named_at_the_start_and_the_others_run() -> Result<()> {
    let unused = "if (false) new java.io.File('a');\n'ok'";
    let keyraft = Scripts::new().mapper("syntax.js", "\nvar = 1").mapper("unused.js", unused).start().await?;

    let log = keyraft.whole_log();

    for defect in ["syntax.js:2: SyntaxError", "unused.js:1: The class java.io.File is not available"] {
        assert!(log.contains(&format!("faulty script: {defect}")), "{log}");
    }
    let realm = keyraft.realm("scripts", json!({})).await?;
    assert_eq!(claim(&token(&client_of(&realm, "unused.js").await?).await?)?, "ok");
    Ok(())
}

#[tokio::test]
async fn confined_worker_has_time_zones_random_uuids_roles_and_credentials() -> Result<()> {
    let source = "var Roles = Java.type('org.keycloak.models.utils.RoleUtils');
        [java.time.Instant.EPOCH.atZone(java.time.ZoneId.of('Asia/Tokyo')).hour, java.util.UUID.randomUUID().version(),
         Roles.expandCompositeRolesStream(user.realmRoleMappingsStream).anyMatch(function (role) role.name == 'inner'),
         user.credentialManager().getStoredCredentialsByTypeStream('password').count(),
         keycloakSession.context.client.getAttribute('tenantKey'), '\u{20bb7}'.substring(0, 1)].join()";
    let keyraft = Scripts::new().mapper("helpers.js", source).start().await?;
    let roles =
        json!([{"name": "inner"}, {"name": "outer", "composite": true, "composites": {"realm": ["inner"]}}]);
    let contents = json!({"roles": {"realm": roles}, "defaultRoles": ["outer"]});
    let realm = keyraft.realm("scripts", contents).await?;
    let shop = client_of(&realm, "helpers.js").await?;

    let tokens = shop.sign_in(&realm.person("ann").await?).await?;

    assert_eq!(claim(&tokens)?, "9,4,true,1,acme,\u{fffd}");
    Ok(())
}

#[crate::ci_test]
async fn script_reads_its_realm_but_no_secret_and_no_earlier_call() -> Result<()> {
    let reader = "var client = keycloakSession.context.client, group = user.groupsStream.findFirst().get();
        Object.prototype.calls = (Object.prototype.calls || 0) + 1;
        [calls, client.attributes.plan, group.parent.name, user.isMemberOf(group.parent),
         user.hasRole(realm.getRole('buyer')), user.hasRole(realm.getRole('boss')), userSession.id == token.sessionId,
         keycloakSession.users().getUserByUsername(realm, user.username) == user,
         keycloakSession.users().getUserByUsername(realm, 'admin') === null].join()";
    let secret = "keycloakSession.context.client.getAttribute('saml.signing.private.key')";
    let keyraft = Scripts::new().mapper("reader.js", reader).mapper("secret.js", secret).start().await?;
    let contents = json!({
        "roles": {"realm": [{"name": "buyer"}, {"name": "boss"}]},
        "groups": [{"name": "staff", "realmRoles": ["buyer"], "subGroups": [{"name": "sales"}]}],
    });
    let realm = keyraft.realm("scripts", contents).await?;
    let ann = realm.person_with("ann", json!({"groups": ["/staff/sales"]})).await?;
    let shop = client_of(&realm, "reader.js").await?;

    for _ in 0..2 {
        assert_eq!(claim(&shop.sign_in(&ann).await?)?, "1,gold,staff,true,true,false,true,true,true");
    }
    assert_ne!(token(&client_of(&realm, "secret.js").await?).await?.status, 200);
    assert!(keyraft.whole_log().contains("secret.js:1: Error: The secret"), "{}", keyraft.log());
    Ok(())
}

#[crate::ci_test]
async fn script_at_a_limit_refuses_and_the_next_call_runs() -> Result<()> {
    for (source, limit, expected) in [
        // The load of the machine decides whether its processor time or its deadline ends it.
        (ENDLESS, "--scripts-time-limit=500ms", "error=bad.js"),
        ("for (var all = [];;) all.push('x'.repeat(1e5))", "--scripts-time-limit=5m", "out of memory"),
        ("'x'.repeat(2e6)", "--scripts-time-limit=5m", "its result is larger"),
    ] {
        let keyraft =
            Scripts::new().mapper("bad.js", source).mapper("good.js", "'ok'").start_with(&[limit]).await?;
        let realm = keyraft.realm("scripts", json!({})).await?;
        let bad = client_of(&realm, "bad.js").await?;
        let good = client_of(&realm, "good.js").await?;

        assert_eq!(token(&bad).await?.status, 503, "{source}");

        assert!(keyraft.whole_log().contains(expected), "{}", keyraft.log());
        assert_eq!(claim(&token(&good).await?)?, "ok");
    }
    Ok(())
}

#[crate::ci_test]
async fn endless_script_holds_only_its_share_of_the_workers() -> Result<()> {
    let scripts = Scripts::new().mapper("endless.js", ENDLESS).mapper("good.js", "'ok'");
    let keyraft = scripts.start_with(&["--scripts-workers=4", "--scripts-time-limit=5m"]).await?;
    let realm = keyraft.realm("scripts", json!({})).await?;
    let endless = client_of(&realm, "endless.js").await?;
    let good = client_of(&realm, "good.js").await?;
    let ann = realm.person("ann").await?;
    let running = || keyraft.whole_log().matches("spinning").count();
    let login = async {
        Wait::timeouts(2).until(async || ready_if!(running() > 0, "the endless script does not run")).await?;
        anyhow::Ok((claim(&good.sign_in(&ann).await?)?, running()))
    };

    tokio::select! {
        replies = join_all((0..12).map(|_| token(&endless))) => bail!("the endless calls ended: {replies:?}"),
        result = login => assert_eq!(result?, (json!("ok"), 1)),
    }
    Ok(())
}

#[cfg(target_os = "linux")]
#[crate::ci_test]
async fn worker_starts_on_demand_is_confined_and_ends_with_the_server() -> Result<()> {
    use anyhow::Context as _;

    let start = async |options: &[&str]| {
        let line = [&["start-dev", "--scripts-time-limit=5m"], options].concat();
        Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &line, &[]).await
    };
    let keyraft = Scripts::new().mapper("endless.js", ENDLESS).deployed(start).await?;
    let realm = keyraft.realm("scripts", json!({})).await?;
    let shop = client_of(&realm, "endless.js").await?;
    let server = keyraft.inside().context("a process")?.0;
    let status = |process: &Path| fs::read_to_string(process.join("status")).unwrap_or_default();
    let find_worker = || {
        let mut processes = fs::read_dir("/proc").ok()?.flatten().map(|entry| entry.path());
        processes.find(|process| status(process).contains(&format!("PPid:\t{server}\n")))
    };
    assert_eq!(find_worker(), None);

    let inspect = async {
        let runs = async || ready_if!(keyraft.whole_log().contains("spinning"), "the script does not run");
        Wait::timeouts(2).until(runs).await?;
        let worker = find_worker().context("a worker")?;
        let limits = fs::read_to_string(worker.join("limits"))?.replace(' ', "");
        assert!(limits.contains("Maxopenfiles00") && !limits.contains("Maxdatasizeunlimited"), "{limits}");
        assert_eq!(fs::read_to_string(worker.join("environ"))?, "");

        let server = rustix::process::Pid::from_raw(server.try_into()?).context("a process id")?;
        rustix::process::kill_process(server, rustix::process::Signal::KILL)?;
        // A process that has ended has no memory, even if it is not reaped.
        let has_ended = async || ready_if!(!status(&worker).contains("VmSize"), "the worker still runs");
        // Well before the script's time limit would end it.
        Wait::within(std::time::Duration::from_mins(2)).until(has_ended).await
    };
    tokio::join!(token(&shop), inspect).1
}

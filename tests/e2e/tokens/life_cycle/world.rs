//! Takes the steps of administrators and customers on a real server.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context as _, Result, bail, ensure};
use http::Method;
use keyraft_harness::{Agent, Keyraft, Mailbox, Realm, ldap::OpenLdap, provider};
use serde_json::{Value, json};

use super::{
    realm_file::{ACTOR_ROLE, LOBBY, RealmFile, SOCIAL, client_id, corporate_alias},
    steps::{Client, Credential, Login, Provider, Source, Step, User},
};
use crate::{
    admin::user_jobs::Jobs, operations::start_and_stop::Folder, organizations::self_service::Customer,
    support::shop::Shop,
};

/// The realm of one sequence, and the servers around it.
pub(super) struct World<'a> {
    pub(super) realm: Realm<'a>,
    master: Realm<'a>,
    pub(super) file: RealmFile,
    pub(super) mail: Mailbox,
    social: provider::Provider,
    corporate: provider::Provider,
    ldap: &'a OpenLdap,
    organization_id: String,
}

impl<'a> World<'a> {
    /// Creates a realm with what these steps need.
    pub(super) async fn create(
        keyraft: &'a Keyraft,
        ldap: &'a OpenLdap,
        name: &str,
        steps: &[Step],
    ) -> Result<Self> {
        let file = RealmFile { name: name.to_owned() };
        let mail = Mailbox::start().await?;
        let social = provider::Provider::start().await?;
        let corporate = provider::Provider::start().await?;
        let mut settings = file.whole(&social, &corporate);
        settings["smtpServer"] = mail.settings();
        let world = Self {
            realm: keyraft.realm(name, settings).await?,
            master: keyraft.realm_to_be("master"),
            organization_id: file.id("acme"),
            file,
            mail,
            social,
            corporate,
            ldap,
        };

        if steps.iter().any(|step| involves(*step, User::Dora)) {
            world.add_directory().await?;
        }
        if steps.iter().any(|step| involves(*step, User::Rex)) {
            world.import(Source::User(User::Rex)).await?;
        }
        if steps.iter().any(|step| matches!(step, Step::Get(_, _, Credential::Delegation(_)))) {
            world.permit_delegation().await?;
        }
        Ok(world)
    }

    /// Deletes the realm and its administrator in `master`, so that a long run does not slow down.
    pub(super) async fn delete(self) -> Result<()> {
        if let Some(rex) = self.find_user(User::Rex).await? {
            self.send(Method::DELETE, &self.master.path(&format!("/users/{rex}")), None).await?;
        }
        self.send(Method::DELETE, &self.realm.path(""), None).await
    }

    /// The branch of the directory that holds this realm's users.
    fn branch(&self) -> String {
        format!("ou={},{}", self.file.name, OpenLdap::PEOPLE)
    }

    async fn add_directory(&self) -> Result<()> {
        let branch = self.branch();
        let password = OpenLdap::PASSWORD;
        let mut records = vec![
            format!("dn: {branch}\nobjectClass: organizationalUnit\n"),
            format!("dn: ou=away,{branch}\nobjectClass: organizationalUnit\n"),
        ];
        // A directory that shows no user at all counts as an outage, so Dora has a colleague.
        for name in ["dora", "dirk"] {
            records.push(format!(
                "dn: uid={name},{branch}\nobjectClass: inetOrgPerson\ncn: {name}\ngivenName: {name}\nsn: Example\n\
                 mail: {name}@example.test\nuserPassword: {password}\n"
            ));
        }
        self.ldap.apply(&records.join("\n"))?;

        let settings = json!({"usersDn": branch, "cachePolicy": "NO_CACHE"});
        self.realm.create("/components", self.ldap.provider(&settings)).await.map(drop)
    }

    /// Lets the holders of a role act for users. A policy that named the actor would not come back with a restored client,
    /// and would so hide a delegation that does.
    async fn permit_delegation(&self) -> Result<()> {
        let client = self.first_id(&self.realm.path("/clients?clientId=admin-permissions")).await?;
        let server = format!("/clients/{}/authz/resource-server", client.context("no admin permissions")?);
        let policy = json!({"name": "actors", "roles": [{"id": ACTOR_ROLE}]});
        self.post(&format!("{server}/policy/role"), policy).await?;
        let permission = json!({
            "name": "delegate", "resourceType": "Users", "scopes": ["delegate"], "policies": ["actors"],
        });
        self.post(&format!("{server}/permission/scope"), permission).await
    }

    /// Takes any step but a grant.
    pub(super) async fn take(&mut self, step: Step) -> Result<()> {
        match step {
            Step::Disable(source) => self.change(source, json!({"enabled": false})).await,
            Step::Enable(source) => self.change(source, json!({"enabled": true})).await,
            Step::Remove(source) => self.send(Method::DELETE, &self.path(source).await?, None).await,
            Step::Restore(source) => self.restore(source).await,
            Step::Overwrite(source) => self.import(source).await,
            Step::RaiseNotBefore(source) => {
                self.change(source, json!({"notBefore": next_second().await?})).await
            }
            Step::LowerNotBefore(source) => self.change(source, json!({"notBefore": 0})).await,
            Step::Offboard(user) => self.offboard(user).await,
            Step::SignOut(user) => {
                let path = self.path(Source::User(user)).await?;
                self.send(Method::POST, &format!("{path}/logout"), None).await
            }
            Step::SignOutAll => {
                next_second().await?;
                self.send(Method::POST, &self.realm.path("/logout-all"), None).await
            }
            Step::UnlinkSelf(user) => {
                let token = self.token_of(user).await?.map_err(anyhow::Error::msg)?;
                let url = format!("{}/account/linked-accounts/{SOCIAL}", self.realm.issuer());
                self.realm
                    .keyraft()
                    .http()
                    .delete(url)
                    .bearer_auth(token)
                    .send()
                    .await?
                    .error_for_status()?;
                Ok(())
            }
            Step::Expel(user) => {
                let path = format!("/members/{}", self.user_id(user).await?);
                self.as_customer(Method::DELETE, &path, Value::Null).await
            }
            Step::Deactivate(user) => self.deactivate(user).await,
            Step::Invite(user) => self.invite(user).await,
            Step::Disconnect => self.as_customer(Method::DELETE, "/sso", Value::Null).await,
            Step::ReplaceProvider => self.connect().await,
            Step::Vanish => self.move_entry(&self.branch(), &format!("ou=away,{}", self.branch())).await,
            Step::Reappear => self.move_entry(&format!("ou=away,{}", self.branch()), &self.branch()).await,
            Step::Apply => self.apply().await,
            Step::Get(..) | Step::LookAway => Ok(()),
        }
    }

    async fn change(&self, source: Source, changes: Value) -> Result<()> {
        let path = self.path(source).await?;
        let takes_single_fields = match source {
            Source::Realm | Source::Client(_) => true,
            // An administrator is recorded as the party that disabled a user only if the request has no other field.
            Source::User(_) => changes["enabled"].is_boolean(),
            _ => false,
        };
        if takes_single_fields {
            return self.send(Method::PUT, &path, Some(changes)).await;
        }
        let stored = self.realm.keyraft().read(&path).await?;
        self.send(Method::PUT, &path, Some(provider::overridden(stored, &changes))).await
    }

    async fn restore(&mut self, source: Source) -> Result<()> {
        match source {
            Source::User(_) => self.import(source).await,
            Source::Client(client) => {
                let deleted = self.realm.keyraft().read(&self.realm.path("/deleted-clients")).await?;
                let latest = deleted
                    .as_array()
                    .into_iter()
                    .flatten()
                    .find(|copy| copy["clientId"] == client_id(client));
                let id = latest.and_then(|copy| copy["id"].as_str()).context("the client was not kept")?;
                self.send(Method::POST, &self.realm.path(&format!("/deleted-clients/{id}/restore")), None)
                    .await
            }
            Source::Provider(Provider::Social) => {
                self.post("/identity-provider/instances", self.social.representation(SOCIAL, &json!({})))
                    .await
            }
            Source::Provider(Provider::Corporate) => self.connect().await,
            Source::Link(user, provider) => {
                let link = self.file.link(user, &self.alias(provider));
                self.send(Method::POST, &self.path(source).await?, Some(link)).await
            }
            Source::Organization => {
                self.organization_id = self.realm.create("/organizations", self.file.organization()).await?;
                let members = format!("/organizations/{}/members", self.organization_id);
                let ann = self.file.id("ann");
                self.post(&members, json!(ann)).await?;
                let roles = self.realm.path(&format!("{members}/{ann}/roles"));
                self.send(Method::PUT, &roles, Some(json!(["admin"]))).await
            }
            Source::Membership(user) => {
                let members = format!("/organizations/{}/members", self.organization_id);
                self.post(&members, json!(self.user_id(user).await?)).await
            }
            Source::Realm => bail!("no step removes the realm"),
        }
    }

    /// Creates or replaces a user or a client by a partial import.
    async fn import(&self, source: Source) -> Result<()> {
        let (realm, mut import) = match source {
            Source::User(user) => (self.realm_of(user), json!({"users": [self.file.user(user)]})),
            Source::Client(client) => (&self.realm, json!({"clients": [self.file.client(client)]})),
            _ => bail!("{source:?} is neither a user nor a client"),
        };
        import["ifResourceExists"] = "OVERWRITE".into();
        self.send(Method::POST, &realm.path("/partialImport"), Some(import)).await
    }

    async fn offboard(&self, user: User) -> Result<()> {
        let jobs = Jobs::of(self.realm_of(user)).await?;
        let action = json!({"type": "disable", "endSessions": true});
        let job = jobs.start(&json!({"action": action, "userIds": [self.user_id(user).await?]})).await?;
        let outcomes = jobs.outcomes(&job).await?;
        ensure!(outcomes != ["failed"], "the job failed");
        Ok(())
    }

    async fn as_customer(&self, method: Method, path: &str, body: Value) -> Result<()> {
        Customer::of(&self.lobby(), "ann", "acme").await?.must(method, path, body).await.map(drop)
    }

    async fn connect(&mut self) -> Result<()> {
        let connected = Customer::of(&self.lobby(), "ann", "acme").await?.connect().await?;
        self.corporate = connected;
        Ok(())
    }

    async fn deactivate(&self, user: User) -> Result<()> {
        let lobby = self.lobby();
        let directory = Customer::of(&lobby, "ann", "acme").await?.directory().await?;
        let resource = format!("Users/{}", self.user_id(user).await?);
        let reply = directory.patch(&resource, "replace", "active", json!(false)).await?;
        ensure!(reply.status < 300, "{reply:?}");
        Ok(())
    }

    async fn invite(&self, user: User) -> Result<()> {
        let number = self.mail.all().len();
        self.as_customer(Method::POST, "/invitations", json!({"email": self.file.username(user)})).await?;

        let mut browser = Agent::new(self.realm.keyraft());
        let question = browser.open(&self.mail.get(number).await?.link()?).await?;
        browser.open(&question.link("action-token")?).await?;
        self.realm.keyraft().read(&self.path(Source::Membership(user)).await?).await.map(drop)
    }

    async fn move_entry(&self, from: &str, to: &str) -> Result<()> {
        self.ldap.apply(&format!(
            "dn: uid=dora,{from}\nchangetype: modrdn\nnewrdn: uid=dora\ndeleteoldrdn: 0\nnewsuperior: {to}\n"
        ))?;
        self.realm.keyraft().read(&self.realm.path("/users")).await.map(drop)
    }

    /// Runs the command of the server's own release.
    async fn apply(&self) -> Result<()> {
        let keyraft = self.realm.keyraft();
        let folder = Folder::new()?;
        let path = folder.path().join("realm.json");
        std::fs::write(&path, self.file.applied(&self.social).to_string())?;

        let mut command = keyraft.command().context("the server is not the binary")?;
        command.arg("apply").arg("--file").arg(path).args(["--server", keyraft.url()]);
        command
            .args(["--password:env", "APPLY_PASSWORD"])
            .env("APPLY_PASSWORD", keyraft.administrator().password);
        let ended = tokio::process::Command::from(command).output().await?;
        ensure!(ended.status.success(), "{}", String::from_utf8_lossy(&ended.stderr));
        Ok(())
    }

    /// The path of a source in the admin API.
    pub(super) async fn path(&self, source: Source) -> Result<String> {
        let organization = &self.organization_id;
        let below = match source {
            Source::Realm => String::new(),
            Source::User(user) => {
                return Ok(self.realm_of(user).path(&format!("/users/{}", self.user_id(user).await?)));
            }
            Source::Client(client) => {
                let search = self.realm.path(&format!("/clients?clientId={}", client_id(client)));
                format!("/clients/{}", self.first_id(&search).await?.context("no such client")?)
            }
            Source::Provider(provider) => format!("/identity-provider/instances/{}", self.alias(provider)),
            Source::Link(user, provider) => {
                format!("/users/{}/federated-identity/{}", self.user_id(user).await?, self.alias(provider))
            }
            Source::Organization => format!("/organizations/{organization}"),
            Source::Membership(user) => {
                format!("/organizations/{organization}/members/{}", self.user_id(user).await?)
            }
        };
        Ok(self.realm.path(&below))
    }

    pub(super) fn realm_of(&self, user: User) -> &Realm<'a> {
        if user == User::Rex { &self.master } else { &self.realm }
    }

    pub(super) fn alias(&self, provider: Provider) -> String {
        match provider {
            Provider::Social => SOCIAL.to_owned(),
            Provider::Corporate => corporate_alias(&self.organization_id),
        }
    }

    pub(super) fn provider(&self, provider: Provider) -> &provider::Provider {
        match provider {
            Provider::Social => &self.social,
            Provider::Corporate => &self.corporate,
        }
    }

    pub(super) fn client(&self, client: Client) -> Shop<'_> {
        Shop { realm: &self.realm, client_id: client_id(client), uuid: String::new() }
    }

    pub(super) fn lobby(&self) -> Shop<'_> {
        Shop { realm: &self.realm, client_id: LOBBY.to_owned(), uuid: String::new() }
    }

    async fn user_id(&self, user: User) -> Result<String> {
        self.find_user(user).await?.with_context(|| format!("{user:?} does not exist"))
    }

    async fn find_user(&self, user: User) -> Result<Option<String>> {
        let search = format!("/users?exact=true&username={}", self.file.username(user));
        self.first_id(&self.realm_of(user).path(&search)).await
    }

    async fn first_id(&self, search: &str) -> Result<Option<String>> {
        Ok(self.realm.keyraft().read(search).await?[0]["id"].as_str().map(str::to_owned))
    }

    async fn post(&self, below_realm: &str, body: Value) -> Result<()> {
        self.send(Method::POST, &self.realm.path(below_realm), Some(body)).await
    }

    pub(super) async fn send(&self, method: Method, path: &str, body: Option<Value>) -> Result<()> {
        self.realm.keyraft().admin(method, path, body).await.map(drop)
    }
}

/// Whether a step needs Dora or Rex, who are expensive to set up.
fn involves(step: Step, user: User) -> bool {
    match step {
        Step::Get(subject, login, _) => subject == user || login == Login::ImpersonatedBy(user),
        Step::Disable(source) | Step::Remove(source) => source == Source::User(user),
        Step::Offboard(subject) | Step::SignOut(subject) => subject == user,
        Step::Vanish => user == User::Dora,
        _ => false,
    }
}

/// Waits for the next second and returns it. A not-before time has whole seconds, and the binary has no clock to advance.
async fn next_second() -> Result<u64> {
    let now = SystemTime::now().duration_since(UNIX_EPOCH)?;
    let next = now.as_secs() + 1;
    tokio::time::sleep(Duration::from_secs(next).saturating_sub(now) + Duration::from_millis(10)).await;
    Ok(next)
}

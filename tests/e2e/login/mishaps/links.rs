//! Each emailed link, against each thing that can go wrong with it.

use std::time::Duration;

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Answer, Mailbox, Person, Realm};
use serde_json::{Value, json};

use super::{NEW_PASSWORD, PASSWORD, browser, confirm, realm};
use crate::{
    in_process,
    login::flow_engine::{assert_page, submit},
    organizations::invitations::Organization,
    support::shop::Shop,
};

const START_AGAIN: &str = "start again to get a new one";
const SIGN_IN_AGAIN: &str = "sign in to your application to get a new one";
const ASK_SENDER: &str = "ask the person who sent it";
const ASK_ADMINISTRATOR: &str = "Ask your administrator.";

#[derive(Clone, Copy, Debug, PartialEq)]
enum Link {
    Reset,
    Verification,
    NewAddress,
    Actions,
    Welcome,
    Membership,
    MembershipWithoutAccount,
}

/// The links that are sent to an account.
const OF_ACCOUNTS: [Link; 6] =
    [Link::Reset, Link::Verification, Link::NewAddress, Link::Actions, Link::Welcome, Link::Membership];

/// A realm that sends every kind of link.
struct Sender<'a> {
    realm: &'a Realm<'a>,
    mailbox: &'a Mailbox,
    shop: Shop<'a>,
    club: Organization<'a>,
}

fn settings() -> Value {
    json!({"verifyEmail": true, "organizationsEnabled": true})
}

impl<'a> Sender<'a> {
    async fn new(realm: &'a Realm<'a>, mailbox: &'a Mailbox) -> Result<Self> {
        let id = realm.create("/organizations", json!({"name": "club"})).await?;
        Ok(Self { realm, mailbox, shop: Shop::open(realm, "shop").await?, club: Organization { realm, id } })
    }

    /// Sends a link to a user of its own, and returns the link and the path of that user.
    async fn send(&self, link: Link) -> Result<(String, String)> {
        let keyraft = self.realm.keyraft();
        let name = format!("{link:?}").to_lowercase();
        let address = format!("{name}@example.com");
        let sent = self.mailbox.all().len();
        if link == Link::MembershipWithoutAccount {
            self.club.invite(&[("email", &address)]).await?;
            return Ok((self.link_after(sent).await?, String::new()));
        }

        let more = match link {
            Link::Welcome => json!({"credentials": [], "emailVerified": false}),
            _ => json!({"emailVerified": link != Link::Verification}),
        };
        let person = self.realm.person_with(&name, more).await?;
        let path = self.realm.path(&format!("/users/{}", person.id));
        let call =
            async |method, rest: &str, body| keyraft.admin(method, &format!("{path}/{rest}"), body).await;
        match link {
            Link::Reset => self.request_reset(&name).await?,
            Link::Verification => drop(call(Method::PUT, "send-verify-email", None).await?),
            Link::NewAddress => self.change_address(&person).await?,
            Link::Actions => {
                call(Method::PUT, "execute-actions-email", Some(json!(["UPDATE_PASSWORD"]))).await?;
            }
            Link::Welcome => drop(call(Method::POST, "invitation", Some(json!({}))).await?),
            Link::Membership | Link::MembershipWithoutAccount => {
                self.club.invite(&[("email", &address)]).await?;
            }
        }
        Ok((self.link_after(sent).await?, path))
    }

    /// Returns the first action link after this number of emails. The notice of a changed address has none.
    async fn link_after(&self, mut sent: usize) -> Result<String> {
        loop {
            let link = self.mailbox.get(sent).await?.link()?;
            if !link.ends_with("/devices") {
                return Ok(link);
            }
            sent += 1;
        }
    }

    async fn request_reset(&self, name: &str) -> Result<()> {
        let mut agent = browser(self.realm.keyraft());
        let page = agent.open(&self.shop.authorize(&[])?.replace("/auth?", "/forgot-credentials?")).await?;
        submit(&mut agent, &page, &[("username", name)]).await.map(drop)
    }

    async fn change_address(&self, person: &Person) -> Result<()> {
        let mut agent = browser(self.realm.keyraft());
        let url = format!("{}/account/profile", self.realm.issuer());
        let page = agent.sign_in_to(&url, person).await?;
        submit(&mut agent, &page, &[("email", "new@example.com")]).await.map(drop)
    }

    async fn open(&self, link: &str) -> Result<Answer> {
        browser(self.realm.keyraft()).open(link).await
    }

    /// Does all that a link asks for, in a browser that has not requested it.
    async fn complete(&self, link: Link, url: &str) -> Result<Answer> {
        let mut agent = browser(self.realm.keyraft());
        let mut page = agent.open(url).await?;
        if page.link("action-token").is_ok() {
            page = confirm(&mut agent, &page).await?;
        }
        match link {
            Link::Reset | Link::Actions | Link::Welcome => submit(&mut agent, &page, &NEW_PASSWORD).await,
            Link::MembershipWithoutAccount => {
                let fields =
                    [("username", "newbie"), ("password", PASSWORD), ("firstName", "N"), ("lastName", "B")];
                submit(&mut agent, &page, &fields).await
            }
            _ => Ok(page),
        }
    }
}

#[track_caller]
fn assert_says(link: Link, page: &Answer, status: u16, texts: [&str; 2]) {
    let has_texts = texts.iter().all(|text| page.body.contains(text));
    assert!(page.status == status && has_texts, "{link:?}: {} {}", page.status, page.body);
}

#[crate::ci_test]
async fn late_link_says_so_and_names_the_way_to_a_new_one() -> Result<()> {
    const EXPIRED: &str = "The link has expired.";
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, settings()).await?;
    let sender = Sender::new(&realm, &mailbox).await?;
    let mut cells = Vec::new();
    for (link, status, texts) in [
        (Link::Reset, 400, [EXPIRED, START_AGAIN]),
        (Link::Verification, 200, ["This link has expired", "we send a new link"]),
        (Link::NewAddress, 400, [EXPIRED, START_AGAIN]),
        (Link::Actions, 400, [EXPIRED, ASK_SENDER]),
        (Link::Welcome, 200, ["This invitation has expired", "action-token"]),
        (Link::Membership, 400, [EXPIRED, ASK_SENDER]),
        (Link::MembershipWithoutAccount, 400, [EXPIRED, ASK_SENDER]),
    ] {
        cells.push((link, sender.send(link).await?.0, status, texts));
    }

    keyraft.advance(Duration::from_hours(8 * 24)).await?;

    for (link, url, status, texts) in &cells {
        assert_says(*link, &sender.open(url).await?, *status, *texts);
    }
    let restart = sender.open(&cells[0].1).await?.link("reset-credentials")?;
    assert_page(&sender.open(&restart).await?, 200, "Send me a link");

    keyraft.advance(Duration::from_hours(31 * 24)).await?;

    assert_says(Link::Verification, &sender.open(&cells[1].1).await?, 400, [EXPIRED, SIGN_IN_AGAIN]);
    assert_says(Link::Welcome, &sender.open(&cells[4].1).await?, 400, [EXPIRED, ASK_SENDER]);
    Ok(())
}

#[crate::ci_test]
async fn link_works_in_another_browser_and_says_when_it_is_used_twice() -> Result<()> {
    const USED: &str = "The link was already used";
    const SIGN_IN_OR_ASK: &str = "sign in. Otherwise ask the person who sent it";
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, settings()).await?;
    let sender = Sender::new(&realm, &mailbox).await?;

    for (link, status, texts) in [
        (Link::Reset, 400, [USED, START_AGAIN]),
        (Link::Verification, 200, ["verified already", "href"]),
        (Link::NewAddress, 400, [USED, START_AGAIN]),
        (Link::Actions, 400, [USED, SIGN_IN_OR_ASK]),
        (Link::Welcome, 400, [USED, SIGN_IN_OR_ASK]),
        (Link::Membership, 400, ["already a member", "club"]),
        (Link::MembershipWithoutAccount, 400, [USED, SIGN_IN_OR_ASK]),
    ] {
        let (url, _) = sender.send(link).await?;

        let done = sender.complete(link, &url).await?;

        assert_eq!(done.status, 200, "{link:?}: {}", done.body);
        assert_says(link, &sender.open(&url).await?, status, texts);
    }
    Ok(())
}

#[crate::ci_test]
async fn link_that_was_cut_off_says_how_to_copy_it() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, settings()).await?;
    let sender = Sender::new(&realm, &mailbox).await?;

    for link in OF_ACCOUNTS.into_iter().chain([Link::MembershipWithoutAccount]) {
        let (url, _) = sender.send(link).await?;
        let token_starts = url.find("=ey").context("no token")?;

        let page = sender.open(&url[..token_starts + 60]).await?;

        assert_says(link, &page, 400, ["The link is incomplete.", "Copy all of it"]);
    }
    Ok(())
}

#[crate::ci_test]
async fn link_of_an_account_that_changed_names_the_change() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, settings()).await?;
    let sender = Sender::new(&realm, &mailbox).await?;

    for link in OF_ACCOUNTS {
        let (url, user) = sender.send(link).await?;
        let way_on = match link {
            Link::Reset | Link::NewAddress => START_AGAIN,
            Link::Verification => SIGN_IN_AGAIN,
            _ => ASK_SENDER,
        };
        let cause = if link == Link::NewAddress { "replaced or withdrawn" } else { "no longer has" };

        let moved =
            json!({"email": format!("{link:?}@elsewhere.example"), "firstName": "A", "lastName": "B"});
        keyraft.admin(Method::PUT, &user, Some(moved)).await?;
        assert_says(link, &sender.open(&url).await?, 400, [cause, way_on]);

        keyraft.admin(Method::PUT, &user, Some(json!({"enabled": false}))).await?;
        assert_says(
            link,
            &sender.open(&url).await?,
            400,
            ["Account is disabled", "contact your administrator"],
        );

        keyraft.admin(Method::DELETE, &user, None).await?;
        assert_says(link, &sender.open(&url).await?, 400, ["no longer exists", ASK_ADMINISTRATOR]);
    }
    Ok(())
}

#[tokio::test]
async fn invitation_whose_address_got_an_account_makes_that_user_a_member() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, settings()).await?;
    let sender = Sender::new(&realm, &mailbox).await?;
    let (url, _) = sender.send(Link::MembershipWithoutAccount).await?;
    let account = json!({"email": "membershipwithoutaccount@example.com", "emailVerified": true});
    let kim = realm.person_with("kim", account).await?;

    let next = sender.complete(Link::Membership, &url).await?;

    let members = keyraft.read(&realm.path(&format!("/organizations/{}/members", sender.club.id))).await?;
    assert_eq!(members[0]["id"], kim.id);
    assert!(next.form()?.has("username"), "the link signs nobody in: {}", next.body);
    Ok(())
}

#[crate::ci_test]
async fn late_reset_link_opens_the_form_again_in_the_browser_that_asked_for_it() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    realm.person("ann").await?;
    let mut agent = browser(&keyraft);
    crate::account::reset_links::request_reset(&mut agent, &shop, "ann").await?;
    let late = mailbox.get(0).await?.link()?;
    keyraft.advance(Duration::from_mins(10)).await?;

    let form = agent.open(&late).await?;

    assert_says(Link::Reset, &form, 200, ["The link has expired.", "Send me a link"]);
    submit(&mut agent, &form, &[("username", "ann")]).await?;
    assert!(agent.open(&mailbox.get(1).await?.link()?).await?.form()?.has("password-new"));
    Ok(())
}

//! Sends the bodies that grow most to every route that takes more than the default size, under a memory cap.

use std::{collections::BTreeSet, time::Duration};

use anyhow::{Context as _, Result, ensure};
use axum::body::Bytes;
use futures::future::try_join_all;
use http::header;
use keyraft_harness::{Keyraft, Realm};
use rustix::process::{Pid, Resource, Rlimit, prlimit};

use super::{MIB, api_path, realm_with_resource_server};
use crate::{console::Console, security::anonymous_footprint::memory};

/// The server's `http.body_memory_mib`.
const BUDGET_MIB: &str = "32";
/// The allowed rise of its peak resident memory. Beside the budget, it has room for the imported realms, the code that
/// is paged in, and the memory that the allocator has not returned yet.
const MAX_RISE_MIB: u64 = 128;
/// The size of its data segment at which allocations fail. It includes memory that is mapped but not in use.
const HARD_CAP: u64 = 2 << 30;

/// A body as its start, an item to repeat and its end. Each `%` becomes a number of its own.
type Shape = [&'static str; 3];

const REALM: &[Shape] = &[
    [r#"{"realm":"r%","users":["#, "{},", "{}]}"],
    [r#"{"realm":"r%","users":["#, r#"{"username":"u%"},"#, "{}]}"],
    [r#"{"realm":"r%","clients":["#, r#"{"clientId":"c%"},"#, r#"{"clientId":"x"}],"users":[{}]}"#],
    [r#"{"realm":"r%","users":[{"groups":["#, "0,", "0]}]}"],
    [r#"{"realm":"r%","users":[{"attributes":{"#, r#""%":[0],"#, r#""a":0}}]}"#],
    [r#"{"realm":"r%","users":[{"attributes":{"a":["#, "[[[[[[[[0]]]]]]]],", "0]}}]}"],
    [r#"{"realm":"r%","users":[{"firstName":""#, "long text without any punctuation ", r#""}]}"#],
];
const RESOURCE_SERVER: &[Shape] = &[
    [r#"{"resources":["#, "{},", "{}]}"],
    [r#"{"policies":["#, "{},", "{}]}"],
    [r#"{"resources":[{"uris":["#, "0,", "0]}]}"],
    [r#"{"policies":[{"name":"p%","type":"role","config":{"roles":"["#, "[0],", r#"0]"}}]}"#],
];
const USER_JOB: &[Shape] = &[
    [r#"{"action":{"type":"import"},"dryRun":true,"rows":["#, "{},", "{}]}"],
    [r#"{"action":{"type":"import"},"rows":[{"user":{"a":["#, "[0],", "0]}}]}"],
    [r#"{"action":{"type":"import","a":["#, "[0],", "0]}}"],
    [r#"{"action":{"type":"unlock"},"filter":{"a":["#, "[0],", "0]}}"],
    [r#"{"action":{"type":"unlock"},"userIds":["#, r#""","#, r#"""]}"#],
];
const CSV: &[Shape] = &[
    ["", "a long heading", "\nann"],
    ["", "heading %,", "\nann"],
    ["username\n", "a\na\na\na\n", ""],
    ["[", r#"{"username":"a"},"#, "{}]"],
    [r#"{"username":"a","x":["#, "[0],", "0]}"],
    ["username\n\"", "\"\"\"\"\"\"\"\"", "\""],
];
/// These end the file of a console's form, and add other parts.
const MULTIPART: &[Shape] = &[
    ["", "\r\n--end\r\nContent-Disposition: form-data; name=\"f\"; filename=\"\"\r\n\r\n", ""],
    ["\r\n--end\r\nContent-Disposition: form-data; name=\"separator\"\r\n\r\n", "&&&&&&&&", ""],
];

const API: [(&str, &[Shape]); 4] = [
    ("/admin/realms", REALM),
    ("~/partialImport", REALM),
    ("~/user-jobs", USER_JOB),
    ("~/clients/{client-uuid}/authz/resource-server/import", RESOURCE_SERVER),
];
const CONSOLE: [(&str, &[Shape]); 4] = [
    ("realms/import", REALM),
    ("settings/import", REALM),
    ("users/import", CSV),
    ("clients/{client-uuid}/authorization/import", RESOURCE_SERVER),
];

/// A server whose memory is watched.
struct Capped {
    keyraft: Keyraft,
    process: u32,
    peak_at_start: u64,
}

/// A request that lacks only the middle of its body.
struct Upload {
    request: reqwest::RequestBuilder,
    before: String,
    after: &'static str,
}

impl Capped {
    async fn start() -> Result<Self> {
        let settings = [("KEYRAFT_HTTP_BODY_MEMORY_MIB", BUDGET_MIB)];
        let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &settings).await?;
        let lifespan = serde_json::json!({"accessTokenLifespan": 3_600});
        keyraft.realm_to_be("master").change(lifespan).await?;
        let (process, _) = keyraft.inside().context("a server of the test's own")?;
        let pid = Pid::from_raw(process.try_into()?).context("no process id")?;
        prlimit(Some(pid), Resource::Data, Rlimit { current: Some(HARD_CAP), maximum: Some(HARD_CAP) })?;
        Ok(Self { keyraft, process, peak_at_start: memory(process, "VmHWM:")? })
    }

    /// Sends a body several times at once, and returns whether the budget refused it.
    async fn send(&self, upload: &Upload, text: &str, times: usize) -> Result<bool> {
        let body = Bytes::from([upload.before.as_str(), text, upload.after].concat());
        let send = async |_| {
            let request = upload.request.try_clone().context("the request has a body")?;
            let response = request.timeout(Duration::from_mins(3)).body(body.clone()).send().await?;
            let status = response.status().as_u16();
            let text = response.text().await?;
            ensure!(matches!(status, 200..=400 | 409 | 413), "{status}: {text:.500}");
            Ok(text.contains("http.body_memory_mib") || text.contains("too many values"))
        };
        let refusals = try_join_all((0..times).map(send)).await?;
        // Linux approximates the peak, so a later reading can be lower than an earlier one.
        let rise = memory(self.process, "VmHWM:")?.saturating_sub(self.peak_at_start) >> 10;
        ensure!(rise <= MAX_RISE_MIB, "{times} of {} bytes raised the peak by {rise} MiB", body.len());
        Ok(refusals.contains(&true))
    }

    /// Doubles a body until it is refused, because the largest one that is parsed costs most.
    async fn withstands(&self, upload: &Upload, [start, item, end]: Shape) -> Result<()> {
        for count in (12..).map(|power| 1_usize << power) {
            let numbered = |n: usize| item.replace('%', &n.to_string());
            let items = if item.contains('%') {
                (count..2 * count).map(numbered).collect()
            } else {
                item.repeat(count)
            };
            let text = [start.replace('%', &count.to_string()), items, end.to_owned()].concat();
            if self.send(upload, &text, 1).await? {
                break;
            }
        }
        Ok(())
    }

    async fn withstands_all(&self, upload: &Upload, shapes: &[Shape]) -> Result<()> {
        for shape in shapes {
            self.withstands(upload, *shape).await.with_context(|| format!("{shape:?}"))?;
        }
        let [start, item, end] = shapes[0];
        let flood = [start, &item.repeat(14 * MIB / item.len()), end].concat();
        ensure!(self.send(upload, &flood, 16).await?, "the flood was accepted");
        Ok(())
    }
}

impl Upload {
    async fn to_api(realm: &Realm<'_>, route: &str) -> Result<Self> {
        let keyraft = realm.keyraft();
        let master = realm.keyraft().realm_to_be("master");
        // The harness's cached token is older than the longer lifespan.
        let admin = keyraft.administrator();
        let form = [
            ("grant_type", "password"),
            ("client_id", "admin-cli"),
            ("username", &admin.name),
            ("password", &admin.password),
        ];
        let tokens =
            crate::support::shop::reply(keyraft.http().post(master.endpoint("token")).form(&form)).await?;
        let request = keyraft.http().post(format!("{}{}", keyraft.url(), api_path(realm, route)));
        Ok(Self {
            request: request.bearer_auth(tokens.text("access_token")?),
            before: String::new(),
            after: "",
        })
    }

    async fn to_console(realm: &Realm<'_>, route: &str) -> Result<Self> {
        let mut console = Console::sign_in(realm, "master", &realm.keyraft().administrator()).await?;
        let form = console.open(&route.replace("{client-uuid}", "api")).await?.form()?;
        let head = |name: &str| format!("--end\r\nContent-Disposition: form-data; name=\"{name}\"");
        let fields = form.fields.iter().filter(|(name, _)| name != "file");
        let mut parts: Vec<_> =
            fields.map(|(name, value)| format!("{}\r\n\r\n{value}", head(name))).collect();
        parts.push(head("file") + "; filename=\"file\"\r\n\r\n");
        let cookies: Vec<_> =
            console.agent.cookies().iter().map(|(name, value)| format!("{name}={value}")).collect();
        let request = realm.keyraft().http().post(form.action).header(header::COOKIE, cookies.join("; "));
        let request = request.header(header::CONTENT_TYPE, "multipart/form-data; boundary=end");
        Ok(Self { request, before: parts.join("\r\n"), after: "\r\n--end--\r\n" })
    }
}

#[test]
fn every_route_with_a_large_body_has_worst_shapes() {
    let of_console = keyraft_console::admin::routes().iter().filter(|route| route.max_body.is_large());
    let of_api = keyraft_admin::large_bodies().map(|(path, _)| path);
    let large: BTreeSet<_> = of_api.chain(of_console.map(|route| route.path.as_str())).collect();

    assert_eq!(large, API.iter().chain(&CONSOLE).map(|(path, _)| *path).collect::<BTreeSet<_>>());
}

#[crate::ci_test]
async fn worst_shapes_in_the_admin_api_stay_under_the_memory_cap() -> Result<()> {
    for (route, shapes) in API {
        let server = Capped::start().await?;
        let realm = realm_with_resource_server(&server.keyraft).await?;

        server.withstands_all(&Upload::to_api(&realm, route).await?, shapes).await.context(route)?;
    }
    Ok(())
}

#[crate::ci_test]
async fn worst_shapes_in_the_console_stay_under_the_memory_cap() -> Result<()> {
    for (route, shapes) in CONSOLE {
        let server = Capped::start().await?;
        let realm = realm_with_resource_server(&server.keyraft).await?;

        let upload = Upload::to_console(&realm, route).await?;
        server.withstands_all(&upload, &[shapes, MULTIPART].concat()).await.context(route)?;
    }
    Ok(())
}

#[crate::ci_test]
async fn worst_shapes_of_the_default_size_stay_under_the_memory_cap() -> Result<()> {
    let server = Capped::start().await?;
    let realm = realm_with_resource_server(&server.keyraft).await?;
    let descriptor = r#"<EntityDescriptor xmlns="urn:oasis:names:tc:SAML:2.0:metadata" entityID="a">"#;
    for (route, media_type, shape) in [
        ("~/users", "application/json", [r#"{"attributes":{"a":["#, "[0],", "0]}}"]),
        ("~/workflows", "application/yaml", ["steps: [", "[0],", "0]"]),
        ("~/client-description-converter", "application/xml", [descriptor, "<a/>x", "</EntityDescriptor>"]),
    ] {
        let mut upload = Upload::to_api(&realm, route).await?;
        upload.request = upload.request.header(header::CONTENT_TYPE, media_type);

        server.withstands(&upload, shape).await.context(route)?;
    }
    Ok(())
}

//! Tokens with forged signatures, derived from a valid token of any kind.

use anyhow::{Context as _, Result};
use aws_lc_rs::hmac;
use serde_json::{Value, json};

use crate::support::{
    forge::{Forge, mac, opened, unsigned},
    shop::SECRET,
};

/// A valid token and the way to sign another like it.
pub(crate) struct Template<'a> {
    forge: &'a Forge,
    /// The `kid` of the realm's public key.
    kid: &'a str,
    header: Value,
    /// Generates claims of this kind, which may be fresh on each call for single-use tokens.
    claims: &'a dyn Fn() -> Result<String>,
}

impl<'a> Template<'a> {
    /// Learns from `good` how its kind is signed.
    pub(crate) fn new(
        forge: &'a Forge,
        kid: &'a str,
        good: &str,
        claims: &'a dyn Fn() -> Result<String>,
    ) -> Result<Self> {
        Ok(Self { forge, kid, header: opened(good)?.0, claims })
    }

    /// Signs as the kind is signed.
    fn sign(&self, header: &str, claims: &str) -> Result<String> {
        match self.header["alg"].as_str().context("no alg")? {
            "HS512" => Ok(self.forge.hs512(header, claims)),
            "HS256" => Ok(mac(hmac::HMAC_SHA256, SECRET.as_bytes(), header, claims)),
            _ => self.forge.rs256(header, claims),
        }
    }

    fn header_with(&self, more: &Value) -> String {
        let mut header = self.header.clone();
        for (name, value) in more.as_object().into_iter().flatten() {
            header[name] = value.clone();
        }
        header.to_string()
    }

    /// Returns the forgeries with their names. The last token is valid, as a control.
    pub(crate) fn lies(&self) -> Result<Vec<(String, String)>> {
        let mut made = self.without_a_signature()?;
        made.extend(self.over_public_keys()?);
        made.extend(self.brought_along()?);
        made.extend(self.twice()?);
        let critical = self.header_with(&json!({ "crit": ["b64"], "b64": false }));
        made.push(("crit".to_owned(), self.sign(&critical, &(self.claims)()?)?));
        made.push(("good".to_owned(), self.sign(&self.header.to_string(), &(self.claims)()?)?));
        Ok(made)
    }

    fn without_a_signature(&self) -> Result<Vec<(String, String)>> {
        let mut made = Vec::new();
        for alg in ["none", "None", "NONE", "nOnE", ""] {
            let header = self.header_with(&json!({ "alg": alg }));
            made.push((format!("alg {alg:?}, unsigned"), unsigned(&header, &(self.claims)()?)));
            made.push((format!("alg {alg:?}, signed"), self.sign(&header, &(self.claims)()?)?));
        }
        made.push(("unsigned".to_owned(), unsigned(&self.header.to_string(), &(self.claims)()?)));
        Ok(made)
    }

    /// Algorithm confusion: signed with the public key as HMAC secret or, for HMAC kinds, with the key of other kinds.
    fn over_public_keys(&self) -> Result<Vec<(String, String)>> {
        let mut made = Vec::new();
        for (at, key) in self.forge.public_keys()?.into_iter().enumerate() {
            for (alg, algorithm) in
                [("HS256", hmac::HMAC_SHA256), ("HS384", hmac::HMAC_SHA384), ("HS512", hmac::HMAC_SHA512)]
            {
                let header = self.header_with(&json!({ "alg": alg, "kid": self.kid }));
                let what = format!("{alg} over the public key, form {at}");
                made.push((what, mac(algorithm, &key, &header, &(self.claims)()?)));
            }
        }
        if self.header["alg"] != "RS256" {
            let header = self.header_with(&json!({ "alg": "RS256", "kid": self.kid }));
            made.push(("the key of other kinds".to_owned(), self.forge.rs256(&header, &(self.claims)()?)?));
        }
        Ok(made)
    }

    /// Signed with an attacker's key that the header supplies.
    fn brought_along(&self) -> Result<Vec<(String, String)>> {
        let stranger = Forge::new()?;
        let mut made = Vec::new();
        for kid in [self.kid, "mine"] {
            let ways = [
                ("jwk", stranger.jwk(kid)),
                ("jku", json!("http://127.0.0.1:9/keys")),
                ("x5u", json!("http://127.0.0.1:9/certificate")),
                ("x5c", json!(["MIIB"])),
            ];
            for (name, value) in ways {
                let header = self.header_with(&json!({ "alg": "RS256", "kid": kid, name: value }));
                let what = format!("a stranger's {name} as {kid}");
                made.push((what, stranger.rs256(&header, &(self.claims)()?)?));
            }
        }
        let header = json!({ "alg": "RS256", "typ": "JWT", "jwk": self.forge.jwk(self.kid) }).to_string();
        made.push(("a stranger's signature".to_owned(), stranger.rs256(&header, &(self.claims)()?)?));
        Ok(made)
    }

    /// A claim twice, with its real and a forged value, in both orders; and `alg` twice.
    fn twice(&self) -> Result<Vec<(String, String)>> {
        let lies = [
            ("sub", json!("somebody-else")),
            ("exp", json!(9_999_999_999_u64)),
            ("typ", json!("Bearer")),
            ("iss", json!("http://evil.example")),
            ("azp", json!("shop")),
            ("sid", json!("x")),
        ];
        let header = self.header.to_string();
        let mut made = Vec::new();
        for (name, value) in lies {
            for first in [true, false] {
                let claims = (self.claims)()?;
                // A kind without this claim has it once then, which is another matter.
                if !claims.contains(&format!("{}:", json!(name))) {
                    continue;
                }
                let lie = format!("{}:{value}", json!(name));
                let inner = &claims[1..claims.len() - 1];
                let claims = if first { format!("{{{lie},{inner}}}") } else { format!("{{{inner},{lie}}}") };
                made.push((format!("{name} twice"), self.sign(&header, &claims)?));
            }
        }
        let doubled = format!(r#"{{"alg":{},{}"#, self.header["alg"], &header[1..]);
        made.push(("alg twice".to_owned(), self.sign(&doubled, &(self.claims)()?)?));
        Ok(made)
    }
}

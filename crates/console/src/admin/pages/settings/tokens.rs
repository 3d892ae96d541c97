//! The signature and lifespans of tokens, codes and emailed links.

use keyraft_crypto::keys::Algorithm;
use keyraft_model::realm_attribute;

use super::{Groups, advanced, duration, form, frame, serve, stored};
use crate::admin::{form::duration::format as in_words, prelude::*};

pub(super) fn fields() -> Groups {
    let algorithms = Algorithm::ALL.map(Algorithm::as_str);
    let tokens = vec![
        Field::select("defaultSignatureAlgorithm", "Default signature algorithm", algorithms)
            .hint("A client can choose another. Applications cannot verify HS256, HS384 or HS512 themselves."),
        duration("accessTokenLifespan", "Access token lifespan")
            .hint("Also that of ID tokens. An API that only checks the signature accepts a token this long after sign-out."),
        duration("accessTokenLifespanForImplicitFlow", "Access token lifespan in the implicit flow"),
        Field::attribute(realm_attribute::ROTATE_SIGNING_KEYS_AFTER_DAYS),
    ];
    let refresh = vec![
        Field::toggle("revokeRefreshToken", "Revoke refresh tokens")
            .hint("Refresh token rotation: a refresh token stops working once it is used."),
        Field::integer("refreshTokenMaxReuse", "Refresh token reuse")
            .hint("With rotation, the number of times that a used refresh token is still accepted.")
            .only_if("revokeRefreshToken", &["true"])
            .required(),
    ];
    let requests = vec![
        duration("accessCodeLifespan", "Authorization code lifespan")
            .hint("The time that a client has to redeem its code."),
        Field::attribute(realm_attribute::PAR_REQUEST_URI_LIFESPAN),
    ];
    let device = vec![
        duration("oauth2DeviceCodeLifespan", "Device code lifespan"),
        duration("oauth2DevicePollingInterval", "Device polling interval")
            .hint("The time that a device must wait between its token requests."),
        Field::attribute(realm_attribute::SHORT_VERIFICATION_URI),
    ];
    let links = vec![
        duration("actionTokenGeneratedByUserLifespan", "Lifespan of links that users ask for"),
        Field::attribute(realm_attribute::RESET_LINK_LIFESPAN),
        Field::attribute(realm_attribute::VERIFICATION_LINK_LIFESPAN),
        Field::attribute(realm_attribute::EMAIL_CHANGE_LINK_LIFESPAN),
        Field::attribute(realm_attribute::ACCOUNT_LINK_LIFESPAN),
        duration("actionTokenGeneratedByAdminLifespan", "Lifespan of links that administrators send"),
    ];
    vec![
        ("Access and ID tokens", tokens),
        ("Refresh tokens", refresh),
        ("Authorization requests", advanced(requests)),
        ("Device authorization grant", advanced(device)),
        ("Emailed links", advanced(links)),
    ]
}

pub(super) async fn edit(cx: Context) -> Result<Reply, Error> {
    let lede = format!("Access tokens are valid for {}.", in_words(cx.realm.access_token_lifespan));
    let form = form(stored(&cx), fields(), |_| Ok(()));
    serve(&cx, frame(&cx, lede), form).await
}

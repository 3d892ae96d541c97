use keyraft_model::User;

use super::*;

const AT: UnixMs = UnixMs(100_500);
const FIRST_EPOCH: Log = Log { epoch_began: None, opened_realm: true };

fn token(iat: i64, has_session: bool) -> SignedItem<'static> {
    SignedItem::AccessToken { jti: "id", iat, has_session }
}

fn link(purpose: ActionTokenPurpose) -> ActionToken {
    let user = User { id: "alice".into(), ..User::default() };
    let link = ActionToken::new(purpose, "iss", &user, "shop", UnixMs(99_000), DurationMs(60_000));
    ActionToken { nonce: "nonce".into(), ..link }
}

#[test]
fn earlier_access_tokens_need_their_revocations() {
    for (route, revocations, signed, expected) in [
        (ArrivalRoute::File, Revocations::Missing, token(99, false), Err(CutOffReason::Imported)),
        (ArrivalRoute::Export, Revocations::Missing, token(99, false), Err(CutOffReason::Imported)),
        (ArrivalRoute::Export, Revocations::Missing, token(100, false), Ok(Records::Log)),
        (ArrivalRoute::Export, Revocations::Missing, token(99, true), Ok(Records::Log)),
        (ArrivalRoute::FinalRun, Revocations::Missing, token(99, true), Err(CutOffReason::Imported)),
        (ArrivalRoute::FinalRun, Revocations::Tokens, token(100, true), Ok(Records::LogAndMigrated)),
        (ArrivalRoute::FinalRun, Revocations::Tokens, token(101, true), Ok(Records::Log)),
    ] {
        let cut_off = CutOff { at: AT, route, revocations };
        assert_eq!(records(Some(cut_off), FIRST_EPOCH, signed), expected, "{cut_off:?} {signed:?}");
    }
}

#[test]
fn migrated_tokens_outlive_only_a_log_that_was_lost_before_the_realm_opened() {
    let cut_off = Some(CutOff { at: AT, route: ArrivalRoute::FinalRun, revocations: Revocations::Tokens });
    let log = |opened_realm| Log { epoch_began: Some(UnixMs(200_000)), opened_realm };

    assert_eq!(records(cut_off, log(true), token(99, true)), Ok(Records::LogAndMigrated));
    assert_eq!(records(cut_off, log(false), token(99, true)), Err(CutOffReason::LostEpoch));
    assert_eq!(records(cut_off, log(false), token(200, true)), Err(CutOffReason::LostEpoch));
    assert_eq!(records(cut_off, log(false), token(201, true)), Ok(Records::Log));
}

#[test]
fn earlier_links_need_a_record_of_their_use() {
    let reset = link(ActionTokenPurpose::ResetCredentials);
    let actions = link(ActionTokenPurpose::ExecuteActions);
    for (link, of_older, of_newer) in [
        (&reset, Ok(Records::LogAndPassword(&reset)), Ok(Records::LogAndMigrated)),
        (&actions, Ok(Records::LogAndPassword(&actions)), Ok(Records::LogAndMigrated)),
        (&link(ActionTokenPurpose::VerifyEmail), Ok(Records::Log), Ok(Records::Log)),
        (&link(ActionTokenPurpose::UpdateEmail), Ok(Records::Log), Ok(Records::Log)),
        (
            &link(ActionTokenPurpose::LinkIdentityProvider),
            Err(CutOffReason::Imported),
            Err(CutOffReason::Imported),
        ),
    ] {
        let found =
            [Revocations::Missing, Revocations::Tokens, Revocations::TokensAndLinks].map(|revocations| {
                records(
                    Some(CutOff { at: AT, route: ArrivalRoute::FinalRun, revocations }),
                    FIRST_EPOCH,
                    SignedItem::Link(link),
                )
            });
        assert_eq!(found, [Err(CutOffReason::Imported), of_older, of_newer], "{}", link.typ);
    }
}

#[test]
fn a_used_link_is_looked_up_under_keycloaks_id() {
    assert_eq!(
        SignedItem::Link(&link(ActionTokenPurpose::ExecuteActions)).keycloak_id(),
        "YWxpY2U=.159.nonce.execute-actions"
    );
}

#[test]
fn only_a_final_run_refuses_a_proof_that_may_be_newer() {
    for (route, expected) in [
        (ArrivalRoute::File, [false, false, false, false]),
        (ArrivalRoute::Export, [true, false, false, false]),
        (ArrivalRoute::Rehearsal, [true, false, false, false]),
        (ArrivalRoute::FinalRun, [true, true, true, false]),
    ] {
        let mut realm = Realm::default();
        CutOff { at: AT, route, revocations: Revocations::Missing }.store_in(&mut realm);
        let refused = [(99, 99), (100, 100), (90, 120), (101, 101)]
            .map(|(from, to)| may_be_replayed(&realm, UnixMs::from_secs(from)..=UnixMs::from_secs(to)));
        assert_eq!(refused, expected, "{route:?}");
    }
}

#[test]
fn stored_cut_off_keeps_its_form_and_unknown_values_are_strict() {
    for (stored, route, revocations) in [
        (["Export", "TokensAndLinks"], ArrivalRoute::Export, Revocations::TokensAndLinks),
        (["Later", "Later"], ArrivalRoute::FinalRun, Revocations::Missing),
    ] {
        let mut realm = Realm::default();
        realm
            .extra
            .insert("_cutOff".into(), json!({"at": 100_500, "route": stored[0], "revocations": stored[1]}));
        assert_eq!(CutOff::of(&realm), Some(CutOff { at: AT, route, revocations }));
    }
}

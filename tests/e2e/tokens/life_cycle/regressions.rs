//! Sequences on which a server has disagreed with the model. To add one, paste what the random test prints.

use anyhow::{Result, ensure};

use super::{
    model::Model,
    search,
    steps::{self, Client::*, Credential::*, Login::*, Provider::*, Source::*, Step::*, User::*},
};

async fn check(cases: &[&[steps::Step]]) -> Result<()> {
    for case in cases {
        let mut model = Model::new();
        for &step in *case {
            ensure!(model.allows(step), "{step:?} is not possible in {case:?}");
            model.take(step);
        }
    }
    search::check(cases.iter().enumerate().map(|(index, case)| (format!("case {index}"), case.to_vec())))
        .await
}

#[crate::ci_test]
async fn what_came_through_a_provider_ends_with_the_link() -> Result<()> {
    check(&[
        &[
            Get(Uma, Via(Corporate), OfflineToken(Shop)),
            Disable(Provider(Corporate)),
            Enable(Provider(Corporate)),
        ],
        &[Get(Uma, Via(Corporate), OfflineToken(Shop)), Disable(Organization), Enable(Organization)],
        &[Get(Max, Via(Corporate), Key(Shop)), ReplaceProvider, Get(Max, Via(Corporate), Session)],
        &[Get(Uma, Via(Corporate), OfflineToken(Shop)), Expel(Uma), Restore(Link(Uma, Corporate))],
        &[Get(Uma, Via(Social), Session), Remove(Link(Uma, Social))],
        &[Get(Uma, Via(Social), Delegation(Portal)), UnlinkSelf(Uma), Restore(Link(Uma, Social))],
        &[Get(Uma, Via(Social), Key(Portal)), Remove(Provider(Social)), Apply, Restore(Link(Uma, Social))],
        &[Get(Max, Via(Corporate), KeyToken(Shop)), Disconnect],
        &[Get(Max, Via(Corporate), Session), Disable(Organization), Enable(Organization)],
    ])
    .await
}

#[crate::ci_test]
async fn impersonated_sessions_end_with_the_impersonator() -> Result<()> {
    check(&[
        &[Get(Uma, ImpersonatedBy(Ivy), OfflineToken(Shop)), Offboard(Ivy), Enable(User(Ivy))],
        &[Get(Uma, ImpersonatedBy(Ivy), Session), Remove(User(Ivy)), Restore(User(Ivy))],
        &[Get(Dora, ImpersonatedBy(Rex), AccessToken(Portal)), Disable(User(Rex))],
        &[Get(Max, ImpersonatedBy(Rex), OfflineToken(Shop)), SignOut(Rex)],
    ])
    .await
}

#[crate::ci_test]
async fn former_member_loses_a_members_only_application() -> Result<()> {
    check(&[
        &[Get(Uma, Password, OfflineToken(Club)), Remove(Membership(Uma)), Invite(Uma)],
        &[Get(Uma, Password, Key(Club)), Remove(Organization)],
        &[Get(Uma, Password, Key(Club)), Deactivate(Uma)],
        &[Get(Uma, Via(Social), Delegation(Club)), Disable(Organization), Enable(Organization)],
        &[Get(Uma, Via(Social), RefreshToken(Club)), Remove(Organization)],
        &[Get(Uma, Password, Delegation(Club)), Remove(Organization)],
    ])
    .await
}

#[crate::ci_test]
async fn lower_not_before_time_or_restored_client_revives_nothing() -> Result<()> {
    check(&[
        &[Get(Uma, Password, Key(Shop)), RaiseNotBefore(Client(Shop)), Apply],
        &[Get(Dora, Password, OfflineToken(Shop)), RaiseNotBefore(Client(Shop)), Overwrite(Client(Shop))],
        &[Get(Uma, Password, AccessToken(Shop)), RaiseNotBefore(Client(Shop)), LowerNotBefore(Client(Shop))],
        &[Get(Uma, Password, Session), RaiseNotBefore(Realm), LowerNotBefore(Realm)],
        &[Get(Uma, Password, Key(Shop)), SignOutAll, LowerNotBefore(Realm)],
        &[Get(Uma, Password, Delegation(Portal)), Remove(Client(Bot)), Restore(Client(Bot)), Apply],
        &[
            Get(Uma, Password, Key(Shop)),
            Remove(Client(Shop)),
            Restore(Client(Shop)),
            LowerNotBefore(Client(Shop)),
        ],
    ])
    .await
}

#[crate::ci_test]
async fn emailed_links_end_with_their_users_access() -> Result<()> {
    check(&[
        &[Get(Uma, Email, ResetLink), Offboard(Uma), Enable(User(Uma))],
        &[Get(Uma, Email, ResetLink), SignOut(Uma)],
        &[Get(Max, Email, ActionsLink), Remove(Organization), Apply],
        &[Get(Max, Email, ResetLink), Remove(User(Max)), Restore(User(Max))],
    ])
    .await
}

#[crate::ci_test]
async fn leaver_stays_blocked() -> Result<()> {
    check(&[
        &[Offboard(Uma), Apply, Get(Uma, Password, Session)],
        &[Offboard(Dora), Vanish, Reappear, Get(Dora, Password, Session)],
    ])
    .await
}

#[crate::ci_test]
async fn sign_out_ends_a_key_from_the_second_of_a_not_before_time() -> Result<()> {
    check(&[&[RaiseNotBefore(Realm), Get(Uma, Password, Key(Shop)), SignOut(Uma)]]).await
}

#[tokio::test]
async fn delegation_outlives_the_link_of_an_earlier_one() -> Result<()> {
    check(&[&[
        Get(Uma, Via(Social), Delegation(Club)),
        Get(Uma, Password, Delegation(Club)),
        UnlinkSelf(Uma),
    ]])
    .await
}

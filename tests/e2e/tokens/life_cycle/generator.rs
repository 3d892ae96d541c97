//! Generates a sequence from a seed.
//!
//! Faults hide where a credential is granted, ended, and then tempted back, which uniform choices rarely reach. A sequence
//! therefore has rounds. Each chooses an ending, gets credentials that the model says it will hit, takes it, and undoes it.
//! The kinds of ending take turns, so a few neighbouring seeds cover them all.

use super::{
    model::{Model, STAFF, Verdict},
    steps::{
        Client::{Bot, Club, Portal, Shop},
        Credential, Login,
        Provider::{Corporate, Social},
        Source::{self, Client, Link, Membership, Organization, Provider, Realm, User},
        Step,
        User::{Dora, Ivy, Max, Rex, Uma},
    },
};

const ROUNDS: usize = 3;
/// The distance between the kinds of ending of one sequence, in their sorted list.
const STRIDE: usize = 8;
/// The number of new credentials that a round's ending is meant to hit.
const TARGETS: usize = 3;
/// The number of random grants among which they are sought.
const MAX_DRAWS: usize = 100;
/// Enough to undo the deletion of the organization.
const MAX_COMEBACKS: usize = 8;

const USERS: [Source; 5] = [User(Uma), User(Max), User(Dora), User(Ivy), User(Rex)];
const CLIENTS: [Source; 4] = [Client(Shop), Client(Portal), Client(Club), Client(Bot)];

/// The sources that have a switch `enabled`.
fn switchable() -> Vec<Source> {
    [&USERS[..], &CLIENTS, &[Provider(Social), Provider(Corporate), Organization]].concat()
}

fn removable() -> Vec<Source> {
    let ties = STAFF.map(|user| [Membership(user), Link(user, Social), Link(user, Corporate)]);
    [switchable(), ties.concat()].concat()
}

pub(super) fn endings() -> Vec<Step> {
    let mut steps = vec![Step::SignOutAll, Step::Disconnect, Step::ReplaceProvider, Step::Vanish];
    steps.extend(switchable().into_iter().map(Step::Disable));
    steps.extend(removable().into_iter().map(Step::Remove));
    steps.extend([User(Uma), User(Max), User(Ivy)].map(Step::Overwrite));
    steps.extend(CLIENTS.into_iter().chain([Realm]).map(Step::RaiseNotBefore));
    for user in [Uma, Max, Dora, Ivy, Rex] {
        steps.extend([Step::Offboard(user), Step::SignOut(user)]);
    }
    for user in STAFF {
        steps.extend([Step::UnlinkSelf(user), Step::Expel(user), Step::Deactivate(user)]);
    }
    steps
}

pub(super) fn comebacks() -> Vec<Step> {
    let mut steps = vec![Step::Reappear, Step::Apply, Step::Overwrite(Client(Shop))];
    steps.extend(switchable().into_iter().map(Step::Enable));
    steps.extend(removable().into_iter().map(Step::Restore));
    steps.extend(
        CLIENTS.into_iter().chain([Realm, User(Uma), User(Max), User(Ivy)]).map(Step::LowerNotBefore),
    );
    steps.extend(STAFF.map(Step::Invite));
    steps
}

pub(super) fn generate(seed: u64) -> Vec<Step> {
    let mut generator = Generator { random: Random(seed), model: Model::new(), steps: Vec::new() };
    let kinds = names(&endings());
    let turn = usize::try_from(seed).unwrap_or_default() % kinds.len();
    for round in 0..ROUNDS {
        generator.round(&kinds[(turn + round * STRIDE) % kinds.len()]);
    }
    generator.steps
}

/// The `SplitMix64` generator, whose first outputs for neighbouring seeds are unrelated.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from(mixed >> 33).unwrap_or_default() % bound
    }

    fn one_in(&mut self, count: usize) -> bool {
        self.below(count) == 0
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }
}

struct Generator {
    random: Random,
    model: Model,
    steps: Vec<Step>,
}

impl Generator {
    fn round(&mut self, kind: &str) {
        let possible: Vec<_> = endings().into_iter().filter(|step| self.model.allows(*step)).collect();
        let of_kind: Vec<_> = possible.iter().copied().filter(|step| step.name() == kind).collect();
        let ending = self.random.pick(if of_kind.is_empty() { &possible } else { &of_kind });
        self.get_targets(ending);
        // A bystander shows that the server ends no more than it should.
        let bystander = self.random_grant();
        self.push(bystander);

        let before = self.model.clone();
        self.end(ending);
        // A second ending meets the state that the first has left, such as a disabled user who is then signed out.
        if self.random.one_in(3) {
            let second = self.pick_by_kind(&possible);
            self.end(second);
        }
        self.retry_lost_grant(&before);
        self.tempt(&before);

        for _ in 0..MAX_COMEBACKS {
            let mut useful: Vec<_> =
                comebacks().into_iter().filter(|step| self.changes_state(*step)).collect();
            // The file undoes many endings at once, which would leave too few for the other steps.
            if useful.len() > 1 && !self.random.one_in(3) {
                useful.retain(|step| *step != Step::Apply);
            }
            // Some endings are left in force for the next round.
            if useful.is_empty() || self.random.one_in(12) {
                break;
            }
            let comeback = self.pick_by_kind(&useful);
            self.push(comeback);
        }
        self.retry_lost_grant(&before);
    }

    fn random_grant(&mut self) -> Step {
        let user = self.random.pick(&[Uma, Uma, Uma, Max, Max, Dora]);
        let impersonation = Login::ImpersonatedBy(self.random.pick(&[Ivy, Rex]));
        if user == Dora {
            let login = self.random.pick(&[Login::Password, Login::Password, impersonation]);
            return Step::Get(user, login, self.random_credential());
        }
        if self.random.one_in(7) {
            let link = self.random.pick(&[Credential::ResetLink, Credential::ActionsLink]);
            return Step::Get(user, Login::Email, link);
        }
        let logins = [
            Login::Password,
            Login::Via(Social),
            Login::Via(Corporate),
            Login::Via(Corporate),
            impersonation,
        ];
        Step::Get(user, self.random.pick(&logins), self.random_credential())
    }

    fn random_credential(&mut self) -> Credential {
        let client = self.random.pick(&[Shop, Shop, Portal, Club, Club]);
        let with_consent = self.random.pick(&[Portal, Club]);
        self.random.pick(&[
            Credential::Session,
            Credential::AccessToken(client),
            Credential::RefreshToken(client),
            Credential::OfflineToken(client),
            Credential::OfflineToken(client),
            Credential::Key(client),
            Credential::Key(client),
            Credential::KeyToken(client),
            Credential::Delegation(with_consent),
        ])
    }

    /// Gets credentials that work now, and that the ending will stop.
    fn get_targets(&mut self, ending: Step) {
        let mut found = 0;
        for _ in 0..MAX_DRAWS {
            let grant = self.random_grant();
            let mut model = self.after(grant);
            let is_granted = model.held().len() > self.model.held().len();
            model.take(ending);
            if is_granted && model.held().last().is_some_and(|held| model.verdict(held) != Verdict::Works) {
                self.push(grant);
                found += 1;
            }
            if found == TARGETS {
                return;
            }
        }
    }

    fn end(&mut self, ending: Step) {
        if self.model.allows(ending) && self.random.one_in(4) {
            self.push(Step::LookAway);
        }
        self.push(ending);
    }

    /// Sometimes takes steps that must not lift a user's block, and lets the user try.
    fn tempt(&mut self, before: &Model) {
        if self.model.allows(Step::Enable(User(Dora))) && self.random.one_in(2) {
            self.push(Step::Vanish);
            self.push(Step::Reappear);
            self.push(Step::Get(Dora, Login::Password, Credential::Session));
        }
        let has_blocked_staff = STAFF.iter().any(|user| self.model.allows(Step::Enable(User(*user))));
        if self.random.one_in(if has_blocked_staff { 2 } else { 8 }) {
            self.push(Step::Apply);
            self.retry_lost_grant(before);
        }
    }

    /// Asks again for a credential that worked before the ending and does not now.
    fn retry_lost_grant(&mut self, before: &Model) {
        let mut lost = Vec::new();
        for (then, now) in before.held().iter().zip(self.model.held()) {
            if before.verdict(then) == Verdict::Works && self.model.verdict(now) != Verdict::Works {
                lost.push(Step::Get(now.grant.user, now.grant.login, now.grant.credential));
            }
        }
        if !lost.is_empty() {
            let grant = self.random.pick(&lost);
            self.push(grant);
        }
    }

    /// Chooses the kind of step first, so that kinds with many parties do not crowd out the others.
    fn pick_by_kind(&mut self, steps: &[Step]) -> Step {
        let names = names(steps);
        let name = &names[self.random.below(names.len())];
        let of_kind: Vec<_> = steps.iter().copied().filter(|step| step.name() == *name).collect();
        self.random.pick(&of_kind)
    }

    /// Adds a step if the model allows it.
    fn push(&mut self, step: Step) {
        if self.model.allows(step) {
            self.model.take(step);
            self.steps.push(step);
        }
    }

    fn changes_state(&self, step: Step) -> bool {
        self.model.allows(step) && self.after(step) != self.model
    }

    fn after(&self, step: Step) -> Model {
        let mut model = self.model.clone();
        model.take(step);
        model
    }
}

/// The kinds of these steps, sorted and without repetitions.
fn names(steps: &[Step]) -> Vec<String> {
    let mut names: Vec<_> = steps.iter().map(|step| step.name()).collect();
    names.sort_unstable();
    names.dedup();
    names
}

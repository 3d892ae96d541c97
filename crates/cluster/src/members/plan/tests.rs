//! A table of memberships and the changes planned for them.

use super::*;

const LOST: Duration = Duration::from_secs(2);
const TIMEOUTS: MemberTimeouts =
    MemberTimeouts { replace: Duration::from_secs(30), remove: Duration::from_mins(10) };

type Group = &'static [(char, u64)];

/// Creates a member: `v` is a voter and `l` a learner, unresponsive for `silent` seconds.
fn seen(id: u64, name: &str, kind: char, silent: u64) -> MemberView {
    MemberView {
        id,
        name: name.to_owned(),
        is_voter: kind == 'v',
        zone: None,
        is_stopping: false,
        silent: Duration::from_secs(silent),
        lag: Some(0),
    }
}

fn group(members: &[(char, u64)]) -> Vec<MemberView> {
    members
        .iter()
        .enumerate()
        .map(|(place, (kind, silent))| seen(place as u64 + 1, &format!("k-{place}"), *kind, *silent))
        .collect()
}

fn decide(members: &[MemberView], replicas: Option<u64>) -> Option<Change> {
    let moved = BTreeMap::new();
    let unwanted = BTreeSet::new();
    next(&PlanInput {
        me: 1,
        is_joint: false,
        members,
        moved: &moved,
        unwanted: &unwanted,
        replicas,
        timeouts: TIMEOUTS,
        lost: LOST,
    })
}

#[expect(clippy::unnecessary_wraps, reason = "matches the return type of `next`")]
fn voters(ids: &[u64]) -> Option<Change> {
    Some(Change::Voters(ids.iter().copied().collect()))
}

#[expect(clippy::unnecessary_wraps, reason = "matches the return type of `next`")]
fn forget(ids: &[u64]) -> Option<Change> {
    Some(Change::Forget(ids.iter().copied().collect()))
}

#[test]
fn voters_are_one_three_or_five() {
    let table: [(Group, Option<Change>); 8] = [
        (&[('v', 0)], None),
        (&[('v', 0), ('l', 0)], None),
        (&[('v', 0), ('l', 0), ('l', 0)], voters(&[1, 2, 3])),
        (&[('v', 0), ('v', 0), ('v', 0)], None),
        (&[('v', 0), ('v', 0), ('v', 0), ('l', 0)], None),
        (&[('v', 0), ('v', 0), ('v', 0), ('l', 0), ('l', 0)], voters(&[1, 2, 3, 4, 5])),
        (&[('v', 0), ('v', 0), ('v', 0), ('v', 0), ('v', 0), ('l', 0)], None),
        // An unresponsive learner does not count.
        (&[('v', 0), ('l', 0), ('l', 5)], None),
    ];
    for (members, expected) in table {
        assert_eq!(decide(&group(members), None), expected, "{members:?}");
    }
}

#[test]
fn dead_voter_is_replaced_only_by_a_healthy_learner() {
    let table: [(Group, Option<Change>); 5] = [
        (&[('v', 0), ('v', 0), ('v', 45)], None),
        (&[('v', 0), ('v', 0), ('v', 20), ('l', 0)], None),
        (&[('v', 0), ('v', 0), ('v', 45), ('l', 0)], voters(&[1, 2, 4])),
        (&[('v', 0), ('v', 0), ('v', 45), ('l', 5)], None),
        // Without a majority nothing can be decided.
        (&[('v', 0), ('v', 45), ('v', 45), ('l', 0), ('l', 0)], None),
    ];
    for (members, expected) in table {
        assert_eq!(decide(&group(members), None), expected, "{members:?}");
    }
    let mut behind = group(&[('v', 0), ('v', 0), ('v', 45), ('l', 0)]);
    behind[3].lag = Some(CAUGHT_UP + 1);
    assert_eq!(decide(&behind, None), None, "a learner that is behind");
    behind[3].lag = None;
    assert_eq!(decide(&behind, None), None, "a learner of which nothing is known");
}

/// Creates healthy members from the letters of their zones. Capitals vote, and `?` is a learner of unknown zone.
fn in_zones(zones: &str) -> Vec<MemberView> {
    let kinds: Vec<_> = zones.chars().map(|zone| (if zone.is_uppercase() { 'v' } else { 'l' }, 0)).collect();
    let mut members = group(&kinds);
    for (member, zone) in members.iter_mut().zip(zones.chars()) {
        member.zone = zone.is_alphabetic().then(|| zone.to_lowercase().to_string());
    }
    members
}

#[test]
fn voters_are_spread_so_that_any_zone_can_be_lost() {
    let table = [
        ("ABC", None),
        ("AABc", voters(&[1, 3, 4])),
        ("AAB?", None),
        ("AAABBbccc", voters(&[1, 2, 4, 5, 7])),
        ("AABBCabcc", None),
        ("AAAAAbb", voters(&[1, 2, 3, 6, 7])),
        ("AAABBb", None),
        ("AAAAAa", None),
        ("AAABC", voters(&[1, 4, 5])),
        ("AaaBC", None),
    ];
    for (zones, expected) in table {
        assert_eq!(decide(&in_zones(zones), None), expected, "{zones}");
    }
    assert_eq!(decide(&in_zones("AAABC"), Some(5)), None, "scaling to three would stop two of three voters");
}

#[test]
fn every_placement_in_three_zones_settles_after_one_change() {
    for placement in 0..3_u32.pow(7) {
        let letter = |place: u32| char::from(b"abc"[(placement / 3_u32.pow(place) % 3) as usize]);
        let zones: String = (0..7)
            .map(|place| if place < 5 { letter(place).to_ascii_uppercase() } else { letter(place) })
            .collect();
        let mut members = in_zones(&zones);

        if let Some(Change::Voters(voters)) = decide(&members, None) {
            for member in &mut members {
                member.is_voter = voters.contains(&member.id);
            }
        }

        assert_eq!(decide(&members, None), None, "{zones}");
        let voters: Vec<_> = members.iter().filter(|member| member.is_voter).collect();
        let largest =
            voters.iter().map(|one| voters.iter().filter(|other| other.zone == one.zone).count()).max();
        let has_three_zones = "abc".chars().all(|zone| zones.to_lowercase().contains(zone));
        assert_eq!(largest.unwrap() * 2 < voters.len(), has_three_zones, "{zones}");
    }
}

#[test]
fn voter_of_a_lost_zone_is_replaced_from_another_zone() {
    let mut members = in_zones("ABCa");
    members[2].silent = Duration::from_secs(20);
    assert_eq!(decide(&members, None), None);

    members[2].silent = Duration::from_secs(45);
    assert_eq!(decide(&members, None), voters(&[1, 2, 4]));
}

#[test]
fn pods_beyond_an_autoscalers_minimum_are_spread_too() {
    assert_eq!(decide(&in_zones("ABCAAb"), Some(3)), voters(&[1, 2, 3, 4, 6]));
}

#[test]
fn stopping_voter_gives_its_vote_only_to_a_learner_that_stays() {
    let with_stopping = |zones: &str, stopping: &[usize]| {
        let mut members = in_zones(zones);
        for place in stopping {
            members[*place].is_stopping = true;
        }
        decide(&members, None)
    };

    assert_eq!(with_stopping("AAA", &[2]), None);
    assert_eq!(with_stopping("AAAAA", &[3, 4]), None);
    assert_eq!(with_stopping("AAAa", &[2]), voters(&[1, 2, 4]));
    assert_eq!(with_stopping("AAAa", &[2, 3]), None);
    assert_eq!(with_stopping("AAAa", &[0]), None, "the leader steps down first");
}

#[test]
fn any_three_of_nine_that_stay_get_a_majority_in_one_change() {
    for stays in (0_u32..1 << 9).filter(|stays| stays.count_ones() == 3) {
        let mut members = in_zones("ABCABcabc");
        for (place, member) in members.iter_mut().enumerate() {
            member.is_stopping = stays & (1 << place) == 0;
        }

        let voters = match decide(&members, Some(9)) {
            Some(Change::Voters(voters)) => voters,
            _ => BTreeSet::from([1, 2, 3, 4, 5]),
        };

        let staying = members.iter().filter(|member| !member.is_stopping && voters.contains(&member.id));
        assert_eq!((staying.count(), voters.len()), (3, 5), "{stays:09b}");
    }
}

#[test]
fn new_disk_replaces_the_old_one_in_one_change() {
    let mut members = group(&[('v', 0), ('v', 0), ('v', 5)]);
    members.push(seen(70, "k-2", 'l', 0));

    assert_eq!(decide(&members, None), voters(&[1, 2, 70]));

    members[2].is_voter = false;
    members[3].is_voter = true;
    assert_eq!(decide(&members, None), forget(&[3]));
}

#[test]
fn duplicate_name_does_not_replace_a_responsive_voter() {
    let mut members = group(&[('v', 0), ('v', 0), ('v', 0)]);
    members.push(seen(70, "k-2", 'l', 0));

    assert_eq!(decide(&members, None), None);
}

#[test]
fn replicas_file_removes_unresponsive_members_beyond_its_count() {
    let five = |four: u64, five: u64| group(&[('v', 0), ('v', 0), ('v', 0), ('v', four), ('v', five)]);

    assert_eq!(decide(&five(0, 10), Some(3)), None, "not yet");
    assert_eq!(decide(&five(0, 31), Some(3)), voters(&[1, 2, 3]), "to an odd number, in one change");
    assert_eq!(decide(&five(31, 31), Some(3)), voters(&[1, 2, 3]));
    assert_eq!(decide(&five(0, 700), Some(5)), None, "who is wanted is waited for");
    let members = group(&[('v', 0), ('v', 0), ('v', 0), ('l', 0), ('l', 31)]);
    assert_eq!(decide(&members, Some(3)), forget(&[5]));
}

#[test]
fn without_a_replicas_file_members_are_removed_after_ten_minutes_if_three_respond() {
    let five = |four: u64, five: u64| group(&[('v', 0), ('v', 0), ('v', 0), ('v', four), ('v', five)]);

    assert_eq!(decide(&five(300, 300), None), None);
    assert_eq!(decide(&five(700, 700), None), voters(&[1, 2, 3]));
    assert_eq!(decide(&five(0, 700), None), voters(&[1, 2, 3]), "the fourth stays as a learner");
    assert_eq!(decide(&group(&[('v', 0), ('v', 0), ('v', 700)]), None), None, "two are not three");
    let learners = group(&[('v', 0), ('l', 700)]);
    assert_eq!(decide(&learners, None), forget(&[2]));
}

#[test]
fn leader_never_times_itself_out_and_completes_interrupted_changes() {
    let mut moved = BTreeMap::new();
    let unwanted = BTreeSet::new();
    let members = group(&[('v', 900), ('v', 0), ('v', 0)]);
    let input = |is_joint, moved: &BTreeMap<u64, Member>| {
        next(&PlanInput {
            me: 1,
            is_joint,
            members: &members,
            moved,
            unwanted: &unwanted,
            replicas: None,
            timeouts: TIMEOUTS,
            lost: LOST,
        })
    };

    assert_eq!(input(false, &moved), None);
    assert_eq!(input(true, &moved), Some(Change::Finish));
    moved.insert(2, Member::new("k-1", "10.0.0.9:7"));
    assert_eq!(input(false, &moved), Some(Change::Move(moved.clone())));
}

#[test]
fn removal_by_an_operator_leaves_an_odd_number_of_voters() {
    let moved = BTreeMap::new();
    let unwanted = BTreeSet::from([5]);
    let members = group(&[('v', 0), ('v', 0), ('v', 0), ('v', 0), ('v', 0)]);
    let change = next(&PlanInput {
        me: 1,
        is_joint: false,
        members: &members,
        moved: &moved,
        unwanted: &unwanted,
        replicas: None,
        timeouts: TIMEOUTS,
        lost: LOST,
    });

    assert_eq!(change, voters(&[1, 2, 3]));
}

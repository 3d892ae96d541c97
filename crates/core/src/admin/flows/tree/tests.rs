//! Tests of the in-memory flow operations.

use super::*;

fn new(alias: &str) -> NewFlow<'_> {
    NewFlow { alias, provider_id: "basic-flow", top_level: true, ..NewFlow::default() }
}

fn step(name: &str) -> Execution {
    Execution { authenticator: Some(name.to_owned()), ..Execution::default() }
}

fn config(alias: &str) -> AuthenticatorConfig {
    AuthenticatorConfig { alias: alias.to_owned(), ..AuthenticatorConfig::default() }
}

/// Returns the flow `door` with one configured execution, and its sub-flow `room` with one execution.
fn sample_flows() -> (Flows, FlowId) {
    let mut flows = Flows::default();
    let door = flows.add(&new("door")).expect("is free");
    let lock = flows.add_step(&door, step("lock"), None).expect("is open");
    flows.configure(&lock, config("key")).expect("is there");
    let room = NewFlow { top_level: false, ..new("room") };
    let room = flows.add_sub_flow(&door, &room, None, None).expect("is free");
    flows.add_step(&room, step("chair"), None).expect("is open");
    (flows, door)
}

fn names(flows: &Flows) -> Vec<&str> {
    flows.flows.iter().map(|flow| flow.alias.as_str()).collect()
}

#[test]
fn flow_copy_has_new_ids_and_prefixed_aliases() {
    let (mut flows, door) = sample_flows();

    let copy = flows.copy("door", "gate", FlowId::random()).expect("is free");

    assert_eq!(names(&flows), ["door", "room", "gate", "gate room"]);
    let (old, copy) = (flows.flow(&door).expect("is there"), flows.flow(&copy).expect("is there"));
    assert!(old.executions.iter().zip(&copy.executions).all(|(old, new)| old.id != new.id));
    assert_ne!(old.executions[1].flow, copy.executions[1].flow);
    assert_eq!(
        flows.configs.iter().map(|config| config.alias.as_str()).collect::<Vec<_>>(),
        ["key", "gate key"]
    );
    assert!(matches!(flows.copy("door", "gate", FlowId::random()), Err(FlowError::Taken)));
    assert!(matches!(flows.copy("nope", "other", FlowId::random()), Err(FlowError::NoFlow)));
}

#[test]
fn deleting_a_flow_or_execution_deletes_what_it_owns() {
    let (mut flows, door) = sample_flows();

    flows.delete(&door).expect("is not built in");

    assert_eq!(flows, Flows::default());
}

#[test]
fn execution_is_swapped_only_with_its_neighbour() {
    let (mut flows, door) = sample_flows();
    let order = |flows: &Flows| {
        let flow = flows.flow(&door).expect("is there");
        flow.executions.iter().map(|step| step.authenticator.is_some()).collect::<Vec<_>>()
    };
    let lock = flows.flow(&door).expect("is there").executions[0].id.clone();

    flows.shift(&lock, false).expect("is there");
    assert_eq!(order(&flows), [true, false]);
    flows.shift(&lock, true).expect("is there");
    flows.shift(&lock, true).expect("is there");
    assert_eq!(order(&flows), [false, true]);
    let priorities = flows.flow(&door).expect("is there").executions.iter().map(|step| step.priority);
    assert_eq!(priorities.collect::<Vec<_>>(), [0, 1]);
}

#[test]
fn execution_configuration_is_replaced_and_its_alias_is_unique() {
    let (mut flows, door) = sample_flows();
    let (lock, room) = {
        let steps = &flows.flow(&door).expect("is there").executions;
        (steps[0].id.clone(), steps[1].id.clone())
    };

    let again = flows.configure(&lock, config("key")).expect("may have its own name again");
    assert_eq!(flows.configs.len(), 1);
    assert!(matches!(flows.configure(&room, config("key")), Err(FlowError::Taken)));
    assert!(matches!(flows.configure(&room, config("")), Err(FlowError::NoAlias)));
    flows.unconfigure(&again).expect("is there");
    assert_eq!(flows.execution(&lock).expect("is there").1.config, None);
    assert!(matches!(flows.unconfigure(&again), Err(FlowError::NoConfig)));
}

#[test]
fn built_in_flows_cannot_be_changed() {
    let (mut flows, door) = sample_flows();
    flows.flows[0].built_in = true;
    let lock = flows.flows[0].executions[0].id.clone();

    assert!(matches!(flows.delete(&door), Err(FlowError::BuiltIn)));
    assert!(matches!(flows.add_step(&door, step("x"), None), Err(FlowError::BuiltIn)));
    assert!(matches!(flows.add_sub_flow(&door, &new("x"), None, None), Err(FlowError::BuiltIn)));
    assert!(matches!(flows.remove_step(&lock), Err(FlowError::BuiltIn)));
    assert!(matches!(flows.shift(&lock, true), Err(FlowError::BuiltIn)));
}

#[test]
fn cyclic_flows_do_not_cause_endless_loops() {
    let (mut flows, door) = sample_flows();
    let room = flows.flows[1].id.clone();
    flows.flows[1].executions[0].flow = Some(door.clone());

    assert!(flows.copy("door", "gate", FlowId::random()).is_err());
    flows.delete(&door).expect("is not built in");
    assert!(flows.flow(&room).is_err());
}

#[test]
fn sub_flow_cannot_contain_its_parent() {
    let (mut flows, door) = sample_flows();
    let room = flows.flows[1].id.clone();
    let back = Execution { flow: Some(door), ..Execution::default() };

    assert!(matches!(flows.add_step(&room, back, None), Err(FlowError::Endless)));
}

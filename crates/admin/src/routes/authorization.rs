//! Operations on the resource servers of clients. The permission depends on the client, so the handlers check it.

use super::{Route, routes};
use crate::authorization::{self, evaluation, policies, resources, scopes};

routes! {
    GET "~/clients/{client-uuid}/authz/resource-server" Anyone => authorization::get;
    PUT "~/clients/{client-uuid}/authz/resource-server" Anyone => authorization::update;
    POST "~/clients/{client-uuid}/authz/resource-server/import" AnyAdmin => authorization::import;
    GET "~/clients/{client-uuid}/authz/resource-server/settings" Anyone => authorization::export;
    GET "~/clients/{client-uuid}/authz/resource-server/resource" Anyone => resources::list;
    POST "~/clients/{client-uuid}/authz/resource-server/resource" Anyone => resources::create;
    GET "~/clients/{client-uuid}/authz/resource-server/resource/search" Anyone => resources::search;
    GET "~/clients/{client-uuid}/authz/resource-server/resource/{resource-id}" Anyone => resources::get;
    PUT "~/clients/{client-uuid}/authz/resource-server/resource/{resource-id}" Anyone => resources::update;
    DELETE "~/clients/{client-uuid}/authz/resource-server/resource/{resource-id}" Anyone => resources::delete;
    GET "~/clients/{client-uuid}/authz/resource-server/resource/{resource-id}/attributes" Anyone => resources::attributes;
    GET "~/clients/{client-uuid}/authz/resource-server/resource/{resource-id}/permissions" Anyone => resources::permissions;
    GET "~/clients/{client-uuid}/authz/resource-server/resource/{resource-id}/scopes" Anyone => resources::scopes;
    GET "~/clients/{client-uuid}/authz/resource-server/scope" Anyone => scopes::list;
    POST "~/clients/{client-uuid}/authz/resource-server/scope" Anyone => scopes::create;
    GET "~/clients/{client-uuid}/authz/resource-server/scope/search" Anyone => scopes::search;
    GET "~/clients/{client-uuid}/authz/resource-server/scope/{scope-id}" Anyone => scopes::get;
    PUT "~/clients/{client-uuid}/authz/resource-server/scope/{scope-id}" Anyone => scopes::update;
    DELETE "~/clients/{client-uuid}/authz/resource-server/scope/{scope-id}" Anyone => scopes::delete;
    GET "~/clients/{client-uuid}/authz/resource-server/scope/{scope-id}/permissions" Anyone => scopes::permissions;
    GET "~/clients/{client-uuid}/authz/resource-server/scope/{scope-id}/resources" Anyone => scopes::resources;
    GET "~/clients/{client-uuid}/authz/resource-server/permission" Anyone => policies::read_permissions;
    POST "~/clients/{client-uuid}/authz/resource-server/permission" Anyone => policies::create;
    POST "~/clients/{client-uuid}/authz/resource-server/permission/evaluate" Anyone => evaluation::evaluate;
    GET "~/clients/{client-uuid}/authz/resource-server/permission/providers" Anyone => policies::providers;
    GET "~/clients/{client-uuid}/authz/resource-server/permission/search" Anyone => policies::search_permissions;
    GET "~/clients/{client-uuid}/authz/resource-server/policy" Anyone => policies::read_policies;
    POST "~/clients/{client-uuid}/authz/resource-server/policy" Anyone => policies::create;
    POST "~/clients/{client-uuid}/authz/resource-server/policy/evaluate" Anyone => evaluation::evaluate;
    GET "~/clients/{client-uuid}/authz/resource-server/policy/providers" Anyone => policies::providers;
    GET "~/clients/{client-uuid}/authz/resource-server/policy/search" Anyone => policies::search_policies;
    // Not in the published specification: policies and permissions by type and id. `{type}` is either of them.
    GET "~/clients/{client-uuid}/authz/resource-server/permission/{type}" Anyone => policies::read_permissions;
    POST "~/clients/{client-uuid}/authz/resource-server/permission/{type}" Anyone => policies::create;
    PUT "~/clients/{client-uuid}/authz/resource-server/permission/{type}" Anyone => policies::update_permission;
    DELETE "~/clients/{client-uuid}/authz/resource-server/permission/{type}" Anyone => policies::delete;
    GET "~/clients/{client-uuid}/authz/resource-server/permission/{type}/{id}" Anyone => policies::read_permissions;
    PUT "~/clients/{client-uuid}/authz/resource-server/permission/{type}/{id}" Anyone => policies::update_permission;
    DELETE "~/clients/{client-uuid}/authz/resource-server/permission/{type}/{id}" Anyone => policies::delete;
    GET "~/clients/{client-uuid}/authz/resource-server/permission/{type}/{id}/{what}" Anyone => policies::read_permissions;
    GET "~/clients/{client-uuid}/authz/resource-server/policy/{type}" Anyone => policies::read_policies;
    POST "~/clients/{client-uuid}/authz/resource-server/policy/{type}" Anyone => policies::create;
    PUT "~/clients/{client-uuid}/authz/resource-server/policy/{type}" Anyone => policies::update_policy;
    DELETE "~/clients/{client-uuid}/authz/resource-server/policy/{type}" Anyone => policies::delete;
    GET "~/clients/{client-uuid}/authz/resource-server/policy/{type}/{id}" Anyone => policies::read_policies;
    PUT "~/clients/{client-uuid}/authz/resource-server/policy/{type}/{id}" Anyone => policies::update_policy;
    DELETE "~/clients/{client-uuid}/authz/resource-server/policy/{type}/{id}" Anyone => policies::delete;
    GET "~/clients/{client-uuid}/authz/resource-server/policy/{type}/{id}/{what}" Anyone => policies::read_policies;
}

//! Provides [`macro@checked_operations`], which `keyraft-management` puts on its `impl Administration` blocks.

use proc_macro2::{Span, TokenStream};
use quote::{format_ident, quote};
use syn::{
    FnArg, GenericParam, ImplItem, ItemImpl, Lifetime, ParenthesizedGenericArguments, Pat, ReturnType,
    Signature, Type, TypeReference, Visibility, parse_macro_input, parse_quote,
    visit_mut::{self, VisitMut},
};

/// Offers the operations of an `impl Administration` block as methods of `CheckedOperations`.
///
/// An operation is a `pub fn` whose first two parameters are an `&Actor` and a `&RealmView`. Its counterpart has the same
/// name, and takes those two from the handle. For
///
/// ```text
/// pub async fn delete_role(&self, actor: &Actor, realm: &RealmView, role: &Role) -> Result<(), Error>
/// ```
///
/// it adds
///
/// ```text
/// impl CheckedOperations {
///     pub fn delete_role<'call>(&'call self, role: &'call Role) -> BoxFuture<'call, Result<(), Error>> {
///         Box::pin(async move { self.administration().delete_role(self.actor(), self.realm(), role).await })
///     }
/// }
/// ```
///
/// The future is boxed, so that the operation is compiled once and not again in each crate that awaits it.
#[proc_macro_attribute]
pub fn checked_operations(
    _: proc_macro::TokenStream,
    item: proc_macro::TokenStream,
) -> proc_macro::TokenStream {
    let block = parse_macro_input!(item as ItemImpl);
    let methods = operations(&block).map(handle_method);

    quote! {
        #block

        impl crate::CheckedOperations {
            #(#methods)*
        }
    }
    .into()
}

/// Returns the signatures of the operations in a block.
fn operations(block: &ItemImpl) -> impl Iterator<Item = &Signature> {
    block.items.iter().filter_map(|item| {
        let ImplItem::Fn(method) = item else { return None };
        let is_public = matches!(method.vis, Visibility::Public(_));

        let mut parameters = method.sig.inputs.iter().skip(1);
        let takes_actor = parameters.next().is_some_and(|first| is_reference_to(first, "Actor"));
        let takes_realm = parameters.next().is_some_and(|second| is_reference_to(second, "RealmView"));
        (is_public && takes_actor && takes_realm).then_some(&method.sig)
    })
}

fn is_reference_to(parameter: &FnArg, name: &str) -> bool {
    let FnArg::Typed(parameter) = parameter else { return false };
    let Type::Reference(reference) = &*parameter.ty else { return false };
    is_named(&reference.elem, name)
}

fn is_named(ty: &Type, name: &str) -> bool {
    matches!(ty, Type::Path(ty) if ty.path.segments.last().is_some_and(|last| last.ident == name))
}

/// Returns the method of `CheckedOperations` for an operation.
fn handle_method(operation: &Signature) -> TokenStream {
    let name = &operation.ident;
    let doc = format!("Runs [`{name}`](crate::Administration::{name}) as this handle's actor, in its realm.");

    // The operation's own parameters follow `self`, the actor and the realm.
    let mut names = Vec::new();
    let mut types = Vec::new();
    for (position, parameter) in operation.inputs.iter().enumerate().skip(3) {
        let FnArg::Typed(parameter) = parameter else { continue };
        names.push(match &*parameter.pat {
            Pat::Ident(pattern) => pattern.ident.clone(),
            _ => format_ident!("parameter{position}"),
        });
        types.push((*parameter.ty).clone());
    }
    let mut output = match &operation.output {
        ReturnType::Type(_, output) => (**output).clone(),
        ReturnType::Default => parse_quote!(()),
    };
    let call = quote!(self.administration().#name(self.actor(), self.realm(), #(#names),*));

    // A generic operation is compiled for each caller in any case.
    let has_type_parameter = operation.generics.params.iter().any(|one| matches!(one, GenericParam::Type(_)));
    let is_generic = has_type_parameter || types.iter().any(|ty| matches!(ty, Type::ImplTrait(_)));
    let returns_box = is_named(&output, "BoxFuture");
    let is_async = operation.asyncness.is_some();
    if is_generic || !(is_async || returns_box) {
        let Signature { asyncness, generics, .. } = operation;
        let body = if is_async { quote!(#call.await) } else { call };
        return quote! {
            #[doc = #doc]
            pub #asyncness fn #name #generics(&self, #(#names: #types),*) -> #output { #body }
        };
    }

    for ty in types.iter_mut().chain([&mut output]) {
        CallLifetime.visit_type_mut(ty);
    }
    if !returns_box {
        output = parse_quote!(futures::future::BoxFuture<'call, #output>);
    }
    quote! {
        #[doc = #doc]
        pub fn #name<'call>(&'call self, #(#names: #types),*) -> #output {
            Box::pin(async move { #call.await })
        }
    }
}

/// Gives every borrow in a type the lifetime `'call`, because a boxed future can name only one.
struct CallLifetime;

impl VisitMut for CallLifetime {
    fn visit_type_reference_mut(&mut self, reference: &mut TypeReference) {
        reference.lifetime.get_or_insert_with(|| Lifetime::new("'_", Span::call_site()));
        visit_mut::visit_type_reference_mut(self, reference);
    }

    fn visit_lifetime_mut(&mut self, lifetime: &mut Lifetime) {
        if lifetime.ident != "static" {
            *lifetime = Lifetime::new("'call", Span::call_site());
        }
    }

    /// The borrows in `Fn(&User)` belong to each call of that closure, and stay as they are.
    fn visit_parenthesized_generic_arguments_mut(&mut self, _: &mut ParenthesizedGenericArguments) {}
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_public_methods_with_an_actor_and_a_realm_are_offered() {
        let block: ItemImpl = parse_quote! {
            impl Administration<'_> {
                pub async fn checked(&self, actor: &Actor, realm: &RealmView, id: &str) {}
                pub(crate) async fn internal(&self, actor: &Actor, realm: &RealmView) {}
                async fn private(&self, actor: &Actor, realm: &RealmView) {}
                pub async fn without_actor(&self, realm: &RealmView, id: &str) {}
                pub async fn step_of_a_check(&self, realm: &RealmView, actor: &Actor) {}
            }
        };

        let offered: Vec<_> = operations(&block).map(|operation| operation.ident.to_string()).collect();

        assert_eq!(offered, ["checked"]);
    }
}

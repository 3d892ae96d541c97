//! An XML tree, built for outgoing messages and parsed from incoming ones.
#![allow(unused, clippy::pedantic, clippy::todo, reason = "SEAM")]

use super::Error;

/// A namespace, with the prefix under which it is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Namespace {
    /// The prefix; empty for the default namespace.
    pub prefix: &'static str,
    /// The name; empty for no namespace.
    pub uri: &'static str,
}

/// SAML assertions.
pub const SAML: Namespace = Namespace { prefix: "saml", uri: "urn:oasis:names:tc:SAML:2.0:assertion" };
/// The SAML protocol.
pub const SAMLP: Namespace = Namespace { prefix: "samlp", uri: "urn:oasis:names:tc:SAML:2.0:protocol" };
/// SAML metadata.
pub const MD: Namespace = Namespace { prefix: "md", uri: "urn:oasis:names:tc:SAML:2.0:metadata" };
/// XML Signature.
pub const DSIG: Namespace = Namespace { prefix: "dsig", uri: "http://www.w3.org/2000/09/xmldsig#" };
/// XML Encryption.
pub const XENC: Namespace = Namespace { prefix: "xenc", uri: "http://www.w3.org/2001/04/xmlenc#" };
/// XML Schema types.
pub const XS: Namespace = Namespace { prefix: "xs", uri: "http://www.w3.org/2001/XMLSchema" };
/// XML Schema instances.
pub const XSI: Namespace = Namespace { prefix: "xsi", uri: "http://www.w3.org/2001/XMLSchema-instance" };
/// The predefined namespace of `xml:lang`.
pub const XML: Namespace = Namespace { prefix: "xml", uri: "http://www.w3.org/XML/1998/namespace" };
/// No namespace.
pub const NONE: Namespace = Namespace { prefix: "", uri: "" };

/// An element with its attributes and content.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Element {}

impl Element {
    /// Starts an empty element. Namespaces are declared where they are first needed.
    pub fn new(namespace: Namespace, name: &str) -> Self {
        todo!()
    }

    /// Declares a namespace here, for descendants or for a prefix inside a value such as `xs:string`.
    #[must_use]
    pub fn declaring(self, namespace: Namespace) -> Self {
        todo!()
    }

    /// Adds an attribute without a namespace.
    #[must_use]
    pub fn with(self, name: &str, value: impl AsRef<str>) -> Self {
        todo!()
    }

    /// Adds an attribute without a namespace, if it has a value.
    #[must_use]
    pub fn with_some(self, name: &str, value: Option<impl AsRef<str>>) -> Self {
        todo!()
    }

    /// Adds an attribute in a namespace.
    #[must_use]
    pub fn with_qualified(self, namespace: Namespace, name: &str, value: impl AsRef<str>) -> Self {
        todo!()
    }

    /// Appends text. In text and attribute values, a character that XML cannot hold becomes U+FFFD; see [`can_hold`].
    #[must_use]
    pub fn with_text(self, text: impl AsRef<str>) -> Self {
        todo!()
    }

    /// Appends a child.
    #[must_use]
    pub fn with_child(self, child: Self) -> Self {
        todo!()
    }

    /// Appends children, or an optional one.
    #[must_use]
    pub fn with_children(self, children: impl IntoIterator<Item = Self>) -> Self {
        todo!()
    }

    /// Serializes the element, without an XML declaration.
    pub fn to_xml(&self) -> String {
        todo!()
    }

    /// Serializes the element with indentation, for people to read. A signature in it does not verify.
    pub fn to_indented_xml(&self) -> String {
        todo!()
    }

    /// The local name.
    pub fn name(&self) -> &str {
        todo!()
    }

    /// Whether the element has this namespace and local name.
    pub fn is(&self, namespace: Namespace, name: &str) -> bool {
        todo!()
    }

    /// The value of an attribute without a namespace.
    pub fn attribute(&self, name: &str) -> Option<&str> {
        todo!()
    }

    /// The value of an attribute in a namespace.
    pub fn qualified_attribute(&self, namespace: Namespace, name: &str) -> Option<&str> {
        todo!()
    }

    /// All text directly inside the element, untrimmed. A comment does not cut it short.
    pub fn text(&self) -> String {
        todo!()
    }

    /// The child elements.
    pub fn elements(&self) -> impl Iterator<Item = &Self> {
        std::iter::empty()
    }

    /// The child elements of one name.
    pub fn all<'a>(&'a self, namespace: Namespace, name: &'a str) -> impl Iterator<Item = &'a Self> {
        self.elements().filter(move |child| child.is(namespace, name))
    }

    /// The only child element of a name, if there is one.
    ///
    /// # Errors
    /// [`Error::Invalid`] if there are several.
    pub fn optional(&self, namespace: Namespace, name: &str) -> Result<Option<&Self>, Error> {
        todo!()
    }

    /// The only child element of a name.
    ///
    /// # Errors
    /// [`Error::Invalid`] if there is none, or several.
    pub fn required(&self, namespace: Namespace, name: &str) -> Result<&Self, Error> {
        todo!()
    }
}

/// Whether XML 1.0 can hold every character of a text. An identifier that it cannot hold must be refused.
pub fn can_hold(text: &str) -> bool {
    todo!()
}

//! oauth2-proxy in front of a page.

apiVersion: v2
name: keyraft
description: A single sign-on identity server that is compatible with Keycloak and replicates its sessions with Raft.
type: application
version: 0.4.0
appVersion: 0.4.0
kubeVersion: ">=1.27.0-0"
keywords: [identity, sso, oidc, oauth2, keycloak]

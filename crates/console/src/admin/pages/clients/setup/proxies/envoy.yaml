# In the HTTP connection manager of wiki.example.com, with a cluster named keyraft
use_remote_address: true
normalize_path: true
http_filters:
  - name: envoy.filters.http.ext_authz
    typed_config:
      "@type": type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthz
      transport_api_version: V3
      allowed_headers:
        patterns:
          - exact: accept
          - exact: access-control-request-method
          - exact: cookie
          - exact: origin
          - exact: sec-fetch-mode
          - exact: x-forwarded-for
          - exact: x-forwarded-proto
          - exact: x-requested-with
          - prefix: remote
      http_service:
        server_uri: { uri: "http://keyraft:8080", cluster: keyraft, timeout: 5s }
        path_prefix: /realms/demo/forward-auth/wiki/envoy
        authorization_response:
          allowed_upstream_headers:
            patterns:
              - prefix: remote-
  - name: envoy.filters.http.router
    typed_config:
      "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router

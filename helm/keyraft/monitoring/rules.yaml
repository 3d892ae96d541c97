# Alerts of the PrometheusRule. `{{ .nodes }}` are the labels of this release's nodes.
- alert: KeyraftCannotServe
  expr: max(keyraft_cluster_has_leader{ {{- .nodes -}} }) == 0 or absent(keyraft_cluster_has_leader{ {{- .nodes -}} })
  for: 1m
  labels: {severity: critical}
  annotations:
    summary: No node knows a leader. Nobody can sign in.
    description: A majority of the nodes is gone or cut off. Run `keyraft cluster status` in a pod; see "Lost quorum" in docs/operate/kubernetes.md.
- alert: KeyraftCanLoseNoNode
  expr: |
    sum(keyraft_cluster_ready{ {{- .nodes -}} }) <= floor(max(keyraft_cluster_voters{ {{- .nodes -}} }) / 2) + 1
    and max(keyraft_cluster_voters{ {{- .nodes -}} }) > 1
  for: 10m
  labels: {severity: warning}
  annotations:
    summary: The loss of one more node would stop all sign-ins.
    description: "`keyraft cluster status` says which node is missing and why."
# An outage need not fail a read or delay a session, because the caches answer. It always stops most background jobs.
- alert: KeyraftDatabaseAway
  expr: |
    count(
      sum by (exported_job) (increase(keyraft_job_rounds_total{ {{- .nodes -}},outcome="failed"}[2m])) > 0
      unless sum by (exported_job) (increase(keyraft_job_rounds_total{ {{- .nodes -}},outcome="done"}[2m])) > 0
    ) >= 5
    or (max(keyraft_cluster_flush_lag_seconds{ {{- .nodes -}} }) > 60 and on () increase(keyraft_database_away_total{ {{- .nodes -}} }[5m]) > 0)
  for: 2m
  labels: {severity: critical}
  annotations:
    summary: The database is unavailable.
    description: People who are signed in stay so. Administrators and people whom no node has met are refused until it answers.
- alert: KeyraftRowsRefused
  expr: max(keyraft_cluster_rows_set_aside{ {{- .nodes -}} }) > 0
  for: 10m
  labels: {severity: warning}
  annotations:
    summary: The database refuses rows of sessions.
    description: The leader's log says which and why. They stay in the cluster, and would be lost with all of its disks.
- alert: KeyraftClockWrong
  expr: abs(keyraft_cluster_clock_offset_seconds{ {{- .nodes -}} }) > 1
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: The clock of {{ "{{ $labels.pod }}" }} differs from its peers' by more than a second.
    description: Beyond two seconds that node gives up leadership. Look at the time service of its machine.
- alert: KeyraftCertificateExpires
  expr: keyraft_cluster_certificate_expiry_seconds{ {{- .nodes -}} } - time() < 86400
  for: 1h
  labels: {severity: critical}
  annotations:
    summary: The certificate by which {{ "{{ $labels.pod }}" }} speaks to other nodes ends within a day.
    description: Nodes renew certificates of their own at half their life; those of an issuer must be renewed by it.
- alert: KeyraftFails
  expr: |
    sum(rate(http_server_requests_seconds_count{ {{- .nodes -}},outcome="SERVER_ERROR"}[5m]))
    > 0.01 * sum(rate(http_server_requests_seconds_count{ {{- .nodes -}} }[5m]))
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: More than one request in a hundred fails.
    description: The log has each failure with the id that its page shows.
# These counters appear with their first increment, which `increase` alone would miss.
- alert: KeyraftEventsDropped
  expr: |
    increase(keyraft_events_dropped_total{ {{- .nodes -}} }[15m]) > 0
    or (keyraft_events_dropped_total{ {{- .nodes -}} } > 0 unless last_over_time(keyraft_events_dropped_total{ {{- .nodes -}} }[1h] offset 15m))
  labels: {severity: warning}
  annotations:
    summary: Login events were dropped.
    description: The database was unavailable or too slow, or refused them.
- alert: KeyraftWebhookMessagesDropped
  expr: |
    increase(keyraft_webhook_messages_dropped_total{ {{- .nodes -}} }[15m]) > 0
    or (keyraft_webhook_messages_dropped_total{ {{- .nodes -}} } > 0 unless last_over_time(keyraft_webhook_messages_dropped_total{ {{- .nodes -}} }[1h] offset 15m))
  labels: {severity: warning}
  annotations:
    summary: Undelivered webhook messages were dropped.
    description: An endpoint has failed for too long or cannot keep up. See docs/guides/webhooks.md.
- alert: KeyraftTaskPanicked
  expr: |
    increase(keyraft_loop_panics_total{ {{- .nodes -}} }[15m]) > 0
    or (keyraft_loop_panics_total{ {{- .nodes -}} } > 0 unless last_over_time(keyraft_loop_panics_total{ {{- .nodes -}} }[1h] offset 15m))
  labels: {severity: warning}
  annotations:
    summary: A background task panicked.
    description: This is a bug. The pod's log has the details.
- alert: KeyraftJobFails
  expr: |
    sum by (exported_job) (increase(keyraft_job_rounds_total{ {{- .nodes -}},outcome=~"failed|panicked"}[15m])) > 0
  for: 30m
  labels: {severity: warning}
  annotations:
    summary: A background job has kept failing for 30 minutes.
    description: The log names the job and the cause.
- alert: KeyraftDiskCacheIncomplete
  expr: keyraft_disk_cache_complete{ {{- .nodes -}} } == 0
  for: 1h
  labels: {severity: warning}
  annotations:
    summary: A node's disk cache has been incomplete for an hour.
    description: During a database outage, requests for what it lacks may get 503.

# Alerts for Prometheus. Load this file with `rule_files`, and adapt the thresholds.
# docs/guides/troubleshooting.md says what to do about each alert.
# Tests run these queries on the host's metrics.
groups:
  # Number, age and rate of rejected messages, for each destination.
  # All hosts report the same number and age, so don't add those up.
  - name: pumphouse-dead-letters
    rules:
      - alert: PumphouseDeadLettersWaiting
        expr: max by (subscription, destination) (pumphouse_dead_letter_depth) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} messages wait in {{ $labels.destination }} of {{ $labels.subscription }}"
          description: "`pumphouse dead-letters` shows why they failed. Fix the cause, then redrive or discard them."

      - alert: PumphouseDeadLettersGrowing
        expr: max by (subscription, destination) (delta(pumphouse_dead_letter_depth[10m])) > 0
        for: 30m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.destination }} of {{ $labels.subscription }} has been growing for half an hour"
          description: "`pumphouse dead-letters` shows why. `pumphouse pause` stops the subscription meanwhile."

      - alert: PumphouseDeadLettersGrowOld
        expr: max by (subscription, destination) (pumphouse_dead_letter_oldest_age_seconds) > 86400
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: "A message in {{ $labels.destination }} of {{ $labels.subscription }} has waited {{ $value | humanizeDuration }}"
          description: "Its work is still undone. Redrive it, or discard it."

      - alert: PumphouseDeadLetterRate
        expr: sum by (subscription, destination) (rate(pumphouse_dead_letter_messages_total[10m])) > on (subscription) group_left () (0.05 * sum by (subscription) (rate(messaging_client_consumed_messages_total[10m])))
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "More than 5 % of the deliveries of {{ $labels.subscription }} end in {{ $labels.destination }}"
          description: "A new version of the handler, or a service that it calls, may be broken."

      # For the destination of a broker's own policy, if the broker doesn't tell how many messages wait.
      - alert: PumphouseDeadLettersUnmonitored
        expr: sum by (subscription, destination) (increase(pumphouse_dead_letter_messages_total[15m])) > 0 unless on (subscription, destination) pumphouse_dead_letter_depth
        labels:
          severity: warning
        annotations:
          summary: "Messages of {{ $labels.subscription }} were rejected to {{ $labels.destination }}"
          description: "The broker doesn't tell how many messages wait there, so this alert ends even if they stay. Run `pumphouse dead-letters --scan`."

      - alert: PumphouseDeadLetterPublishFails
        expr: sum by (subscription, destination, reason) (increase(pumphouse_dead_letter_publish_failures_total[10m])) > 0
        labels:
          severity: critical
        annotations:
          summary: "Rejected messages of {{ $labels.subscription }} can't be published to {{ $labels.destination }}"
          description: "They are handled again until this works or the broker deletes them. Check that the destination exists and that the host may write to it."

      - alert: PumphouseRedriveFails
        expr: sum by (subscription, result) (increase(pumphouse_redrive_messages_total{result=~"failed|unknown|not-removed"}[15m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "Dead letters of {{ $labels.subscription }} stay after a redrive: {{ $labels.result }}"
          description: "The redrive's output says why. `pumphouse dead-letters show` has the handler's new error."

  - name: pumphouse-subscriptions
    rules:
      - alert: PumphouseGone
        expr: absent(pumphouse_config_rejected)
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "There are no metrics from any host"
          description: "The host is down, or its admin address can't be reached."

      # The host decides what is healthy, so this agrees with `pumphouse status` and the web UI.
      - alert: PumphouseSubscriptionUnhealthy
        expr: min by (subscription) (pumphouse_subscription_healthy) == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The messages of {{ $labels.subscription }} fail or wait, or it has another problem"
          description: "`pumphouse status` says why."

      - alert: PumphouseBrokerUnreachable
        expr: sum by (subscription) (increase(pumphouse_receive_errors_total{kind="unavailable"}[2m])) > 0
        for: 4m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.subscription }} can't reach its broker"
          description: "The host keeps trying. `pumphouse status` shows the error."

      - alert: PumphouseSharedStoreUnavailable
        expr: min(pumphouse_shared_store_available) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "A host can't use the database in host.store"
          description: "Subscriptions that deduplicate wait, and new hosts don't become ready. `pumphouse status` on that host shows the error."

      - alert: PumphouseHostSilent
        expr: max(pumphouse_silent_hosts) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} of the hosts have stopped without a shutdown"
          description: "The others do their work. `pumphouse status` names them."

      - alert: PumphouseSubscriptionPaused
        expr: max by (subscription) (pumphouse_subscription_paused) == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.subscription }} has been paused for an hour"
          description: "The broker deletes its messages when their retention ends. Run `pumphouse resume`."

      - alert: PumphouseReceiveStalls
        expr: sum by (subscription) (increase(pumphouse_receive_timeouts_total[15m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "Receive requests of {{ $labels.subscription }} get no answer"
          description: "A firewall or router may drop connections to the broker."

      - alert: PumphouseMessagesLost
        # `increase` would miss a loss that a new host finds before its first scrape.
        expr: sum by (subscription) (pumphouse_lost_messages_total unless pumphouse_lost_messages_total == pumphouse_lost_messages_total offset 1h) > 0
        labels:
          severity: critical
        annotations:
          summary: "The broker deleted about {{ $value }} messages of {{ $labels.subscription }} before they were handled"
          description: "`pumphouse status` describes the loss. Keep messages longer at the broker, or handle them faster."

      - alert: PumphouseLeaseLost
        expr: sum by (subscription) (increase(pumphouse_lease_lost_total[10m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "The leases of {{ $value }} messages of {{ $labels.subscription }} ended too early"
          description: "They may be handled twice. On Pub/Sub with mode = pull, the subscription's acknowledgement deadline must be as long as the lease that `pumphouse check --verbose` shows."

      - alert: PumphouseSettleFails
        expr: sum by (subscription, action, kind) (increase(pumphouse_settle_failures_total[10m])) > 10
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Settling messages of {{ $labels.subscription }} fails: {{ $labels.action }}, {{ $labels.kind }}"
          description: "These messages are delivered again when their leases end."

      - alert: PumphouseMessageStuck
        expr: max by (subscription) (pumphouse_oldest_in_progress_age_seconds) > 900
        labels:
          severity: warning
        annotations:
          summary: "A message of {{ $labels.subscription }} has been in progress for {{ $value | humanizeDuration }}"
          description: "Handlers are stopped at their deadline. Unless a deadline is that long, report a bug."

  - name: pumphouse-handlers
    rules:
      - alert: PumphouseFaults
        expr: sum by (subscription, handler, kind) (increase(pumphouse_faults_total[10m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.handler }} fails on messages of {{ $labels.subscription }}: {{ $labels.kind }}"
          description: "The log has the handler's backtrace and its last lines."

      - alert: PumphouseHandlerUpdateRejected
        expr: max by (handler) (pumphouse_handler_update_rejected) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The new version of {{ $labels.handler }} can't be used"
          description: "`pumphouse status` says why. The earlier version goes on. If there is none, the handler's messages wait."

      - alert: PumphouseBackgroundWorkFails
        expr: sum by (handler) (increase(pumphouse_handler_background_failures_total[15m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "Background work of {{ $labels.handler }} failed or was cut off"
          description: "Its messages were already acknowledged, so nothing repeats that work. `pumphouse status` says what failed."

      - alert: PumphouseConfigurationRejected
        expr: max(pumphouse_config_rejected) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The configuration file has errors"
          description: "An earlier configuration is in use, and a restart would fail. Run `pumphouse check`."

      - alert: PumphouseQueueUnread
        expr: max by (queue) (pumphouse_unread_queue_messages) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "No subscription reads the messages in {{ $labels.queue }}"
          description: "The queue was renamed or its subscription was removed. Add a subscription for it."

      - alert: PumphouseTenantSlowed
        expr: min by (tenant) (pumphouse_tenant_throttled) == 1 and on (tenant) sum by (tenant) (rate(pumphouse_handler_calls_total[10m])) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.tenant }} receives fewer messages because its calls wait too long"
          description: "It uses more than its share of the processors. `pumphouse tenants` shows which handlers do. If that is intended, raise limits.weight or limits.max_running."

      - alert: PumphouseTenantLogDropped
        expr: sum by (tenant) (increase(pumphouse_handler_log_dropped_total[10m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Log lines of {{ $labels.tenant }} are dropped"
          description: "Its handlers log more than limits.log_rate."

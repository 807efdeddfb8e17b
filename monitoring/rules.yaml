# Rules for Prometheus. docs/alerts.md has a section for each alert: what it means, and what to do.
#
# The rules apply to each cluster and namespace separately. They need the labels `namespace` and `pod` on all metrics,
# and the pods' own labels `app.kubernetes.io/name` and `app.kubernetes.io/part-of`, which distinguish our pods from
# others that export the same metrics. The label `cluster` is needed only if the metrics come from several clusters.
#
# Several jobs may scrape a pod, so that each series exists more than once. A rule that counts events, or that needs one
# series for each pod, first takes the maximum by pod.
#
# Page the on-call engineer for critical alerts, and investigate warnings the same day. docs/alerts.md defines both.
#
# Some notification templates show only `summary`, and others only `description`, so an anchor gives both the same text.
groups:
  # The objectives: 99.9 % of increments succeed, and 99 % of increments finish within 0.25 s.
  - name: ha-counter objectives
    rules:
      - record: namespace:increments_failed:ratio_rate5m
        expr: |-
          sum by (cluster, namespace) (rate(counter_increments_total{outcome=~"not_counted|unknown|value_lost"}[5m]))
          / sum by (cluster, namespace) (rate(counter_increments_total[5m]))
      - record: namespace:increments_failed:ratio_rate30m
        expr: |-
          sum by (cluster, namespace) (rate(counter_increments_total{outcome=~"not_counted|unknown|value_lost"}[30m]))
          / sum by (cluster, namespace) (rate(counter_increments_total[30m]))
      # The long windows leave out increments that were refused on hold, which would hide failures for hours afterwards.
      # The short windows include them. Otherwise, a few timeouts during a hold would be all increments, and page.
      - record: namespace:increments_failed:ratio_rate1h
        expr: |-
          sum by (cluster, namespace) (rate(counter_increments_total{outcome=~"not_counted|unknown|value_lost"}[1h]))
          / sum by (cluster, namespace) (rate(counter_increments_total{outcome!="on_hold"}[1h]))
      - record: namespace:increments_failed:ratio_rate6h
        expr: |-
          sum by (cluster, namespace) (rate(counter_increments_total{outcome=~"not_counted|unknown|value_lost"}[6h]))
          / sum by (cluster, namespace) (rate(counter_increments_total{outcome!="on_hold"}[6h]))
      - record: namespace:increments_slow:ratio_rate5m
        expr: |-
          1 - sum by (cluster, namespace)
          (rate(counter_http_request_duration_seconds_bucket{route="/increment", le="0.25"}[5m]))
          / sum by (cluster, namespace) (rate(counter_http_request_duration_seconds_count{route="/increment"}[5m]))

      # The next two alerts use burn rates of 14.4 and 6, which exhaust a 30-day error budget in two and five days:
      # https://sre.google/workbook/alerting-on-slos/
      # With little traffic, a single increment is a large share. So the alerts on failed and slow increments also
      # require at least ten affected increments.
      - alert: IncrementsFail
        expr: >-
          namespace:increments_failed:ratio_rate5m > 14.4 * 0.001
          and namespace:increments_failed:ratio_rate1h > 14.4 * 0.001
          and sum by (cluster, namespace) (max by (cluster, namespace, pod, outcome)
          (increase(counter_increments_total{outcome=~"not_counted|unknown|value_lost"}[1h]))) > 9
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: &IncrementsFail More than 1.4 % of increments in {{ $labels.namespace }} are failing.
          description: *IncrementsFail
          runbook: docs/alerts.md#incrementsfail
      - alert: IncrementsFailNowAndThen
        expr: >-
          namespace:increments_failed:ratio_rate30m > 6 * 0.001
          and namespace:increments_failed:ratio_rate6h > 6 * 0.001
          and sum by (cluster, namespace) (max by (cluster, namespace, pod, outcome)
          (increase(counter_increments_total{outcome=~"not_counted|unknown|value_lost"}[6h]))) > 9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: &IncrementsFailNowAndThen >-
            In the last six hours, more than 0.6 % of increments in {{ $labels.namespace }} failed.
          description: *IncrementsFailNowAndThen
          runbook: docs/alerts.md#incrementsfailnowandthen
      - alert: IncrementsSlow
        expr: |-
          namespace:increments_slow:ratio_rate5m > 0.01
          and sum by (cluster, namespace) (
            max by (cluster, namespace, pod)
            (increase(counter_http_request_duration_seconds_count{route="/increment"}[1h]))
            - max by (cluster, namespace, pod)
            (increase(counter_http_request_duration_seconds_bucket{route="/increment", le="0.25"}[1h]))
          ) > 9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: &IncrementsSlow More than 1 % of increments in {{ $labels.namespace }} take longer than 0.25 s.
          description: *IncrementsSlow
          runbook: docs/alerts.md#incrementsslow
      # A buggy client can use up the capacity in ten minutes, so the alert also predicts usage 20 minutes ahead.
      - alert: RoomFillsUp
        expr: |-
          max by (cluster, namespace) (counter_room_used_ratio) > 0.8
          or
          max by (cluster, namespace) (counter_room_used_ratio) > 0.25
          and min by (cluster, namespace) (predict_linear(counter_room_used_ratio[5m], 20 * 60)) > 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: &RoomFillsUp >-
            The capacity for idempotency keys and counters in {{ $labels.namespace }} will soon be used up.
          description: *RoomFillsUp
          runbook: docs/alerts.md#roomfillsup
      - alert: KeysRefused
        expr: sum by (cluster, namespace) (rate(counter_increments_total{outcome="no_room"}[5m])) > 0
        labels: {severity: critical}
        annotations:
          summary: &KeysRefused >-
            etcd in {{ $labels.namespace }} is out of capacity, so new idempotency keys and counters are rejected.
          description: *KeysRefused
          runbook: docs/alerts.md#keysrefused
      # This needs its own alert, because one invalid counter among many would barely affect the overall error rate.
      - alert: TotalInvalid
        expr: sum by (cluster, namespace) (rate(counter_increments_total{outcome="spoilt"}[5m])) > 0
        labels: {severity: critical}
        annotations:
          summary: &TotalInvalid >-
            A counter in {{ $labels.namespace }} can't be incremented, because its total in etcd is not a number.
          description: *TotalInvalid
          runbook: docs/alerts.md#totalinvalid
      # An increment that ends in an exception has no outcome, so IncrementsFail does not see it. A rate
      # misses whatever happened before a pod's first scrape, so all errors of a pod that has just started count, too.
      - alert: InternalErrors
        expr: |-
          sum by (cluster, namespace) (
            rate(counter_http_requests_total{route="/increment", code="500"}[5m]) > 0
            or counter_http_requests_total{route="/increment", code="500"}
            and on (cluster, namespace, pod)
            time() - process_start_time_seconds{app_kubernetes_io_part_of="ha-counter"} < 5 * 60
          ) > 0
        labels: {severity: critical}
        annotations:
          summary: &InternalErrors Increments in {{ $labels.namespace }} fail with status 500.
          description: *InternalErrors
          runbook: docs/alerts.md#internalerrors
      # Such replicas are not ready, so they get no increments whose failure they could report.
      - alert: NoReplicaCounts
        expr: max by (cluster, namespace) (counter_shard_owned) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: &NoReplicaCounts No replica in {{ $labels.namespace }} can count.
          description: *NoReplicaCounts
          runbook: docs/alerts.md#noreplicacounts
      # The next two alerts are warnings, because one mistaken client can fire them. Their `for` is longer than their
      # window, so that a single mistake fires nothing. Scanners and the status page send requests without a token, so
      # only increments without one fire an alert.
      - alert: TokensRefused
        expr: sum by (cluster, namespace, reason) (rate(counter_refusals_total{reason!="no_token"}[10m])) > 0
        for: 12m
        labels: {severity: warning}
        annotations:
          summary: &TokensRefused A client in {{ $labels.namespace }} keeps getting 401 or 403 ({{ $labels.reason }}).
          description: *TokensRefused
          runbook: docs/alerts.md#tokensrefused
      - alert: IncrementsInvalid
        expr: |-
          sum by (cluster, namespace, code)
          (rate(counter_http_requests_total{route="/increment", code=~"400|401|409|422"}[10m])) > 0
        for: 12m
        labels: {severity: warning}
        annotations:
          summary: &IncrementsInvalid >-
            A client's increments in {{ $labels.namespace }} keep getting status {{ $labels.code }}.
          description: *IncrementsInvalid
          runbook: docs/alerts.md#incrementsinvalid

  - name: ha-counter pods
    rules:
      # One deployment's targets would hide that another has none. So the alert looks for namespaces that had targets
      # within the last day. If there are none at all, it fires without a namespace.
      - alert: NothingWatched
        expr: |-
          group by (cluster, namespace) (last_over_time(up{app_kubernetes_io_part_of="ha-counter"}[1d]))
          unless
          group by (cluster, namespace) (up{app_kubernetes_io_part_of="ha-counter"})
          or on ()
          absent(up{app_kubernetes_io_part_of="ha-counter"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: &NothingWatched Prometheus finds no ha-counter pods in {{ or $labels.namespace "any namespace" }}.
          description: *NothingWatched
          runbook: docs/alerts.md#nothingwatched
      # Prometheus has no targets for pods that wait for a node. So this alert looks for workloads that had targets
      # within the last day. NothingWatched covers a namespace without any targets. In a first deployment, the members
      # may wait for minutes before the first epoch begins, and there are no clients yet.
      - alert: WorkloadSilent
        expr: |-
          group by (cluster, namespace, app_kubernetes_io_name)
          (last_over_time(up{app_kubernetes_io_part_of="ha-counter"}[1d]))
          unless
          group by (cluster, namespace, app_kubernetes_io_name) (up{app_kubernetes_io_part_of="ha-counter"} == 1)
          and on (cluster, namespace)
          group by (cluster, namespace) (up{app_kubernetes_io_part_of="ha-counter"})
          unless on (cluster, namespace) (
            max by (cluster, namespace) (controller_epoch) == 0
            and max by (cluster, namespace) (max_over_time(controller_epoch[1d])) == 0
          )
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: &WorkloadSilent No {{ $labels.app_kubernetes_io_name }} pod in {{ $labels.namespace }} is reachable.
          description: *WorkloadSilent
          advice: &lost_node >-
            A volume may still be attached to a lost node, so that no other node can use it. `ha-counter status` names
            the node. Only if you are sure that the node is powered off, run
            `kubectl taint node NAME node.kubernetes.io/out-of-service=nodeshutdown:NoExecute`.
          runbook: docs/alerts.md#workloadsilent
      - alert: PodSilent
        expr: max by (cluster, namespace, pod) (up{app_kubernetes_io_part_of="ha-counter"}) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: &PodSilent Pod {{ $labels.pod }} in {{ $labels.namespace }} is unreachable.
          description: *PodSilent
          runbook: docs/alerts.md#podsilent
      # The window is 30 minutes, because Kubernetes backs off for up to five minutes between restarts.
      - alert: CrashLoop
        expr: |-
          max by (cluster, namespace, pod)
          (changes(process_start_time_seconds{app_kubernetes_io_part_of="ha-counter"}[30m])) > 2
        labels: {severity: warning}
        annotations:
          summary: &CrashLoop Pod {{ $labels.pod }} in {{ $labels.namespace }} keeps crashing.
          description: *CrashLoop
          runbook: docs/alerts.md#crashloop
      # A pod reports an expiry time of 0 if other pods reject its certificate. Members don't report that, so the alert
      # also counts the replicas' etcd calls that failed because of a member's certificate.
      - alert: CertificateRefused
        expr: |-
          min by (cluster, namespace) (ha_counter_certificate_expiry_timestamp_seconds) == 0
          or
          sum by (cluster, namespace) (increase(counter_etcd_failures_total{reason="certificate"}[5m])) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: &CertificateRefused Pods in {{ $labels.namespace }} don't accept each other's certificates.
          description: *CertificateRefused
          runbook: docs/alerts.md#certificaterefused
      # Pods of earlier releases report only the expiry.
      - alert: CertificateEnds
        expr: |-
          min by (cluster, namespace) (
            ha_counter_certificate_due_timestamp_seconds > 0
            or (ha_counter_certificate_expiry_timestamp_seconds > 0) - 90 * 86400
          ) < time()
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: &CertificateEnds Certificates in {{ $labels.namespace }} expire soon.
          description: *CertificateEnds
          runbook: docs/alerts.md#certificateends

  - name: ha-counter etcd
    rules:
      # The controller's gauges have gaps while it can't decide, for example while the Kubernetes API comes and goes.
      # A gap would restart an alert's wait, or resolve the alert, so the alerts use the last value of five minutes.
      # These rules first remove the label `pod`. Otherwise, a replaced controller's last value would count, too.
      - record: namespace:has_quorum:max
        expr: max by (cluster, namespace) (controller_has_quorum)
      - record: namespace:members_voting:max
        expr: max by (cluster, namespace) (controller_members_voting)
      - record: namespace:members_wanted:max
        expr: max by (cluster, namespace) (controller_members_wanted)
      - record: namespace:all_well:max
        expr: max by (cluster, namespace) (controller_all_well)
      - record: namespace:alarms:max
        expr: max by (cluster, namespace, alarm) (controller_etcd_alarms)
      - record: namespace:database_in_use:ratio
        expr: >-
          max by (cluster, namespace, member)
          (controller_etcd_database_in_use_bytes / controller_etcd_database_quota_bytes)

      # The alert uses metrics of the controller and of the members, because either may be down. So it needs no last
      # value, which would page for a short election before a gap. A first deployment has no quorum until its first
      # epoch begins.
      - alert: EtcdWithoutLeader
        expr: |-
          namespace:has_quorum:max == 0
          unless max by (cluster, namespace) (max_over_time(controller_epoch[1d])) == 0
          or
          max by (cluster, namespace) (etcd_server_has_leader{app_kubernetes_io_part_of="ha-counter"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: &EtcdWithoutLeader etcd in {{ $labels.namespace }} has no leader, so nothing is counted.
          description: *EtcdWithoutLeader
          runbook: docs/alerts.md#etcdwithoutleader
      # In the update of a large deployment, all members are healthy only for moments, which scrapes miss but the
      # controller counts. With the window, a member may be down for about ten minutes. A rate misses such a moment
      # before a new controller's first scrape, so all that the new controller has counted is included.
      - alert: EtcdQuorumAtRisk
        expr: |-
          last_over_time(namespace:members_voting:max[5m])
          <= floor(last_over_time(namespace:members_wanted:max[5m]) / 2) + 1
          and last_over_time(namespace:members_wanted:max[5m]) > 1
          and last_over_time(namespace:has_quorum:max[5m]) == 1
          unless sum by (cluster, namespace) (
            rate(controller_decisions_total{row="all_well"}[4m]) > 0
            or controller_decisions_total{row="all_well"}
            and on (cluster, namespace, pod)
            time() - process_start_time_seconds{app_kubernetes_io_part_of="ha-counter"} < 4 * 60
          ) > 0
        for: 7m
        labels: {severity: critical}
        annotations:
          summary: &EtcdQuorumAtRisk >-
            etcd in {{ $labels.namespace }} has only {{ $value }} healthy voting members. If it loses another, counting
            stops.
          description: *EtcdQuorumAtRisk
          runbook: docs/alerts.md#etcdquorumatrisk
      - alert: EtcdMemberMissing
        expr: last_over_time(namespace:members_wanted:max[5m]) - last_over_time(namespace:members_voting:max[5m]) > 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: &EtcdMemberMissing >-
            etcd in {{ $labels.namespace }} has too few healthy voting members ({{ $value }} missing).
          description: *EtcdMemberMissing
          runbook: docs/alerts.md#etcdmembermissing
      # The last value only keeps this alert firing. If it could also complete the short wait, an alarm that the
      # controller has cleared just before a gap would page.
      - alert: EtcdAlarmStands
        expr: |-
          last_over_time(namespace:alarms:max[5m]) > 0
          and on (cluster, namespace, alarm)
          (namespace:alarms:max or ALERTS{alertname="EtcdAlarmStands", alertstate="firing"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: &EtcdAlarmStands >-
            etcd in {{ $labels.namespace }} has raised the alarm {{ $labels.alarm }}, so nothing is counted.
          description: *EtcdAlarmStands
          runbook: docs/alerts.md#etcdalarmstands
      # A new controller may replace a member before its first scrape, which `increase` would miss.
      - alert: EtcdDataDamaged
        expr: |-
          sum by (cluster, namespace) (
            increase(controller_damaged_members_total[1d]) > 0
            or max_over_time((
              controller_damaged_members_total
              and on (cluster, namespace, pod)
              time() - process_start_time_seconds{app_kubernetes_io_part_of="ha-counter"} < 15 * 60
            )[1d:1m])
          ) > 0
        labels: {severity: critical}
        annotations:
          summary: &EtcdDataDamaged >-
            An etcd member in {{ $labels.namespace }} was replaced because its data differed, so clients may get
            duplicates.
          description: *EtcdDataDamaged
          runbook: docs/alerts.md#etcddatadamaged
      - alert: EtcdDatabaseNearlyFull
        expr: last_over_time(namespace:database_in_use:ratio[5m]) > 0.7
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: &EtcdDatabaseNearlyFull >-
            The database of {{ $labels.member }} in {{ $labels.namespace }} is nearly full.
          description: *EtcdDatabaseNearlyFull
          runbook: docs/alerts.md#etcddatabasenearlyfull
      - alert: ControllerWaits
        expr: last_over_time(namespace:all_well:max[5m]) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: &ControllerWaits >-
            etcd in {{ $labels.namespace }} has not recovered by itself. The controller's log says what it waits for.
          description: *ControllerWaits
          runbook: docs/alerts.md#controllerwaits
      - alert: ControllerDecidesNothing
        expr: sum by (cluster, namespace) (rate(controller_decisions_total[5m])) == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: &ControllerDecidesNothing >-
            The controller in {{ $labels.namespace }} can't make decisions, so no member is replaced.
          description: *ControllerDecidesNothing
          runbook: docs/alerts.md#controllerdecidesnothing
      # The upgrade of a control plane can take the Kubernetes API away for minutes, so this alert pages only after
      # 15 minutes, which are the rate's window plus `for`. A new controller's rate is 0 from its start, so the second
      # condition makes the alert wait for one window then, too.
      - alert: ControllerDecidesNothing
        expr: |-
          sum by (cluster, namespace) (rate(controller_decisions_total[5m])) == 0
          and sum by (cluster, namespace) (last_over_time(controller_decisions_total[5m] offset 5m))
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: &ControllerDecidesNothingCritical >-
            The controller in {{ $labels.namespace }} has decided nothing for 15 minutes, so no member is replaced, and
            the members' state is unknown.
          description: *ControllerDecidesNothingCritical
          runbook: docs/alerts.md#controllerdecidesnothing

      # A pod that has just started reports epoch 0, so the recording rule filters out that value.
      - record: namespace:epoch:max
        expr: max by (cluster, namespace) (controller_epoch > 0)
      # If a new controller can't decide for over an hour, the earlier epoch is no longer in the first window.
      - alert: CountRestored
        expr: |-
          namespace:epoch:max > min_over_time(namespace:epoch:max[1h])
          or namespace:epoch:max > last_over_time(namespace:epoch:max[1d] offset 1h)
        labels: {severity: warning}
        annotations:
          summary: &CountRestored >-
            The count in {{ $labels.namespace }} was restored, and etcd is now in epoch {{ $value }}.
          description: *CountRestored
          runbook: docs/alerts.md#countrestored

      # Only a replica that can count knows the current state. One that is cut off from etcd reports what it read last.
      # Replicas of 2.0.0 lack the gauge and ignore a hold, so they count as 0.
      - record: namespace:on_hold:max
        expr: |-
          max by (cluster, namespace) (counter_on_hold == 1 and counter_shard_owned == 1)
          or 0 * max by (cluster, namespace) (counter_shard_owned == 1)
      # A hold outlasts restarts and outages, so the alert uses the last value.
      - alert: CountingOnHold
        expr: last_over_time(namespace:on_hold:max[1d]) == 1
        labels: {severity: critical}
        annotations:
          summary: &CountingOnHold >-
            Counting in {{ $labels.namespace }} is on hold, so all increments get 503 until you resume it.
          description: *CountingOnHold
          runbook: docs/alerts.md#countingonhold

      # CountingOnHold covers the replicas that a new count epoch puts on hold.
      - record: namespace:count_epoch:max
        expr: max by (cluster, namespace) (counter_epoch > 0 unless counter_holds_after_loss == 1)
      # The window must outlast the outage, during which no replica may report the previous count epoch.
      - alert: ValuesMayRepeat
        expr: namespace:count_epoch:max > min_over_time(namespace:count_epoch:max[1d])
        labels: {severity: critical}
        annotations:
          summary: &ValuesMayRepeat >-
            Increments in {{ $labels.namespace }} may have been lost, so clients may get duplicate values.
          description: *ValuesMayRepeat
          runbook: docs/alerts.md#valuesmayrepeat
      - alert: AnotherDeploymentCounts
        expr: max by (cluster, namespace) (backup_offsite_problem{reason="another deployment is counting"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: &AnotherDeploymentCounts >-
            Another deployment has continued the count of {{ $labels.namespace }}, so the two have to be merged.
          description: *AnotherDeploymentCounts
          runbook: docs/alerts.md#anotherdeploymentcounts

  - name: ha-counter backup
    rules:
      # The snapshot age is NaN while there is no snapshot, and the journal lag is NaN at startup. `x != x` detects NaN.
      - alert: SnapshotTooOld
        expr: |-
          max by (cluster, namespace) (backup_snapshot_age_seconds > 3 * backup_snapshot_interval_seconds)
          or
          max by (cluster, namespace) (backup_snapshot_age_seconds != backup_snapshot_age_seconds)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: &SnapshotTooOld >-
            There has been no new verified snapshot in {{ $labels.namespace }} for three intervals or more.
          description: *SnapshotTooOld
          runbook: docs/alerts.md#snapshottooold
      - alert: BackupLogLags
        expr: |-
          max by (cluster, namespace) (backup_log_lag_seconds > 5)
          or
          max by (cluster, namespace) (backup_log_lag_seconds != backup_log_lag_seconds)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: &BackupLogLags >-
            The journal in {{ $labels.namespace }} is behind. If all members and replicas were lost now, the increments
            that it lacks would be lost, too.
          description: *BackupLogLags
          advice: *lost_node
          runbook: docs/alerts.md#backuploglags
      # A restore may find the damage before a new backup service's first scrape.
      - alert: BackupChainBroken
        expr: |-
          sum by (cluster, namespace) (
            increase(backup_proofs_total{outcome="failed"}[15m]) > 0
            or backup_proofs_total{outcome="failed"}
            and on (cluster, namespace, pod)
            time() - process_start_time_seconds{app_kubernetes_io_part_of="ha-counter"} < 15 * 60
          ) > 0
        labels: {severity: warning}
        annotations:
          summary: &BackupChainBroken A snapshot in {{ $labels.namespace }} is damaged.
          description: *BackupChainBroken
          runbook: docs/alerts.md#backupchainbroken
      # The backup service deletes snapshots to keep the volume below 75%, so the usage alone would hide the problem.
      - alert: BackupVolumeNearlyFull
        expr: |-
          max by (cluster, namespace) (1 - backup_volume_free_bytes / backup_volume_size_bytes) > 0.75
          or sum by (cluster, namespace) (increase(backup_early_deletions_total[2h])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: &BackupVolumeNearlyFull >-
            The snapshot volume in {{ $labels.namespace }} is nearly full, so retention is shortened.
          description: *BackupVolumeNearlyFull
          runbook: docs/alerts.md#backupvolumenearlyfull
      # The backup service exports exactly one `backup_offsite_problem` series. If uploads are only slow, its reason is
      # "none".
      - alert: OffsiteCopyTooOld
        expr: |-
          max by (cluster, namespace, reason) (
            backup_offsite_problem * on (cluster, namespace, pod) group_left ()
            max by (cluster, namespace, pod) (backup_offsite_age_seconds > 60)
          )
        labels: {severity: warning}
        annotations:
          summary: &OffsiteCopyTooOld >-
            The copy of {{ $labels.namespace }} in the bucket is {{ $value | humanizeDuration }} old or more. Known
            problem: {{ $labels.reason }}.
          description: *OffsiteCopyTooOld
          runbook: docs/alerts.md#offsitecopytooold
      # This alert covers problems that OffsiteCopyTooOld misses. The age stays low if the journal is uploaded but
      # snapshots are not, and a rehearsal reports no age.
      - alert: OffsiteProblemLasts
        expr: |-
          max by (cluster, namespace, reason) (
            backup_offsite_problem{reason!="none"} unless on (cluster, namespace, pod) backup_offsite_age_seconds > 60
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: &OffsiteProblemLasts >-
            The backup service in {{ $labels.namespace }} has a persistent problem with its bucket:
            {{ $labels.reason }}.
          description: *OffsiteProblemLasts
          runbook: docs/alerts.md#offsiteproblemlasts

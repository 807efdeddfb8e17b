# When each alert fires, and when it does not: `promtool test rules tests/monitoring/alerts.yaml`.
#
# Each check compares all alerts that fire at that moment, so an unexpected alert fails it too. Samples are a minute
# apart: `1x9` is ten samples of 1, `0+6x9` starts at 0 and rises by 6 nine times, and `_x9` is nine missing samples.
rule_files: [../../monitoring/rules.yaml]
evaluation_interval: 1m

tests:
  - name: IncrementsFail
    interval: 1m
    input_series:
      - &watched
        series: up{namespace="n", pod="etcd-0", app_kubernetes_io_name="etcd", app_kubernetes_io_part_of="ha-counter"}
        values: 1x1000
      - {series: 'counter_increments_total{namespace="n", outcome="counted"}', values: 0+1000x300}
      - {series: 'counter_increments_total{namespace="n", outcome="unknown"}', values: 0x60 0+100x20 2000x220}
    promql_expr_test:
      - {eval_time: 60m, expr: &firing 'group by (alertname) (ALERTS{alertstate="firing"})', exp_samples: []}
      - eval_time: 80m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="IncrementsFail"}', value: 1}
          - {labels: '{alertname="IncrementsFailNowAndThen"}', value: 1}
      - {eval_time: 130m, expr: *firing, exp_samples: []}
  - name: IncrementsFailNowAndThen
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_increments_total{namespace="n", outcome="counted"}', values: 0+1000x240}
      - {series: 'counter_increments_total{namespace="n", outcome="unknown"}', values: 0x60 0+12x180}
    promql_expr_test:
      - {eval_time: 60m, expr: *firing, exp_samples: []}
      - eval_time: 3h
        expr: *firing
        exp_samples:
          - {labels: '{alertname="IncrementsFailNowAndThen"}', value: 1}
  - name: IncrementsSlow
    interval: 1m
    input_series:
      - *watched
      - series: counter_http_request_duration_seconds_bucket{namespace="n", route="/increment", le="0.25"}
        values: 0+100x30 3000+95x30
      - {series: 'counter_http_request_duration_seconds_count{namespace="n", route="/increment"}', values: 0+100x60}
    promql_expr_test:
      - {eval_time: 30m, expr: *firing, exp_samples: []}
      - eval_time: 45m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="IncrementsSlow"}', value: 1}
  - name: "little traffic: nothing fires if one increment in half an hour fails, or five are slow"
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_increments_total{namespace="n", outcome="counted"}', values: 0x9 1x9 2x9 3x9 4x9 5x59}
      - {series: 'counter_increments_total{namespace="n", outcome="unknown"}', values: 0x29 1x29 2x59}
      - series: counter_http_request_duration_seconds_bucket{namespace="n", route="/increment", le="0.25"}
        values: 0x9 1x9 2x9 3x89
      - series: counter_http_request_duration_seconds_count{namespace="n", route="/increment"}
        values: 0x9 1x9 2x9 3x3 4x3 5x3 6x3 7x3 8x89
    promql_expr_test:
      - {eval_time: 2h, expr: 'count_over_time(ALERTS{alertstate="firing"}[2h])', exp_samples: []}
  - name: "little traffic: the tenth failure fires, whichever replicas and outcomes they have"
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_increments_total{namespace="n", pod="a", outcome="unknown"}', values: 0x69 4x30}
      - {series: 'counter_increments_total{namespace="n", pod="a", outcome="not_counted"}', values: 0x69 2x30}
      - {series: 'counter_increments_total{namespace="n", pod="b", outcome="unknown"}', values: 0x69 2x9 4x20}
    promql_expr_test:
      - {eval_time: 79m, expr: 'count_over_time(ALERTS[79m])', exp_samples: []}
      - {eval_time: 81m, expr: *firing, exp_samples: [{labels: '{alertname="IncrementsFail"}', value: 1}]}
  - name: "little traffic: no increment gets a value"
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_increments_total{namespace="n", outcome="not_counted"}', values: 0x60 0+1x60}
    promql_expr_test:
      - {eval_time: 65m, expr: *firing, exp_samples: []}
      - eval_time: 80m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="IncrementsFail"}', value: 1}
          - {labels: '{alertname="IncrementsFailNowAndThen"}', value: 1}
  - name: "RoomFillsUp: a client uses up the capacity in ten minutes"
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_room_used_ratio{namespace="n", pod="a"}', values: 0x29 0+0.1x10}
    promql_expr_test:
      - {eval_time: 30m, expr: *firing, exp_samples: []}
      - eval_time: 34m
        expr: *firing
        exp_samples: &room_fills_up
          - {labels: '{alertname="RoomFillsUp"}', value: 1}
  - name: "RoomFillsUp: capacity usage grows slowly, and a new replica reports 0 at first"
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_room_used_ratio{namespace="n", pod="a"}', values: 0.5+0.001x400}
      - {series: 'counter_room_used_ratio{namespace="n", pod="b"}', values: _x9 0 0.51+0.001x390}
    promql_expr_test:
      - {eval_time: 290m, expr: 'count_over_time(ALERTS{alertstate="firing"}[5h])', exp_samples: []}
      - {eval_time: 305m, expr: *firing, exp_samples: *room_fills_up}
  - name: KeysRefused
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_increments_total{namespace="n", outcome="no_room"}', values: 0x30 0+1x30}
    promql_expr_test:
      - {eval_time: 30m, expr: *firing, exp_samples: []}
      - eval_time: 40m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="KeysRefused"}', value: 1}
  - name: "KeysRefused: a client that sends rarely"
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_increments_total{namespace="n", outcome="no_room"}', values: 0x30 1x30}
    promql_expr_test:
      - {eval_time: 30m, expr: 'count_over_time(ALERTS{alertstate="firing"}[30m])', exp_samples: []}
      - eval_time: 32m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="KeysRefused"}', value: 1}
  - name: TotalInvalid
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_increments_total{namespace="n", outcome="spoilt"}', values: 0x30 0+1x30}
    promql_expr_test:
      - {eval_time: 30m, expr: *firing, exp_samples: []}
      - eval_time: 33m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="TotalInvalid"}', value: 1}
  - name: InternalErrors
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_http_requests_total{namespace="n", route="/increment", code="500"}', values: _x30 1+1x30}
    promql_expr_test:
      - {eval_time: 30m, expr: 'count_over_time(ALERTS{alertstate="firing"}[30m])', exp_samples: []}
      - eval_time: 33m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="InternalErrors"}', value: 1}
  - name: "InternalErrors, BackupChainBroken: all failures come before a new pod's first scrape"
    interval: 1m
    input_series:
      - *watched
      - series: counter_http_requests_total{namespace="n", pod="new", route="/increment", code="500"}
        values: _x30 10x30
      - {series: 'backup_proofs_total{namespace="n", pod="new", outcome="failed"}', values: _x30 1x30}
      - series: process_start_time_seconds{namespace="n", pod="new", app_kubernetes_io_part_of="ha-counter"}
        values: _x30 1790x30
    promql_expr_test:
      - eval_time: 31m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="InternalErrors"}', value: 1}
          - {labels: '{alertname="BackupChainBroken"}', value: 1}
      - {eval_time: 46m, expr: *firing, exp_samples: []}
  - name: "InternalErrors: does not fire for an old replica's old errors, when Prometheus begins to scrape it"
    interval: 1m
    input_series:
      - *watched
      - series: counter_http_requests_total{namespace="n", pod="old", route="/increment", code="500"}
        values: _x30 10x30
      - series: process_start_time_seconds{namespace="n", pod="old", app_kubernetes_io_part_of="ha-counter"}
        values: _x30 100x30
      - series: process_start_time_seconds{namespace="n", pod="new", app_kubernetes_io_part_of="ha-counter"}
        values: _x30 1790x30
    promql_expr_test:
      - {eval_time: 1h, expr: 'count_over_time(ALERTS{alertstate="firing"}[1h])', exp_samples: []}
  - name: "NoReplicaCounts: fires only with the last replica"
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_shard_owned{namespace="n", pod="a"}', values: 1x10 0x50}
      - {series: 'counter_shard_owned{namespace="n", pod="b"}', values: 1x30 0x30}
    promql_expr_test:
      - {eval_time: 30m, expr: 'count_over_time(ALERTS{alertstate="firing"}[30m])', exp_samples: []}
      - eval_time: 34m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="NoReplicaCounts"}', value: 1}
  - name: "TokensRefused: a token is mistyped once, and later a removed one stays in use"
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_refusals_total{namespace="n", reason="unknown_token"}', values: 0x5 1x24 1+60x30}
    promql_expr_test:
      - {eval_time: 30m, expr: 'count_over_time(ALERTS{alertstate="firing"}[30m])', exp_samples: []}
      - eval_time: 45m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="TokensRefused"}', value: 1}
  - name: "TokensRefused: a client without permission tries every five minutes"
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_refusals_total{namespace="n", reason="not_allowed"}', values: 0x30 1x4 2x4 3x4 4x4}
    promql_expr_test:
      - {eval_time: 30m, expr: 'count_over_time(ALERTS{alertstate="firing"}[30m])', exp_samples: []}
      - eval_time: 45m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="TokensRefused"}', value: 1}
  - name: nothing fires for a status page without a token, or for tickets that are sold out
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_refusals_total{namespace="n", reason="no_token"}', values: 0+60x60}
      - {series: 'counter_http_requests_total{namespace="n", route="/status", code="401"}', values: 0+60x60}
      - {series: 'counter_http_requests_total{namespace="n", route="/increment", code="412"}', values: 0+60x60}
    promql_expr_test:
      - {eval_time: 1h, expr: 'count_over_time(ALERTS{alertstate="firing"}[1h])', exp_samples: []}
  - name: "IncrementsInvalid: one mistake, and later a proxy drops each required key"
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_http_requests_total{namespace="n", route="/increment", code="400"}', values: 0x5 1x24 1+60x30}
    promql_expr_test:
      - {eval_time: 30m, expr: 'count_over_time(ALERTS{alertstate="firing"}[30m])', exp_samples: []}
      - eval_time: 45m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="IncrementsInvalid"}', value: 1}
  - name: "IncrementsInvalid: the gateway's check gets 401 once, and later no token arrives"
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_refusals_total{namespace="n", reason="no_token"}', values: 0x5 1x24 1+60x30}
      - {series: 'counter_http_requests_total{namespace="n", route="/increment", code="401"}', values: 0x5 1x24 1+60x30}
    promql_expr_test:
      - {eval_time: 30m, expr: 'count_over_time(ALERTS{alertstate="firing"}[30m])', exp_samples: []}
      - eval_time: 45m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="IncrementsInvalid"}', value: 1}
  - name: NothingWatched
    interval: 1m
    input_series:
      - series: up{namespace="n", pod="etcd-0", app_kubernetes_io_name="etcd", app_kubernetes_io_part_of="ha-counter"}
        values: 1x10 _x20
    promql_expr_test:
      - {eval_time: 10m, expr: *firing, exp_samples: []}
      - eval_time: 25m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="NothingWatched"}', value: 1}
  - name: WorkloadSilent
    interval: 1m
    input_series:
      - series: up{namespace="n", pod="etcd-0", app_kubernetes_io_name="etcd", app_kubernetes_io_part_of="ha-counter"}
        values: 1x60
      - series: up{namespace="n", app_kubernetes_io_name="counter", app_kubernetes_io_part_of="ha-counter"}
        values: 1x30 _x30
    promql_expr_test:
      - {eval_time: 30m, expr: *firing, exp_samples: []}
      - eval_time: 40m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="WorkloadSilent"}', value: 1}
  - name: "NothingWatched: production loses all pods, while staging runs beside it"
    interval: 1m
    input_series:
      - *watched
      - series: up{namespace="production", app_kubernetes_io_name="counter", app_kubernetes_io_part_of="ha-counter"}
        values: 1x30 stale
    promql_expr_test:
      - {eval_time: 35m, expr: *firing, exp_samples: []}
      - eval_time: 40m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="NothingWatched"}', value: 1}
    alert_rule_test:
      - eval_time: 40m
        alertname: NothingWatched
        exp_alerts:
          - exp_labels: {namespace: production, severity: critical}
            exp_annotations:
              summary: Prometheus finds no ha-counter pods in production.
              description: Prometheus finds no ha-counter pods in production.
              runbook: docs/alerts.md#nothingwatched
  - name: nothing pages while a second stack's members wait for their first epoch
    interval: 1m
    input_series:
      - *watched
      - &waiting_members
        series: up{namespace="new", app_kubernetes_io_name="etcd", app_kubernetes_io_part_of="ha-counter"}
        values: _x10 0x9 1x10
      - &no_quorum {series: 'controller_has_quorum{namespace="new", pod="b"}', values: _x10 0x9 1x10}
      - &no_epoch {series: 'controller_epoch{namespace="new", pod="b"}', values: _x10 0x9 1x10}
    promql_expr_test:
      - {eval_time: 30m, expr: 'count_over_time(ALERTS{alertstate="firing", severity="critical"}[30m])', exp_samples: []}
  - name: the same wait pages in a namespace that is deployed again after its loss
    interval: 1m
    input_series:
      - *watched
      - *waiting_members
      - *no_quorum
      - *no_epoch
      - {series: 'controller_epoch{namespace="new", pod="a"}', values: 1x5 stale}
    promql_expr_test:
      - eval_time: 13m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="EtcdWithoutLeader"}', value: 1}
          - {labels: '{alertname="WorkloadSilent"}', value: 1}
  - name: PodSilent
    interval: 1m
    input_series:
      - series: up{namespace="n", pod="etcd-0", app_kubernetes_io_name="etcd", app_kubernetes_io_part_of="ha-counter"}
        values: 1x60
      - series: up{namespace="n", pod="etcd-1", app_kubernetes_io_name="etcd", app_kubernetes_io_part_of="ha-counter"}
        values: 1x30 0x30
    promql_expr_test:
      - {eval_time: 30m, expr: *firing, exp_samples: []}
      - eval_time: 40m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="PodSilent"}', value: 1}
  - name: CrashLoop
    interval: 1m
    input_series:
      - *watched
      - series: process_start_time_seconds{namespace="n", pod="counter-1", app_kubernetes_io_part_of="ha-counter"}
        values: 100x30 200x6 300x6 400x6 500x6 600x60
    promql_expr_test:
      - {eval_time: 37m, expr: *firing, exp_samples: []}
      - eval_time: 58m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="CrashLoop"}', value: 1}
      - {eval_time: 95m, expr: *firing, exp_samples: []}
  - name: CertificateRefused
    interval: 1m
    input_series:
      - *watched
      - {series: 'ha_counter_certificate_expiry_timestamp_seconds{namespace="n", pod="a"}', values: 31536000x10 0x20}
      - {series: 'ha_counter_certificate_due_timestamp_seconds{namespace="n", pod="a"}', values: 23760000x10 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: *firing, exp_samples: []}
      - eval_time: 25m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="CertificateRefused"}', value: 1}
  - name: CertificateRefused, for a member's certificate
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_etcd_failures_total{namespace="n", reason="certificate"}', values: 0x10 0+5x20}
    promql_expr_test:
      - {eval_time: 10m, expr: *firing, exp_samples: []}
      - eval_time: 25m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="CertificateRefused"}', value: 1}
  # Test time starts at Unix time 0, so this certificate expires after 22.5 days and 30 minutes.
  - name: CertificateEnds, in the last quarter of 90 days
    interval: 1m
    input_series:
      - *watched
      - {series: 'ha_counter_certificate_expiry_timestamp_seconds{namespace="n", pod="a"}', values: 1945800x60}
      - {series: 'ha_counter_certificate_due_timestamp_seconds{namespace="n", pod="a"}', values: 1800x60}
    promql_expr_test:
      - {eval_time: 29m, expr: *firing, exp_samples: []}
      - eval_time: 45m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="CertificateEnds"}', value: 1}
  # The certificate of pod a expires after 90 days and 30 minutes.
  - name: CertificateEnds, for a pod of an earlier release beside a new pod
    interval: 1m
    input_series:
      - *watched
      - {series: 'ha_counter_certificate_expiry_timestamp_seconds{namespace="n", pod="a"}', values: 7777800x60}
      - {series: 'ha_counter_certificate_expiry_timestamp_seconds{namespace="n", pod="b"}', values: 7776000x60}
      - {series: 'ha_counter_certificate_due_timestamp_seconds{namespace="n", pod="b"}', values: 5832000x60}
    promql_expr_test:
      - {eval_time: 29m, expr: *firing, exp_samples: []}
      - eval_time: 45m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="CertificateEnds"}', value: 1}
  - name: EtcdWithoutLeader, reported by the controller
    interval: 1m
    input_series:
      - *watched
      - {series: 'controller_has_quorum{namespace="n"}', values: 1x10 0x10}
    promql_expr_test:
      - {eval_time: 10m, expr: *firing, exp_samples: []}
      - eval_time: 13m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="EtcdWithoutLeader"}', value: 1}
  - name: EtcdWithoutLeader, reported by the members
    interval: 1m
    input_series:
      - *watched
      - series: etcd_server_has_leader{namespace="n", pod="etcd-0", app_kubernetes_io_part_of="ha-counter"}
        values: 1x10 0x10
      - series: etcd_server_has_leader{namespace="n", pod="etcd-1", app_kubernetes_io_part_of="ha-counter"}
        values: 1x5 0x15
    promql_expr_test:
      - {eval_time: 10m, expr: *firing, exp_samples: []}
      - eval_time: 13m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="EtcdWithoutLeader"}', value: 1}
  - name: EtcdMemberMissing, EtcdQuorumAtRisk
    interval: 1m
    input_series:
      - *watched
      - {series: 'controller_has_quorum{namespace="n"}', values: 1x40}
      - {series: 'controller_members_wanted{namespace="n"}', values: 3x40}
      - {series: 'controller_members_voting{namespace="n"}', values: 3x10 2x30}
    promql_expr_test:
      - {eval_time: 10m, expr: *firing, exp_samples: []}
      - eval_time: 15m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="EtcdMemberMissing"}', value: 1}
      - eval_time: 25m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="EtcdMemberMissing"}', value: 1}
          - {labels: '{alertname="EtcdQuorumAtRisk"}', value: 1}
  - name: "EtcdQuorumAtRisk: does not fire in an update that takes eight minutes for each member, until one stays down"
    interval: 1m
    input_series:
      - *watched
      - {series: 'controller_has_quorum{namespace="n"}', values: 1x60}
      - {series: 'controller_members_wanted{namespace="n"}', values: 3x60}
      - {series: 'controller_members_voting{namespace="n"}', values: 3x10 2x50}
      - {series: 'controller_decisions_total{namespace="n", row="all_well"}', values: 0+20x10 200x7 201x7 202x34}
      - {series: 'controller_decisions_total{namespace="n", row="replace_members"}', values: 0x10 0+120x50}
    promql_expr_test:
      - {eval_time: 35m, expr: 'count_over_time(ALERTS{alertstate="firing", severity="critical"}[35m])', exp_samples: []}
      - eval_time: 38m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="EtcdMemberMissing"}', value: 1}
          - {labels: '{alertname="EtcdQuorumAtRisk"}', value: 1}
  - name: "EtcdQuorumAtRisk: does not fire with four of five members"
    interval: 1m
    input_series:
      - *watched
      - {series: 'controller_has_quorum{namespace="n"}', values: 1x40}
      - {series: 'controller_members_wanted{namespace="n"}', values: 5x40}
      - {series: 'controller_members_voting{namespace="n"}', values: 5x10 4x30}
    promql_expr_test:
      - eval_time: 25m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="EtcdMemberMissing"}', value: 1}
  - name: EtcdAlarmStands
    interval: 1m
    input_series:
      - *watched
      - {series: 'controller_etcd_alarms{namespace="n", alarm="NOSPACE"}', values: 0x10 1x10}
    promql_expr_test:
      - {eval_time: 10m, expr: *firing, exp_samples: []}
      - eval_time: 13m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="EtcdAlarmStands"}', value: 1}
  - name: "EtcdDataDamaged: fires for a day"
    interval: 1m
    input_series:
      - &watched_for_a_day
        series: up{namespace="n", pod="etcd-0", app_kubernetes_io_name="etcd", app_kubernetes_io_part_of="ha-counter"}
        values: 1x1500
      - {series: 'controller_damaged_members_total{namespace="n", pod="a"}', values: 0x30 1x1470}
      - series: process_start_time_seconds{namespace="n", pod="a", app_kubernetes_io_part_of="ha-counter"}
        values: 1x60  # with a whole day, scraped twice, the rule exceeds promtool's limit of samples
    promql_expr_test:
      - {eval_time: 30m, expr: *firing, exp_samples: []}
      - {eval_time: 31m, expr: *firing, exp_samples: &damaged [{labels: '{alertname="EtcdDataDamaged"}', value: 1}]}
      - {eval_time: 24h29m, expr: *firing, exp_samples: *damaged}
      - {eval_time: 24h32m, expr: *firing, exp_samples: []}
  - name: "EtcdDataDamaged: a controller finds the damage before its first scrape, and is soon replaced"
    interval: 1m
    input_series:
      - *watched_for_a_day
      - {series: 'controller_damaged_members_total{namespace="n", pod="a"}', values: _x30 1x2 stale}
      - series: process_start_time_seconds{namespace="n", pod="a", app_kubernetes_io_part_of="ha-counter"}
        values: _x30 1790x2 stale
      - {series: 'controller_damaged_members_total{namespace="n", pod="b"}', values: _x33 0x1470}
    promql_expr_test:
      - {eval_time: 30m, expr: *firing, exp_samples: *damaged}
      - {eval_time: 24h29m, expr: *firing, exp_samples: *damaged}
      - {eval_time: 24h34m, expr: *firing, exp_samples: []}
  - name: "EtcdDataDamaged: does not fire for old damage, when Prometheus begins to scrape the controller"
    interval: 1m
    input_series:
      - *watched
      - {series: 'controller_damaged_members_total{namespace="n", pod="a"}', values: _x30 1x30}
      - series: process_start_time_seconds{namespace="n", pod="a", app_kubernetes_io_part_of="ha-counter"}
        values: _x30 100x30
    promql_expr_test:
      - {eval_time: 40m, expr: *firing, exp_samples: []}
  - name: EtcdDatabaseNearlyFull
    interval: 1m
    input_series:
      - *watched
      - {series: 'controller_etcd_database_quota_bytes{namespace="n", member="etcd-0"}', values: 100x30}
      - {series: 'controller_etcd_database_in_use_bytes{namespace="n", member="etcd-0"}', values: 60x10 80x20}
    promql_expr_test:
      - {eval_time: 10m, expr: *firing, exp_samples: []}
      - eval_time: 20m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="EtcdDatabaseNearlyFull"}', value: 1}
  - name: ControllerWaits
    interval: 1m
    input_series:
      - *watched
      - {series: 'controller_all_well{namespace="n"}', values: 1x10 0x30}
    promql_expr_test:
      - {eval_time: 20m, expr: *firing, exp_samples: []}
      - eval_time: 30m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="ControllerWaits"}', value: 1}
  - name: "ControllerDecidesNothing: warns at first, and pages 15 minutes after the last decision"
    interval: 1m
    input_series:
      - *watched
      - {series: 'controller_decisions_total{namespace="n", row="all_well"}', values: 0+120x10 1200x19 1320+120x10}
    promql_expr_test:
      - {eval_time: 10m, expr: *firing, exp_samples: []}
      - eval_time: 20m
        expr: *firing
        exp_samples: &decides_nothing [{labels: '{alertname="ControllerDecidesNothing"}', value: 1}]
      - eval_time: 23m
        expr: &paged 'group by (alertname) (last_over_time(ALERTS{alertstate="firing", severity="critical"}[1d]))'
        exp_samples: []
      - {eval_time: 25m, expr: *paged, exp_samples: *decides_nothing}
      - {eval_time: 31m, expr: *firing, exp_samples: []}
  - name: an API outage of ten minutes pages nobody, even if a member was down when it began
    interval: 1m
    input_series:
      - *watched
      - {series: 'controller_decisions_total{namespace="n", row="all_well"}', values: 0+120x10 1200x10 1320+120x20}
      - {series: 'controller_has_quorum{namespace="n"}', values: 1x11 stale _x9 1x20}
      - {series: 'controller_members_wanted{namespace="n"}', values: 3x11 stale _x9 3x20}
      - {series: 'controller_members_voting{namespace="n"}', values: 3x10 2 stale _x9 3x20}
    promql_expr_test:
      - {eval_time: 21m, expr: *firing, exp_samples: *decides_nothing}
      - {eval_time: 40m, expr: *paged, exp_samples: []}
  - name: a lost member pages on time while the API comes and goes, and its alerts last until it is back
    interval: 1m
    input_series:
      - *watched
      - {series: 'controller_decisions_total{namespace="n", row="wait"}', values: 0+80x30}
      - series: controller_has_quorum{namespace="n"}
        values: 1x4 stale 1x4 stale 1x4 stale 1x4 stale 1x4 stale 1x2
      - series: controller_members_wanted{namespace="n"}
        values: 3x4 stale 3x4 stale 3x4 stale 3x4 stale 3x4 stale 3x2
      - series: controller_members_voting{namespace="n"}
        values: 2x4 stale 2x4 stale 2x4 stale 2x4 stale 2x4 stale 2 3x1
      - series: controller_all_well{namespace="n"}
        values: 0x4 stale 0x4 stale 0x4 stale 0x4 stale 0x4 stale 0 1x1
    promql_expr_test:
      - eval_time: 30m
        expr: &minutes_fired 'sum by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1d]))'
        exp_samples:
          - {labels: '{alertname="EtcdMemberMissing"}', value: 28}
          - {labels: '{alertname="EtcdQuorumAtRisk"}', value: 24}
          - {labels: '{alertname="ControllerWaits"}', value: 16}
      - {eval_time: 31m, expr: *firing, exp_samples: []}
  - name: a lost member pages after 11 minutes, although the controller is replaced meanwhile
    interval: 1m
    input_series:
      - *watched
      - {series: 'controller_decisions_total{namespace="n", pod="a", row="all_well"}', values: 0+20x10 200x6 stale}
      - {series: 'controller_decisions_total{namespace="n", pod="a", row="wait"}', values: 0x10 120+120x6 stale}
      - {series: 'controller_has_quorum{namespace="n", pod="a"}', values: 1x17 stale}
      - {series: 'controller_members_wanted{namespace="n", pod="a"}', values: 3x17 stale}
      - {series: 'controller_members_voting{namespace="n", pod="a"}', values: 3x10 2x6 stale}
      - &new_controller
        series: process_start_time_seconds{namespace="n", pod="b", app_kubernetes_io_part_of="ha-counter"}
        values: _x19 1110x30
      - {series: 'controller_decisions_total{namespace="n", pod="b", row="all_well"}', values: _x19 0x30}
      - &new_decisions {series: 'controller_decisions_total{namespace="n", pod="b", row="wait"}', values: _x19 9+120x30}
      - &new_quorum {series: 'controller_has_quorum{namespace="n", pod="b"}', values: _x19 1x30}
      - &new_wanted {series: 'controller_members_wanted{namespace="n", pod="b"}', values: _x19 3x30}
      - {series: 'controller_members_voting{namespace="n", pod="b"}', values: _x19 2x30}
    promql_expr_test:
      - {eval_time: 19m, expr: *paged, exp_samples: []}
      - {eval_time: 21m, expr: *paged, exp_samples: [{labels: '{alertname="EtcdQuorumAtRisk"}', value: 1}]}
  - name: an update pages nobody, although all members are healthy only before a new controller's first scrape
    interval: 1m
    input_series:
      - *watched
      - {series: 'controller_decisions_total{namespace="n", pod="a", row="all_well"}', values: 0+20x10 200x6 stale}
      - {series: 'controller_has_quorum{namespace="n", pod="a"}', values: 1x17 stale}
      - {series: 'controller_members_wanted{namespace="n", pod="a"}', values: 3x17 stale}
      - {series: 'controller_members_voting{namespace="n", pod="a"}', values: 3x10 2x6 stale}
      - *new_controller
      - {series: 'controller_decisions_total{namespace="n", pod="b", row="all_well"}', values: _x19 1x7 2+20x20}
      - *new_decisions
      - *new_quorum
      - *new_wanted
      - {series: 'controller_members_voting{namespace="n", pod="b"}', values: _x19 2x7 3x20}
    promql_expr_test:
      - {eval_time: 40m, expr: *paged, exp_samples: []}
  - name: an update that takes eight minutes for each member pages nobody while the API comes and goes
    interval: 1m
    input_series:
      - *watched
      - series: controller_decisions_total{namespace="n", row="all_well"}
        values: 0+20x10 200x7 201x7 202x7 203+20x9
      - {series: 'controller_has_quorum{namespace="n"}', values: 1x16 stale _ 1x5 stale _ 1x5 stale _ 1x9}
      - {series: 'controller_members_wanted{namespace="n"}', values: 3x16 stale _ 3x5 stale _ 3x5 stale _ 3x9}
      - {series: 'controller_members_voting{namespace="n"}', values: 3x10 2x5 stale _ 2x5 stale _ 2x5 stale _ 3x9}
    promql_expr_test:
      - {eval_time: 44m, expr: *paged, exp_samples: []}
  - name: a replaced controller's last values fire nothing, after its successor has replaced a member
    interval: 1m
    input_series:
      - *watched
      - {series: 'controller_has_quorum{namespace="n", pod="a"}', values: 1x17 stale}
      - {series: 'controller_members_wanted{namespace="n", pod="a"}', values: 3x17 stale}
      - {series: 'controller_members_voting{namespace="n", pod="a"}', values: 3x15 2x1 stale}
      - {series: 'controller_etcd_alarms{namespace="n", pod="a", alarm="NOSPACE"}', values: 0x16 1 stale}
      - {series: 'controller_etcd_database_quota_bytes{namespace="n", pod="a", member="etcd-0"}', values: 100x17 stale}
      - series: controller_etcd_database_in_use_bytes{namespace="n", pod="a", member="etcd-0"}
        values: 60x15 80x1 stale
      - *new_quorum
      - *new_wanted
      - {series: 'controller_members_voting{namespace="n", pod="b"}', values: _x19 3x30}
      - {series: 'controller_etcd_alarms{namespace="n", pod="b", alarm="NOSPACE"}', values: _x19 0x30}
      - {series: 'controller_etcd_database_quota_bytes{namespace="n", pod="b", member="etcd-0"}', values: _x19 100x30}
      - {series: 'controller_etcd_database_in_use_bytes{namespace="n", pod="b", member="etcd-0"}', values: _x19 60x30}
    promql_expr_test:
      - {eval_time: 30m, expr: *minutes_fired, exp_samples: []}
  - name: a short election and a short alarm page nobody, although a gap follows them
    interval: 1m
    input_series:
      - *watched
      - {series: 'controller_epoch{namespace="n"}', values: 1x30}
      - {series: 'controller_has_quorum{namespace="n"}', values: 1x10 0 stale _x3 1x10}
      - {series: 'controller_etcd_alarms{namespace="n", alarm="NOSPACE"}', values: 0x10 1 stale _x3 0x10}
    promql_expr_test:
      - {eval_time: 25m, expr: *minutes_fired, exp_samples: []}
  - name: "EtcdWithoutLeader: follows the members during a gap"
    interval: 1m
    input_series:
      - *watched
      - {series: 'controller_has_quorum{namespace="n"}', values: 0x4 stale 0x4 stale}
      - series: etcd_server_has_leader{namespace="n", pod="etcd-0", app_kubernetes_io_part_of="ha-counter"}
        values: 0x12 1x10
    promql_expr_test:
      - {eval_time: 20m, expr: *minutes_fired, exp_samples: [{labels: '{alertname="EtcdWithoutLeader"}', value: 12}]}
  - name: an alarm and a full database keep firing while the API comes and goes, and resolve at once
    interval: 1m
    input_series:
      - *watched
      - {series: 'controller_etcd_alarms{namespace="n", alarm="NOSPACE"}', values: 1x3 stale _ 1x3 stale _ 1 0x9}
      - series: controller_etcd_database_quota_bytes{namespace="n", member="etcd-0"}
        values: 100x3 stale _ 100x3 stale _ 100x10
      - series: controller_etcd_database_in_use_bytes{namespace="n", member="etcd-0"}
        values: 99x3 stale _ 99x3 stale _ 99 50x9
    promql_expr_test:
      - eval_time: 20m
        expr: *minutes_fired
        exp_samples:
          - {labels: '{alertname="EtcdAlarmStands"}', value: 12}
          - {labels: '{alertname="EtcdDatabaseNearlyFull"}', value: 8}
  - name: the controller's alerts resolve five minutes after its last values
    interval: 1m
    input_series:
      - *watched
      - {series: 'controller_has_quorum{namespace="n"}', values: 1x20 stale}
      - {series: 'controller_members_wanted{namespace="n"}', values: 3x20 stale}
      - {series: 'controller_members_voting{namespace="n"}', values: 2x20 stale}
      - {series: 'controller_all_well{namespace="n"}', values: 0x20 stale}
      - {series: 'controller_etcd_alarms{namespace="n", alarm="NOSPACE"}', values: 1x20 stale}
      - {series: 'controller_etcd_database_quota_bytes{namespace="n", member="etcd-0"}', values: 100x20 stale}
      - {series: 'controller_etcd_database_in_use_bytes{namespace="n", member="etcd-0"}', values: 99x20 stale}
    promql_expr_test:
      - eval_time: 24m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="EtcdMemberMissing"}', value: 1}
          - {labels: '{alertname="EtcdQuorumAtRisk"}', value: 1}
          - {labels: '{alertname="ControllerWaits"}', value: 1}
          - {labels: '{alertname="EtcdAlarmStands"}', value: 1}
          - {labels: '{alertname="EtcdDatabaseNearlyFull"}', value: 1}
      - {eval_time: 26m, expr: *firing, exp_samples: []}
  - name: a first deployment pages nobody, even if the API is away before and after its first decisions
    interval: 1m
    input_series:
      - *watched
      - {<<: *waiting_members, values: _x10 0x26 1x10}
      - {<<: *no_epoch, values: _x10 0x26 1x10}
      - {<<: *no_quorum, values: _x22 0x2 stale _x9 0x1 1x10}
      - {series: 'controller_decisions_total{namespace="new", pod="b", row="all_well"}', values: _x10 0x26 20+20x10}
      - series: controller_decisions_total{namespace="new", pod="b", row="restore"}
        values: _x22 100+100x2 300x9 400+100x1 500x10
    promql_expr_test:
      - {eval_time: 47m, expr: *paged, exp_samples: []}
  - name: "ControllerDecidesNothing: pages for a controller that has never decided"
    interval: 1m
    input_series:
      - *watched
      - {series: 'controller_decisions_total{namespace="n", row="all_well"}', values: _x10 0x20}
    promql_expr_test:
      - {eval_time: 24m, expr: *paged, exp_samples: []}
      - {eval_time: 25m, expr: *paged, exp_samples: *decides_nothing}
  - name: "ControllerDecidesNothing: a restart of the controller does not delay the page"
    interval: 1m
    input_series:
      - *watched
      - {series: 'controller_decisions_total{namespace="n", pod="a", row="all_well"}', values: 0+120x10 1200x6 stale}
      - {series: 'controller_decisions_total{namespace="n", pod="b", row="all_well"}', values: _x19 0x20}
    promql_expr_test:
      - {eval_time: 25m, expr: *paged, exp_samples: *decides_nothing}
  - name: "CountRestored: fires for an hour, after a new controller could not decide for three hours"
    interval: 1m
    input_series:
      - *watched
      - {series: 'controller_epoch{namespace="n", pod="a"}', values: 3x30 stale}
      - {series: 'controller_epoch{namespace="n", pod="b"}', values: _x31 0x179 4x90}
    promql_expr_test:
      - {eval_time: 210m, expr: *firing, exp_samples: []}
      - {eval_time: 211m, expr: *firing, exp_samples: &restored [{labels: '{alertname="CountRestored"}', value: 1}]}
      - {eval_time: 270m, expr: *firing, exp_samples: *restored}
      - {eval_time: 272m, expr: *firing, exp_samples: []}
  - name: "CountRestored: does not fire for a new controller, which does not know the epoch at first"
    interval: 1m
    input_series:
      - *watched
      - {series: 'controller_epoch{namespace="n", pod="etcd-controller-1"}', values: 3x30 _x90}
      - {series: 'controller_epoch{namespace="n", pod="etcd-controller-2"}', values: _x30 0x3 3x40 4x90}
    promql_expr_test:
      - {eval_time: 60m, expr: *firing, exp_samples: []}
      - eval_time: 80m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="CountRestored"}', value: 1}
      - {eval_time: 150m, expr: *firing, exp_samples: []}
  - name: "ValuesMayRepeat: does not fire for a new replica, which does not know the count epoch at first"
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_epoch{namespace="n", pod="counter-1"}', values: 1x60 3x60}
      - {series: 'counter_epoch{namespace="n", pod="counter-2"}', values: _x30 0x3 1x27 3x60}
    promql_expr_test:
      - {eval_time: 60m, expr: *firing, exp_samples: []}
      - eval_time: 65m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="ValuesMayRepeat"}', value: 1}
  - name: "ValuesMayRepeat: all replicas were gone for three hours"
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_epoch{namespace="n", pod="counter-1"}', values: 1x30}
      - {series: 'counter_epoch{namespace="n", pod="counter-2"}', values: _x210 3x30}
    promql_expr_test:
      - {eval_time: 3h, expr: 'count_over_time(ALERTS{alertstate="firing"}[3h])', exp_samples: []}
      - eval_time: 215m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="ValuesMayRepeat"}', value: 1}
  - name: "ValuesMayRepeat: fires with `hold: never`"
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_epoch{namespace="n", pod="a"}', values: 1x9 3x10}
      - {series: 'counter_holds_after_loss{namespace="n", pod="a"}', values: '0x20'}
      - {series: 'counter_on_hold{namespace="n", pod="a"}', values: '0x20'}
      - {series: 'counter_shard_owned{namespace="n", pod="a"}', values: 1x20}
    promql_expr_test:
      - {eval_time: 20m, expr: *minutes_fired, exp_samples: [{labels: '{alertname="ValuesMayRepeat"}', value: 11}]}
  - name: a loss during an upgrade fires both alerts, because a replica of 2.0.0 keeps counting
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_epoch{namespace="n", pod="old"}', values: 1x9 3x10}
      - {series: 'counter_shard_owned{namespace="n", pod="old"}', values: 1x20}
      - {series: 'counter_epoch{namespace="n", pod="a"}', values: 1x9 3x10}
      - {series: 'counter_holds_after_loss{namespace="n", pod="a"}', values: 1x20}
      - {series: 'counter_on_hold{namespace="n", pod="a"}', values: 0x9 1x10}
      - {series: 'counter_shard_owned{namespace="n", pod="a"}', values: 1x20}
    promql_expr_test:
      - eval_time: 20m
        expr: *minutes_fired
        exp_samples:
          - {labels: '{alertname="CountingOnHold"}', value: 11}
          - {labels: '{alertname="ValuesMayRepeat"}', value: 11}
  - name: "CountingOnHold: is the only alert during a hold with a few timeouts, after the resume, and after a rollback"
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_epoch{namespace="n", pod="a"}', values: 1x9 3x130 stale}
      - {series: 'counter_holds_after_loss{namespace="n", pod="a"}', values: 1x140 stale}
      - {series: 'counter_on_hold{namespace="n", pod="a"}', values: 0x9 1x119 0x10 stale}
      - {series: 'counter_shard_owned{namespace="n", pod="a"}', values: 1x140 stale}
      - {series: 'counter_epoch{namespace="n", pod="old"}', values: _x141 3x20}
      - {series: 'counter_shard_owned{namespace="n", pod="old"}', values: _x141 1x20}
      - {series: 'counter_increments_total{namespace="n", outcome="counted"}', values: 0+1000x9 9000x119 10000+1000x30}
      - {series: 'counter_increments_total{namespace="n", outcome="on_hold"}', values: 0x9 1000+1000x119 120000x30}
      - {series: 'counter_increments_total{namespace="n", outcome="not_counted"}', values: 0x99 30x60}
      - series: counter_http_requests_total{namespace="n", route="/increment", code="503"}
        values: 0x9 1000+1000x119 120000x30
      - series: counter_http_request_duration_seconds_bucket{namespace="n", route="/increment", le="0.25"}
        values: 0+1000x160
      - series: counter_http_request_duration_seconds_count{namespace="n", route="/increment"}
        values: 0+1000x99 100030+1000x60
    promql_expr_test:
      - {eval_time: 10m, expr: *firing, exp_samples: &on_hold [{labels: '{alertname="CountingOnHold"}', value: 1}]}
      - {eval_time: 130m, expr: *firing, exp_samples: []}
      - {eval_time: 160m, expr: *minutes_fired, exp_samples: [{labels: '{alertname="CountingOnHold"}', value: 120}]}
  - name: "CountingOnHold: fires in a new cluster, and without a gap while the replicas are gone or start"
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_on_hold{namespace="n", pod="a"}', values: NaN 1x8 stale}
      - {series: 'counter_shard_owned{namespace="n", pod="a"}', values: 0 1x8 stale}
      - {series: 'counter_on_hold{namespace="n", pod="b"}', values: _x40 NaN 0 1x18}
      - {series: 'counter_shard_owned{namespace="n", pod="b"}', values: _x40 0 0 1x18}
    promql_expr_test:
      - {eval_time: 60m, expr: *minutes_fired, exp_samples: [{labels: '{alertname="CountingOnHold"}', value: 60}]}
  - name: "CountingOnHold: resolves although a replica that is cut off from etcd has missed the resume"
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_on_hold{namespace="n", pod="a"}', values: 1x9 0x10}
      - {series: 'counter_shard_owned{namespace="n", pod="a"}', values: 1x20}
      - {series: 'counter_on_hold{namespace="n", pod="b"}', values: 1x20}
      - {series: 'counter_shard_owned{namespace="n", pod="b"}', values: 1x4 0x15}
    promql_expr_test:
      - {eval_time: 9m, expr: *firing, exp_samples: *on_hold}
      - {eval_time: 10m, expr: *firing, exp_samples: []}
  - name: "CountingOnHold: resolves after a rollback, because 2.0.0 ignores the hold"
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_on_hold{namespace="n", pod="a"}', values: 1x9 stale}
      - {series: 'counter_shard_owned{namespace="n", pod="a"}', values: 1x9 stale}
      - {series: 'counter_shard_owned{namespace="n", pod="old"}', values: _x8 1x10}
    promql_expr_test:
      - {eval_time: 9m, expr: *firing, exp_samples: *on_hold}
      - {eval_time: 10m, expr: *firing, exp_samples: []}
  - name: "IncrementsFail: fires during a hold, if a tenth of the increments time out"
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_increments_total{namespace="n", outcome="on_hold"}', values: 0+900x70}
      - {series: 'counter_increments_total{namespace="n", outcome="not_counted"}', values: 0x60 100+100x9}
    promql_expr_test:
      - {eval_time: 63m, expr: *firing, exp_samples: &failing [{labels: '{alertname="IncrementsFail"}', value: 1}]}
  - name: "IncrementsFail, IncrementsFailNowAndThen: the retries of an earlier hold hide no failures"
    interval: 1m
    input_series:
      - *watched
      - {series: 'counter_increments_total{namespace="n", outcome="on_hold"}', values: 0+100000x30 3000000x40}
      - {series: 'counter_increments_total{namespace="n", outcome="counted"}', values: 0x30 900+900x40}
      - {series: 'counter_increments_total{namespace="n", outcome="unknown"}', values: 0x30 100+100x40}
    promql_expr_test:
      - {eval_time: 37m, expr: *firing, exp_samples: *failing}
      - eval_time: 70m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="IncrementsFail"}', value: 1}
          - {labels: '{alertname="IncrementsFailNowAndThen"}', value: 1}
  - name: AnotherDeploymentCounts
    interval: 1m
    input_series:
      - *watched
      - series: backup_offsite_problem{namespace="n", pod="b", reason="another deployment is counting"}
        values: _x10 1x10
    promql_expr_test:
      - {eval_time: 9m, expr: 'count_over_time(ALERTS{alertstate="firing"}[9m])', exp_samples: []}
      - eval_time: 12m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="AnotherDeploymentCounts"}', value: 1}
  - name: SnapshotTooOld
    interval: 1m
    input_series:
      - *watched
      - {series: 'backup_snapshot_interval_seconds{namespace="n"}', values: 300x60}
      - {series: 'backup_snapshot_age_seconds{namespace="n"}', values: 400x10 400+60x50}
    promql_expr_test:
      - {eval_time: 15m, expr: *firing, exp_samples: []}
      - eval_time: 40m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="SnapshotTooOld"}', value: 1}
  - name: "SnapshotTooOld: fires without any snapshot"
    interval: 1m
    input_series:
      - *watched
      - {series: 'backup_snapshot_interval_seconds{namespace="n"}', values: 300x60}
      - {series: 'backup_snapshot_age_seconds{namespace="n"}', values: NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN}
    promql_expr_test:
      - {eval_time: 2m, expr: *firing, exp_samples: []}
      - eval_time: 10m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="SnapshotTooOld"}', value: 1}
  - name: BackupLogLags
    interval: 1m
    input_series:
      - *watched
      - {series: 'backup_log_lag_seconds{namespace="n"}', values: 0.5x10 30+60x20}
    promql_expr_test:
      - {eval_time: 10m, expr: *firing, exp_samples: []}
      - eval_time: 15m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="BackupLogLags"}', value: 1}
  - name: OffsiteCopyTooOld
    interval: 1m
    input_series:
      - *watched
      - {series: 'backup_offsite_age_seconds{namespace="n", pod="b"}', values: 3x9 30+60x9 3x10}
      - {series: 'backup_offsite_problem{namespace="n", pod="b", reason="none"}', values: 1x9 stale _x9 1x10}
      - series: backup_offsite_problem{namespace="n", pod="b", reason="the keys are refused"}
        values: _x10 1x9 stale
    promql_expr_test:
      - {eval_time: 10m, expr: *firing, exp_samples: []}
      - eval_time: 11m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="OffsiteCopyTooOld"}', value: 1}
      - {eval_time: 20m, expr: *firing, exp_samples: []}
    alert_rule_test:
      - eval_time: 15m
        alertname: OffsiteCopyTooOld
        exp_alerts:
          - exp_labels: {namespace: n, reason: the keys are refused, severity: warning}
            exp_annotations:
              summary: "The copy of n in the bucket is 5m 30s old or more. Known problem: the keys are refused."
              description: "The copy of n in the bucket is 5m 30s old or more. Known problem: the keys are refused."
              runbook: docs/alerts.md#offsitecopytooold
  - name: "OffsiteCopyTooOld: one of two scrape jobs has already seen the reason"
    interval: 1m
    input_series:
      - *watched
      - {series: 'backup_offsite_age_seconds{namespace="n", pod="b", endpoint="early"}', values: 90x1}
      - {series: 'backup_offsite_age_seconds{namespace="n", pod="b", endpoint="late"}', values: 95x1}
      - {series: 'backup_offsite_problem{namespace="n", pod="b", endpoint="early", reason="none"}', values: 1x1}
      - {series: 'backup_offsite_problem{namespace="n", pod="b", endpoint="late", reason="no answer"}', values: 1x1}
    promql_expr_test:
      - {eval_time: 1m, expr: *firing, exp_samples: [{labels: '{alertname="OffsiteCopyTooOld"}', value: 1}]}
  - name: OffsiteProblemLasts
    interval: 1m
    input_series:
      - *watched
      - {series: 'backup_offsite_age_seconds{namespace="n", pod="b"}', values: 1x30}
      - {series: 'backup_offsite_problem{namespace="n", pod="b", reason="none"}', values: 1x9 stale _x9 1x10}
      - series: backup_offsite_problem{namespace="n", pod="b", reason="the bucket refuses a request"}
        values: _x10 1x9 stale
    promql_expr_test:
      - {eval_time: 14m, expr: *firing, exp_samples: []}
      - eval_time: 15m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="OffsiteProblemLasts"}', value: 1}
      - {eval_time: 20m, expr: *firing, exp_samples: []}
  - name: OffsiteProblemLasts, with offsiteReadOnly in a rehearsal and in production
    interval: 1m
    input_series:
      - *watched
      - {series: 'backup_offsite_age_seconds{namespace="rehearsal", pod="b"}', values: NaN NaN NaN NaN NaN NaN NaN}
      - {series: 'backup_offsite_problem{namespace="rehearsal", pod="b", reason="none"}', values: 1x6}
      - {series: 'backup_offsite_age_seconds{namespace="n", pod="b"}', values: NaN NaN NaN NaN NaN NaN NaN}
      - {series: 'backup_offsite_problem{namespace="n", pod="b", reason="offsiteReadOnly is set"}', values: 1x6}
    promql_expr_test:
      - eval_time: 6m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="OffsiteProblemLasts"}', value: 1}
  - name: BackupChainBroken
    interval: 1m
    input_series:
      - *watched
      - {series: 'backup_proofs_total{namespace="n", outcome="failed"}', values: 0x10 1x30}
    promql_expr_test:
      - {eval_time: 10m, expr: *firing, exp_samples: []}
      - eval_time: 15m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="BackupChainBroken"}', value: 1}
      - {eval_time: 30m, expr: *firing, exp_samples: []}
  - name: BackupVolumeNearlyFull
    interval: 1m
    input_series:
      - *watched
      - {series: 'backup_volume_size_bytes{namespace="n"}', values: 100x30}
      - {series: 'backup_volume_free_bytes{namespace="n"}', values: 26x10 24x20}
    promql_expr_test:
      - {eval_time: 10m, expr: *firing, exp_samples: []}
      - eval_time: 20m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="BackupVolumeNearlyFull"}', value: 1}
  - name: BackupVolumeNearlyFull, although deletions keep enough space free
    interval: 1m
    input_series:
      - *watched
      - {series: 'backup_volume_size_bytes{namespace="n"}', values: 100x30}
      - {series: 'backup_volume_free_bytes{namespace="n"}', values: 30x30}
      - {series: 'backup_early_deletions_total{namespace="n"}', values: 0x10 1x20}
    promql_expr_test:
      - {eval_time: 10m, expr: *firing, exp_samples: []}
      - eval_time: 20m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="BackupVolumeNearlyFull"}', value: 1}

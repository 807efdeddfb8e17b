# The series of a healthy, busy deployment, in the notation of alerts.yaml. test_rules.py runs each test of that file
# beside them, as a second cluster. The namespace and the pods have the same names there, so that the series collide.
# Without quotes, YAML would read `0x400` as a hexadecimal number.
- series: up{namespace="n", pod="etcd-0", app_kubernetes_io_name="etcd", app_kubernetes_io_part_of="ha-counter"}
  values: 1x1500
- series: up{namespace="n", pod="etcd-1", app_kubernetes_io_name="etcd", app_kubernetes_io_part_of="ha-counter"}
  values: 1x1500
- {series: 'up{namespace="n", app_kubernetes_io_name="counter", app_kubernetes_io_part_of="ha-counter"}', values: 1x1500}
- series: up{namespace="other", app_kubernetes_io_name="etcd", app_kubernetes_io_part_of="ha-counter"}
  values: 1x1500
- series: process_start_time_seconds{namespace="n", pod="counter-1", app_kubernetes_io_part_of="ha-counter"}
  values: 100x400
- {series: 'ha_counter_certificate_expiry_timestamp_seconds{namespace="n", pod="a"}', values: 31536000x400}
- {series: 'ha_counter_certificate_due_timestamp_seconds{namespace="n", pod="a"}', values: 23760000x400}

- {series: 'counter_increments_total{namespace="n", outcome="counted"}', values: 0+1000000x400}
- {series: 'counter_increments_total{namespace="n", outcome="unknown"}', values: 0+10x400}
- series: counter_http_request_duration_seconds_bucket{namespace="n", route="/increment", le="0.25"}
  values: 0+999990x400
- {series: 'counter_http_request_duration_seconds_count{namespace="n", route="/increment"}', values: 0+1000000x400}
- {series: 'counter_http_requests_total{namespace="n", route="/increment", code="200"}', values: 0+1000000x400}
- {series: 'counter_refusals_total{namespace="n", reason="no_token"}', values: 0+10x400}
- {series: 'counter_shard_owned{namespace="n", pod="a"}', values: 1x400}
- {series: 'counter_on_hold{namespace="n", pod="a"}', values: '0x400'}
- {series: 'counter_holds_after_loss{namespace="n", pod="a"}', values: 1x400}
- {series: 'counter_room_used_ratio{namespace="n", pod="a"}', values: 0.1x400}
- {series: 'counter_etcd_failures_total{namespace="n", reason="certificate"}', values: '0x400'}
- {series: 'counter_epoch{namespace="n", pod="counter-1"}', values: 9x400}

- {series: 'etcd_server_has_leader{namespace="n", pod="etcd-0", app_kubernetes_io_part_of="ha-counter"}', values: 1x400}
- {series: 'controller_has_quorum{namespace="n"}', values: 1x400}
- {series: 'controller_members_wanted{namespace="n"}', values: 3x400}
- {series: 'controller_members_voting{namespace="n"}', values: 3x400}
- {series: 'controller_etcd_alarms{namespace="n", alarm="NOSPACE"}', values: '0x400'}
- {series: 'controller_etcd_database_quota_bytes{namespace="n", member="etcd-0"}', values: 100x400}
- {series: 'controller_etcd_database_in_use_bytes{namespace="n", member="etcd-0"}', values: 10x400}
- {series: 'controller_damaged_members_total{namespace="n", pod="a"}', values: '0x400'}
- {series: 'controller_all_well{namespace="n"}', values: 1x400}
- {series: 'controller_decisions_total{namespace="n", row="all_well"}', values: 0+120x400}
- {series: 'controller_epoch{namespace="n", pod="etcd-controller-1"}', values: 9x400}

- {series: 'backup_snapshot_interval_seconds{namespace="n"}', values: 300x400}
- {series: 'backup_snapshot_age_seconds{namespace="n"}', values: 100x400}
- {series: 'backup_log_lag_seconds{namespace="n"}', values: 0.5x400}
- {series: 'backup_proofs_total{namespace="n", outcome="failed"}', values: '0x400'}
- {series: 'backup_volume_size_bytes{namespace="n"}', values: 100x400}
- {series: 'backup_volume_free_bytes{namespace="n"}', values: 90x400}
- {series: 'backup_early_deletions_total{namespace="n"}', values: '0x400'}
- {series: 'backup_offsite_age_seconds{namespace="n", pod="b"}', values: 3x400}
- {series: 'backup_offsite_problem{namespace="n", pod="b", reason="none"}', values: 1x400}

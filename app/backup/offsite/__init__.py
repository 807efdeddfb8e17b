"""The copy of snapshots and journal in an S3-compatible bucket, which outlives the cluster."""

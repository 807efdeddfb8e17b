"""Access to the parts of a deployment: its replicas, its rollouts, the backup service and the controller's record."""

"""The components of the local Kubernetes cluster. Code for the workloads deployed to it does not belong here."""

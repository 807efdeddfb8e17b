"""The Kubernetes client that the program and all commands share. It reads a kubeconfig as kubectl does."""

# The cluster that `make up STACK=kind` creates.
# It has three workers, because kind schedules no workloads on the control plane node. The counter's node port is
# published on this machine's 127.0.0.1.
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
name: ha-counter
nodes:
  - role: control-plane
    extraPortMappings:
      - containerPort: 30180
        hostPort: 30180
        listenAddress: 127.0.0.1
  - role: worker
  - role: worker
  - role: worker

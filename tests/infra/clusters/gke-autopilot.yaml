name: GKE Autopilot
sources:
  - https://cloud.google.com/kubernetes-engine/docs/concepts/autopilot-security # the capabilities
  - https://cloud.google.com/kubernetes-engine/docs/concepts/persistent-volumes
  - https://github.com/replicatedhq/kots/pull/3434 # the CPU request of pods with an anti-affinity
nodes: [] # nodes are created when the first pods need them
mountsNfs: true
drivers: [pd.csi.storage.gke.io]
classes: {standard: kubernetes.io/gce-pd, standard-rwo: pd.csi.storage.gke.io}
default: standard-rwo
admits:
  capabilities:
    [AUDIT_WRITE, CHOWN, DAC_OVERRIDE, FOWNER, FSETID, KILL, MKNOD, NET_BIND_SERVICE, NET_RAW, SETFCAP, SETGID, SETPCAP, SETUID, SYS_CHROOT, SYS_PTRACE]
  cpuWithAntiAffinity: 500m
set: {snapshotVolume: claim, etcdCpuRequest: 500m, counterCpuRequest: 500m}

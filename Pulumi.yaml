name: ha-counter
description: A highly available counter on Kubernetes, kept in an etcd cluster
runtime:
  name: python
  options:
    toolchain: pip
    virtualenv: .venv # relative to this file, and not to `main`
main: infra/

# All config keys. docs/configuration.md explains them, and infra/ha_counter/config/keys.py defines their valid values.
# All but two are declared as strings, with "" for "not set". That way Pulumi leaves the validation to the program,
# which reports all problems at once.
config:
  context: {type: string, default: ""}
  kubeconfig: {type: string, default: ""}
  namespace: {type: string, default: ha-counter}
  createNamespace: {type: string, default: "true"}
  spread: {type: string, default: preferred}
  nodeSelector: {type: string, default: ""}
  tolerations: {type: string, default: ""}
  priorityClassName: {type: string, default: ""}
  nodeNetworks: {type: string, default: ""}
  monitoring: {type: string, default: none}
  imageDelivery: {type: string, default: push}
  registry: {type: string, default: ""}
  registryUser: {type: string, default: ""}
  registryPassword: {type: string, default: ""}
  platform: {type: string, default: ""}
  counterImage: {type: string, default: ""}
  etcdImage: {type: string, default: ""}
  controllerImage: {type: string, default: ""}
  backupImage: {type: string, default: ""}
  nfsImage: {type: string, default: ""}
  clients: {default: everybody} # a map, for which older CLIs have no type
  serviceType: {type: string, default: NodePort}
  serviceAnnotations: {default: ""} # a map
  nodePort: {type: string, default: "30180"}
  counterReplicas: {type: string, default: "3"}
  counterCpuRequest: {type: string, default: 150m}
  counterCpuLimit: {type: string, default: "1"}
  counterMemoryRequest: {type: string, default: 128Mi}
  counterMemoryLimit: {type: string, default: 1Gi}
  counterLogLevel: {type: string, default: info}
  keyRetention: {type: string, default: "86400"}
  requireIdempotencyKey: {type: string, default: "false"}
  hold: {type: string, default: auto}
  etcdMembers: {type: string, default: "3"}
  etcdTls: {type: string, default: "true"}
  etcdAuthorities: {type: string, default: "1"}
  etcdStorage: {type: string, default: 1Gi}
  etcdStorageClass: {type: string, default: ""}
  etcdCpuRequest: {type: string, default: 100m}
  etcdCpuLimit: {type: string, default: "1"}
  etcdMemoryRequest: {type: string, default: 128Mi}
  etcdMemoryLimit: {type: string, default: 1Gi}
  controllerCpuRequest: {type: string, default: 20m}
  controllerCpuLimit: {type: string, default: "1"}
  controllerMemoryRequest: {type: string, default: 128Mi}
  controllerMemoryLimit: {type: string, default: 256Mi}
  controllerLogLevel: {type: string, default: info}
  snapshotVolume: {type: string, default: server}
  snapshotStorage: {type: string, default: 5Gi}
  snapshotStorageClass: {type: string, default: ""}
  snapshotExport: {type: string, default: ""}
  snapshotClaim: {type: string, default: ""}
  snapshotInterval: {type: string, default: "300"}
  offsiteUrl: {type: string, default: ""}
  offsiteEndpoint: {type: string, default: ""}
  offsiteRegion: {type: string, default: ""}
  offsiteAuthority: {type: string, default: ""}
  offsiteEncryption: {type: string, default: ""}
  offsiteAccessKeyId: {type: string, default: ""}
  offsiteSecretAccessKey: {type: string, default: ""}
  offsiteServiceAccount: {type: string, default: ""}
  offsiteFormerOwner: {type: string, default: ""}
  offsiteReadOnly: {type: string, default: "false"}
  backupCpuRequest: {type: string, default: 40m}
  backupCpuLimit: {type: string, default: "1"}
  backupMemoryRequest: {type: string, default: 128Mi}
  backupMemoryLimit: {type: string, default: 2Gi}
  backupLogLevel: {type: string, default: info}
  nfsCpuRequest: {type: string, default: 40m}
  nfsCpuLimit: {type: string, default: "1"}
  nfsMemoryRequest: {type: string, default: 64Mi}
  nfsMemoryLimit: {type: string, default: 256Mi}

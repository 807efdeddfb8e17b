name: k3d
sources:
  - https://github.com/k3s-io/k3s/blob/main/package/Dockerfile # the complete node image
  - https://github.com/k3d-io/k3d/issues/1383
  - https://github.com/k3s-io/k3s/blob/main/manifests/local-storage.yaml
nodes: [{osImage: K3s v1.34.1+k3s1, kubeletVersion: v1.34.1+k3s1, architecture: amd64}]
mountsNfs: false
classes: {local-path: rancher.io/local-path}
default: local-path
set: {snapshotVolume: claim}

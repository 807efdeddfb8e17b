name: EKS Auto Mode
sources:
  - https://docs.aws.amazon.com/eks/latest/userguide/create-storage-class.html
  - https://github.com/bottlerocket-os/bottlerocket/issues/4022 # kubelets can't mount NFS
nodes: [] # nodes are created when the first pods need them
mountsNfs: false
drivers: [ebs.csi.eks.amazonaws.com]
classes: {gp2: kubernetes.io/aws-ebs}
advice: [create-storage-class.html]
set: {snapshotVolume: claim}
then:
  nodes: [{osImage: "Bottlerocket (EKS Auto, Standard) 2025.7.18 (aws-k8s-1.32-standard)", kubeletVersion: v1.32.5-eks-98436be, architecture: amd64}]
  classes: {gp2: kubernetes.io/aws-ebs, auto-ebs-sc: ebs.csi.eks.amazonaws.com}
  default: auto-ebs-sc

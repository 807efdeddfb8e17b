name: EKS
sources:
  - https://github.com/awslabs/amazon-eks-ami/blob/main/templates/al2023/provisioners/install-worker.sh # has nfs-utils
  - https://github.com/aws/containers-roadmap/issues/81 # no default class, but the add-on can create one
  - https://github.com/kubernetes-sigs/aws-ebs-csi-driver/blob/master/charts/aws-ebs-csi-driver/templates/ebs-csi-default-sc.yaml
nodes: [{osImage: Amazon Linux 2023.9.20251110, kubeletVersion: v1.34.1-eks-113cf36, architecture: amd64}]
mountsNfs: true
classes: {gp2: kubernetes.io/aws-ebs}
advice: [aws-ebs-csi-driver, defaultStorageClass.enabled]
then:
  drivers: [ebs.csi.aws.com]
  classes: {gp2: kubernetes.io/aws-ebs, ebs-csi-default-sc: ebs.csi.aws.com}
  default: ebs-csi-default-sc

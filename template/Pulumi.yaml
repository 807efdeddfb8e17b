name: ${PROJECT}
description: ${DESCRIPTION}
runtime:
  name: python
  options:
    toolchain: pip
    virtualenv: .venv
template:
  description: A highly available counter on your Kubernetes cluster
  quickstart: |
    But first install ha-counter. Replace URL with the URL of its repository:
      .venv/bin/pip install git+URL
  config:
    context:
      description: The kubeconfig context to deploy to
    registry:
      description: The registry that images are pushed to and pulled from, like docker.io/NAME

name: Set up kubun
description: Installs kubun, starts a Kubernetes cluster, and deletes it at the end of the job
inputs:
  args:
    description: Flags for `kubun up`, separated by whitespace, such as `--nodes 3` or `--control-plane-only`
    default: ""
  start:
    description: Set to `false` to put kubun on PATH without starting a cluster
    default: "true"
  check:
    description: Arguments for `kubun check`, separated by whitespace, such as `. --base main`. The step then runs the check instead of starting a cluster
    default: ""
  url:
    description: URL or directory of a release to install. By default, that of the action's own tag or commit; without one, kubun is compiled
    default: ""
  # The inputs of helm/kind-action. With any of them, the cluster is created by `kind create cluster`.
  cluster_name:
    description: "Name of the kind cluster (default: chart-testing)"
  config:
    description: Path of kind's configuration file
  node_image:
    description: Node image, whose tag selects the Kubernetes version
  kubeconfig:
    description: "Kubeconfig to add the cluster to (default: $KUBECONFIG or ~/.kube/config)"
  wait:
    description: Not needed, because the action always waits until the cluster is ready
  verbosity:
    description: Log verbosity of kind and of the cluster's components
  version:
    description: The version that `kind version` prints
  kubectl_version:
    description: "Version of kubectl to download, such as v1.36.2 (default: the runner's kubectl)"
  install_only:
    description: Set to `true` to put kind on PATH without creating a cluster
  ignore_failed_clean:
    description: Set to `true` to let the job succeed if the cluster cannot be deleted
  registry:
    description: Set to `true` to run a registry in Docker, from which the nodes can pull
  registry_image:
    description: "Image of that registry (default: registry:2)"
  registry_name:
    description: "Name of its container (default: kind-registry). If given, also its host name on the runner and the nodes"
  registry_port:
    description: "Its port on localhost (default: 5000)"
  registry_enable_delete:
    description: Set to `true` to let clients delete its images
  cloud_provider:
    description: Not needed for LoadBalancer Services to get IPs. Only pods and nodes can reach them
outputs:
  kubeconfig:
    description: Path of the administrator's kubeconfig, which is also exported as KUBECONFIG except for a kind cluster
  data-dir:
    description: The cluster's data directory, which is also exported as KUBUN_CLUSTER
  LOCAL_REGISTRY:
    description: The address of the registry, as NAME:PORT with registry_name, and otherwise as localhost:PORT
runs:
  using: node24
  main: release/action/main.mjs
  post: release/action/post.mjs

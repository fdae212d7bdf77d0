# The action of ../action.yml with helm/kind-action's defaults, so that it creates a kind cluster even without inputs.
name: Set up kubun as kind
description: Replaces helm/kind-action, with the same inputs
inputs:
  url:
    description: URL or directory of a release to install. By default, that of the action's own tag or commit; without one, kubun is compiled
    default: ""
  cluster_name:
    description: Name of the kind cluster
    default: chart-testing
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
    description: Name of its container, and its host name on the runner and the nodes
    default: kind-registry
  registry_port:
    description: "Its port on localhost (default: 5000)"
  registry_enable_delete:
    description: Set to `true` to let clients delete its images
  cloud_provider:
    description: Not needed for LoadBalancer Services to get IPs. Only pods and nodes can reach them
outputs:
  kubeconfig:
    description: Path of the administrator's kubeconfig
  data-dir:
    description: The cluster's data directory, which is also exported as KUBUN_CLUSTER
  LOCAL_REGISTRY:
    description: The address of the registry, as NAME:PORT
runs:
  using: node24
  main: ../release/action/main.mjs
  post: ../release/action/post.mjs

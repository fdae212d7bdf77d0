name: Set up kubun
description: Installs kubun, starts a Kubernetes cluster, and deletes it at the end of the job
inputs:
  args:
    description: Flags for `kubun up`, separated by whitespace, such as `--nodes 3` or `--control-plane-only`
    default: ""
  start:
    description: Set to `false` to put kubun on PATH without starting a cluster
    default: "true"
  url:
    description: URL or directory of a release to install. By default, kubun runs from the sources of this action
    default: ""
outputs:
  kubeconfig:
    description: Path of the administrator's kubeconfig, which is also exported as KUBECONFIG
  data-dir:
    description: The cluster's data directory, which is also exported as KUBUN_CLUSTER
runs:
  using: node24
  main: release/action/main.mjs
  post: release/action/post.mjs

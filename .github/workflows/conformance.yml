# Kubernetes' conformance suite, run by its own tool Hydrophone against three nodes.
name: Conformance
on:
  push:
    tags: ["v*"]
  workflow_dispatch:
permissions:
  contents: read
jobs:
  conformance:
    runs-on: ubuntu-24.04
    # Some tests must run alone, so all run in turn. That takes hours.
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/setup-go@v7
        with: { go-version: "1.27", cache: false }
      - run: go install sigs.k8s.io/hydrophone@v0.8.0
      - run: |
          scripts/run build
          sudo dist/kubun up --name conformance --nodes 3 --detach --kubeconfig "$RUNNER_TEMP/kubeconfig"
      # Hydrophone takes the suite of the cluster's version, and exits with its result.
      - run: |
          mkdir results
          hydrophone --conformance --kubeconfig "$RUNNER_TEMP/kubeconfig" --output-dir results
        timeout-minutes: 330
      - if: failure()
        run: |
          mkdir -p results
          sudo dist/kubun logs --name conformance | gzip >results/kubun.log.gz
      - if: always()
        uses: actions/upload-artifact@v7
        with: { name: conformance, path: results, retention-days: 90 }

# Reports the planted bugs that the quick tests miss: all in the critical files, and a new sample of
# the other code each night. An area of the critical files fails below its floor.
name: Mutation
on:
  schedule:
    - cron: "47 3 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  mutants:
    name: ${{ matrix.area || 'sample' }}
    strategy:
      fail-fast: false
      matrix:
        area:
          - ""
          - admission
          - auth
          - authorization
          - selectors
          - storage
          - log
          - garbage
          - volumes
          - policies
          - raft
          - mvcc
          - backups
          - record
          - encryption
          - probes
          - status
          - pruning
          - parts
          - mounts
          - lock
          - migrations
          - http
          - firewall
          - access
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: ./.github/actions/test-machine
      - run: sudo apt-get update && sudo apt-get install -y bubblewrap
      - run: sudo env "PATH=$PATH" sh scripts/run exec scripts/mutate.ts ${{ matrix.area }} | sed 's/^/    /' | tee "$GITHUB_STEP_SUMMARY"
        shell: bash
        working-directory: /srv/kubun

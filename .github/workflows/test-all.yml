# Every test, with the GC and JIT settings that users have. The release waits for it too.
name: Test all
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
jobs:
  part:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        part: [unit, system, differential, e2e, releases, containerd, stores, soak, machine]
    steps:
      - uses: actions/checkout@v7
        # The tests take programs and clusters from earlier commits.
        with: { fetch-depth: 0, persist-credentials: false }
      - uses: ./.github/actions/test-machine
      - run: sudo env "PATH=$PATH" npm run test:all -- --part "$PART"
        working-directory: /srv/kubun
        env:
          PART: ${{ matrix.part }}
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      # Any advisory counts for the packages that users get, and only a serious one for the tools.
      - run: npm audit --package-lock-only --omit dev
      - run: npm audit --package-lock-only --audit-level high

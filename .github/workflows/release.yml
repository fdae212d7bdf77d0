# Publishes the release of a tag: see docs/internals/release.md.
name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
concurrency: release
env:
  IMAGE: ghcr.io/${{ github.repository }}
jobs:
  test:
    uses: ./.github/workflows/test.yml
  test-all:
    uses: ./.github/workflows/test-all.yml
  readme:
    uses: ./.github/workflows/smoke.yml

  # Bun compiles to machine code only for the platform that it runs on.
  build-arm64:
    runs-on: ubuntu-24.04-arm
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - run: scripts/release --platform linux-arm64
      - uses: actions/upload-artifact@v7
        with: { name: arm64, path: dist/release/kubun-linux-arm64 }

  build:
    needs: build-arm64
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - run: scripts/run exec scripts/publishing/publish.ts check "$GITHUB_REF_NAME"
      - uses: actions/download-artifact@v8
        with: { name: arm64, path: dist/arm64 }
      - run: |
          repository=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY
          scripts/release --url "$repository/releases/download/$GITHUB_REF_NAME" --package --repository "$repository" \
            --prebuilt dist/arm64/kubun-linux-arm64
      - run: npm run playground -- --build-only
      - uses: actions/upload-artifact@v7
        with: { name: release, path: dist/release }
      # By default it is kept for a day, and the first release waits longer for its owner.
      - uses: actions/upload-pages-artifact@v5
        with: { path: dist/playground, retention-days: 30 }

  executables:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        include:
          - { runner: ubuntu-24.04, platform: linux-x64 }
          - { runner: ubuntu-24.04, platform: linux-x64-musl }
          - { runner: ubuntu-24.04-arm, platform: linux-arm64 }
          - { runner: ubuntu-24.04-arm, platform: linux-arm64-musl }
          - { runner: macos-15-intel, platform: darwin-x64 }
          - { runner: macos-latest, platform: darwin-arm64 }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/download-artifact@v8
        with: { name: release, path: dist/release }
      - run: release/smoke --executable dist/release/kubun-${{ matrix.platform }}

  images:
    needs: build
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/download-artifact@v8
        with: { name: release, path: dist/release }
      - run: scripts/run install
      - run: bin/bun scripts/publishing/publish.ts images "$IMAGE" "--docker-flag=--label=org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
      # Only the x86-64 runner comes with kind.
      - uses: helm/kind-action@v1
        with: { install_only: true, version: v0.34.0 }
      - run: bin/bun scripts/publishing/publish.ts try "$IMAGE"
      - uses: actions/upload-artifact@v7
        with: { name: "images-${{ matrix.runner }}", path: dist/images }

  # Nothing is published before this job. If it fails, run it again: each step skips what is done.
  publish:
    needs: [test, test-all, readme, executables, images]
    runs-on: ubuntu-24.04
    # npm's trusted publishing takes the job's OIDC token.
    permissions: { contents: write, packages: write, id-token: write }
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/download-artifact@v8
        with: { name: release, path: dist/release }
      - uses: actions/download-artifact@v8
        with: { pattern: images-*, merge-multiple: true, path: dist/images }
      - run: scripts/run install
      - uses: actions/setup-node@v7
        with: { node-version: 26, package-manager-cache: false }
      - run: docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
        env: { TOKEN: "${{ github.token }}" }
      - run: bin/bun scripts/publishing/publish.ts package
      - run: bin/bun scripts/publishing/publish.ts push "$IMAGE"
      - run: bin/bun scripts/publishing/publish.ts files
        env: { GH_TOKEN: "${{ github.token }}" }
      - run: bin/bun scripts/publishing/publish.ts manifests "$IMAGE"

  playground:
    needs: publish
    runs-on: ubuntu-24.04
    permissions: { pages: write, id-token: write }
    environment: github-pages
    steps:
      - uses: actions/deploy-pages@v5

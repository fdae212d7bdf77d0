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
  smoke:
    uses: ./.github/workflows/smoke.yml

  build:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - run: scripts/run exec scripts/publish.ts check "$GITHUB_REF_NAME"
      - run: |
          repository=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY
          scripts/release --url "$repository/releases/download/$GITHUB_REF_NAME" --package --repository "$repository"
      - run: npm run playground -- --build-only
      - uses: actions/upload-artifact@v4
        with: { name: release, path: dist/release }
      - uses: actions/upload-pages-artifact@v4
        with: { path: dist/playground }

  images:
    needs: [test, smoke, build]
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    permissions: { contents: read, packages: write }
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - uses: actions/download-artifact@v5
        with: { name: release, path: dist/release }
      - run: scripts/run install
      - run: docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
        env: { TOKEN: "${{ github.token }}" }
      - run: bin/bun scripts/publish.ts images "$IMAGE" "--docker-flag=--label=org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"

  manifests:
    needs: images
    runs-on: ubuntu-24.04
    permissions: { contents: read, packages: write }
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - run: scripts/run install
      - run: docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
        env: { TOKEN: "${{ github.token }}" }
      - run: bin/bun scripts/publish.ts manifests "$IMAGE"

  files:
    needs: manifests
    runs-on: ubuntu-24.04
    permissions: { contents: write }
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - uses: actions/download-artifact@v5
        with: { name: release, path: dist/release }
      - run: scripts/run install
      - run: bin/bun scripts/publish.ts files
        env: { GH_TOKEN: "${{ github.token }}" }

  package:
    needs: files
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - uses: actions/download-artifact@v5
        with: { name: release, path: dist/release }
      - run: scripts/run install
      - uses: actions/setup-node@v5
        with: { node-version: 24, registry-url: "https://registry.npmjs.org" }
      - run: bin/bun scripts/publish.ts package
        env: { NODE_AUTH_TOKEN: "${{ secrets.NPM_TOKEN }}" }

  playground:
    needs: files
    runs-on: ubuntu-24.04
    permissions: { pages: write, id-token: write }
    environment: github-pages
    steps:
      - uses: actions/deploy-pages@v4

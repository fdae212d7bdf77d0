// Where an earlier release's tests do not judge this version.

/** A test of a release that expects a wrong result, which a later version has corrected. */
export interface Correction {
  releases: readonly string[];
  file: string;
  /** A part of the test's name. */
  test: string;
  wrongResult: string;
}

/** Any other failure is a break, whatever the changelog says. A row whose test passes fails too. */
export const corrections: readonly Correction[] = [
  {
    releases: ["e3175e433"],
    file: "test/e2e/shared-layers.test.ts",
    test: "as root, whose cache gets nothing that needed a login",
    wrongResult: "layers had hard links into the cache, so cron and gzip refused an image's files",
  },
  {
    releases: ["e3175e433"],
    file: "test/e2e/ingress.test.ts",
    test: "until an Ingress of its class exists",
    wrongResult: "an Event advised up without --name, which creates a second cluster",
  },
  {
    releases: ["e3175e433"],
    file: "test/e2e/host.test.ts",
    test: "up refuses a machine where no pod could start",
    wrongResult: "doctor and up refused a machine without nftables, although pods can run there",
  },
  ...[
    { file: "test/e2e/configuration.test.ts", test: "gets audit, OIDC, encryption" },
    { file: "test/e2e/control-planes.test.ts", test: "keeps its data with three members" },
    // The last two go on with the cluster that the first would have stopped and deleted.
    { file: "test/e2e/sudo.test.ts", test: "printed commands act on the cluster" },
    { file: "test/e2e/sudo.test.ts", test: "they work from any directory" },
    { file: "test/e2e/sudo.test.ts", test: "the sudo line of kubun run" },
  ].map((row) => ({
    ...row,
    releases: ["9f1a91162", "e3175e433"],
    wrongResult: "up refused a setting that a running cluster can take",
  })),
  ...["a chart is upgraded from a Git revision", "standard input is checked"].map((test) => ({
    releases: ["9f1a91162"],
    file: "test/e2e/check.test.ts",
    test,
    wrongResult: "the whole report, which hid that no pod, or no later upgrade, had been checked",
  })),
];

/** The files of test/e2e/ that use more than commands and the API, and what that is. */
export const notPrograms: Readonly<Record<string, readonly string[]>> = {
  "they build, package or run the release's own sources": [
    "deno",
    "deno-nodes",
    "edge",
    "first-run",
    "install",
    "kind-parity",
    "node-image",
    "rehearsal",
    "release",
    "web",
  ],
  "they check out still earlier releases": ["layers", "upgrade", "web-upgrade"],
};

/** Matches the names of the tests that run. Those on Deno would run the release's own sources. */
export const PROGRAM_TESTS = "^(?!.*Deno)";

// Where an earlier release's tests do not judge this version.

/** Replaces one assertion of a release's test. The rest of that test still has to pass. */
export interface Exception {
  release: string;
  file: string;
  kind: "corrected result" | "lifted refusal" | "changed wording" | "internal file";
  reason: string;
  /** The assertion, or a part of it. The file must have this text exactly once. */
  released: string;
  today: string;
}

type Replacement = Pick<Exception, "released" | "today">;

const moveOutcomes: readonly Replacement[] = [
  {
    released: `expect(back.stderr).toContain(
      \`\${data} keeps its objects in the etcd at http://\${etcd.endpoint}, not in the built-in etcd\`,
    );`,
    today: "expect((await up(data, servers())).code).toBe(0);",
  },
  {
    released: `expect(away.stderr).toContain(
      \`\${own} keeps its objects in the built-in etcd, and they would be missing there\`,
    );`,
    today:
      'expect((await kubun(["down", "--data-dir", own])).stdout).toContain("stay in the etcd");',
  },
  { released: "away.code]).toEqual([2, 2, 2]);", today: "away.code]).toEqual([0, 2, 0]);" },
];

const moveAsSetting: Replacement = {
  released: 'testRows("refused", "etcdServers+etcdCafile");',
  today: 'testRows("applied", "etcdServers+etcdCafile");',
};

const movesStore = (release: string, file: string, texts: readonly Replacement[]): Exception[] =>
  texts.map((each) => ({
    ...each,
    release,
    file,
    kind: "lifted refusal",
    reason: "up refused to move a cluster between the built-in etcd and an external one",
  }));

const namesNoNewPrivs = (release: string, file: string): Exception => ({
  release,
  file,
  kind: "corrected result",
  reason: "kind advised sudo to a process with no_new_privs, for which sudo cannot work",
  released: `"run 'sudo -v' first"`,
  today: '"no_new_privs"',
});

const usesBunLayerFirst = (release: string): Exception => ({
  release,
  file: "test/e2e/workloads/shared-layers.test.ts",
  kind: "internal file",
  reason:
    "the native build unpacks kubun.dev/bun at its first use. No command, pod or guide sees the layer's directory, and nodes still share it",
  released: '"stat -c %i .kubun/node*/',
  today: `"mkdir bun; echo 'FROM kubun.dev/bun' >bun/Dockerfile; kubun image build bun -t bun:1 >/dev/null; stat -c %i .kubun/node*/`,
});

const holdsLeases = (release: string): Exception => ({
  release,
  file: "test/e2e/components/local-flags.test.ts",
  kind: "corrected result",
  reason: "up held no Lease, so a second controller manager was active beside its own",
  released: "prints NotFound kubectl get lease",
  today: "prints kubun-up kubectl get lease",
});

/** Any failure is a break, whatever the changelog says. */
export const exceptions: readonly Exception[] = [
  ...movesStore("eda5ec37f", "test/e2e/components/outside-store.test.ts", moveOutcomes),
  ...movesStore("eda5ec37f", "test/e2e/lifecycle/settings.test.ts", [moveAsSetting]),
  namesNoNewPrivs("eda5ec37f", "test/e2e/kind/kind.test.ts"),
  namesNoNewPrivs("b9ad24351", "test/e2e/kind/kind.test.ts"),
  usesBunLayerFirst("eda5ec37f"),
  usesBunLayerFirst("b9ad24351"),
  holdsLeases("eda5ec37f"),
  holdsLeases("b9ad24351"),
];

/** The files of test/e2e/ that use more than commands and the API, and what that is. */
export const notPrograms: Readonly<Record<string, readonly string[]>> = {
  "they build, package or run the release's own sources": [
    "client-runtimes",
    "deno",
    "deno-nodes",
    "edge",
    "first-run",
    "install",
    "kind-parity",
    "loaded-modules",
    "node-image",
    "oldest-bun",
    "rehearsal",
    "release",
    "start",
    "web",
  ],
  "they check out still earlier releases": ["layers", "upgrade", "web-upgrade"],
};

/** Matches the names of the tests that run. Those on Deno would run the release's own sources. */
export const PROGRAM_TESTS = "^(?!.*(Deno|deno task))";

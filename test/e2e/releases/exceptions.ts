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
  namesNoNewPrivs("b9ad24351", "test/e2e/kind/kind.test.ts"),
  usesBunLayerFirst("b9ad24351"),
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

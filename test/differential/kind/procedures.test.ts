// Operates one cluster of each way with the same scripts, in the order of their names. A script's
// first line is its title. "#> " starts a line that it has to report, and "#! " the pattern of the
// error with which kubun refuses the step above. `-t restore` selects some, and `--all` adds Docker.
//
// @long
// @reads src/cluster/ release/node/ test/differential/kind/ src/backup/ src/components/ src/kind/
// @reads src/cmd/cluster/hosts/ src/cmd/tools/kubeadm.ts src/cmd/tools/kubeadm/
// @needs network time
// @slow-peers docker debian-root upstream coredns
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { release, tmpdir } from "node:os";
import { join } from "node:path";
import { shellQuote } from "../../../src/platform/shell-word.ts";
import { containers, exhaustive, lacks, type Need } from "../../../src/testing/needs.ts";
import { type Result, run } from "../../e2e/support/cluster.ts";
import { DockerHost, NODE_IMAGE } from "../../e2e/support/docker-host.ts";
import { type TestHost, TestNetwork } from "../../e2e/support/hosts.ts";
import { root } from "../../e2e/support/tools.ts";
import { buildBothImages, KUBEADM_IMAGE, PEER_VERSION } from "./images.ts";

const TIMEOUT = 1_200_000;
const LIBRARY = `. ${shellQuote(join(import.meta.dirname, "shell.sh"))}`;

const WITH_DOCKER = 'nodes() { docker "$@"; }';
const WITHOUT_DOCKER = `export KUBECONFIG=$HOME/config
kind() { kubun kind "$@"; }
nodes() { kubun hosts "$1" --name kind "$2" -- "\${@:3}"; }`;

const needs: Readonly<Record<string, readonly Need[]>> = {
  "user-namespace.sh": [
    [
      "Linux 6.3, for an ID-mapped tmpfs",
      release().localeCompare("6.3", "en", { numeric: true }) >= 0,
    ],
  ],
};

interface Procedure {
  name: string;
  file: string;
  title: string;
  reports: string;
  refusal: string | undefined;
}

function proceduresIn(directory: string): Procedure[] {
  const dir = join(import.meta.dirname, directory);
  return readdirSync(dir)
    .sort()
    .map((name) => {
      const file = join(dir, name);
      const text = readFileSync(file, "utf8");
      return {
        name,
        file,
        title: /^# (.*)/.exec(text)![1]!,
        reports: (text.match(/(?<=^#> ).*\n/gm) ?? []).join(""),
        refusal: /^#! (.*)/m.exec(text)?.[1],
      };
    });
}

function testProcedures(
  image: string,
  directories: readonly string[],
  bash: (script: string) => Promise<Result>,
): void {
  const succeed = async (script: string): Promise<string> => {
    const { code, stdout, stderr } = await bash(script);
    expect(code, stderr).toBe(0);
    return stdout;
  };
  beforeAll(() => succeed(`create_cluster ${image}; check_cluster`), TIMEOUT);
  afterAll(() => succeed("kind delete cluster"), TIMEOUT);

  for (const { name, file, title, reports, refusal } of directories.flatMap(proceduresIn))
    test.skipIf(lacks(...(needs[name] ?? [])))(
      `${name}: ${title}`,
      async () => {
        const script = `. ${shellQuote(file)}`;
        if (refusal && image !== KUBEADM_IMAGE) {
          const { code, stderr } = await bash(script);
          expect(stderr).toMatch(new RegExp(refusal));
          expect(code).not.toBe(0);
        } else expect(await succeed(script)).toBe(reports);
        await succeed("check_cluster");
      },
      TIMEOUT,
    );
}

test("each of the twenty procedures has a row in the manual, which says if it is refused", () => {
  const manual = readFileSync(join(root, "docs/reference/kind-nodes.md"), "utf8");
  const procedures = proceduresIn("procedures");
  expect(procedures).toHaveLength(20);
  for (const { title, refusal } of procedures)
    expect(manual).toContain(`\n| ${title} | ${refusal ? "Refused" : "Works"}`);
});

describe.skipIf(lacks(...containers, "slirp4netns", "kubectl", "curl", "etcdctl", "openssl"))(
  "kubun kind",
  () => {
    let network: TestNetwork;
    let host: TestHost;
    beforeAll(async () => {
      network = await TestNetwork.create();
      host = await network.host("laptop");
    });
    testProcedures(
      `kindest/node:v${PEER_VERSION}.0`,
      ["without-docker", "without-peer", "procedures"],
      (script) =>
        run(host.inside(["bash", "-c", [WITHOUT_DOCKER, LIBRARY, script].join("\n")]), {
          timeout: TIMEOUT,
        }),
    );
    afterAll(() => network?.[Symbol.asyncDispose]());
  },
);

describe.skipIf(lacks(exhaustive, ...containers, "containerd", "mmdebstrap", "openssl"))(
  "in test:all, with Docker",
  () => {
    const undo = new AsyncDisposableStack();
    let host: DockerHost;
    const bash = (script: string): Promise<Result> =>
      host.run([WITH_DOCKER, LIBRARY, script].join("\n"));

    beforeAll(async () => {
      const dir = undo.adopt(mkdtempSync(join(tmpdir(), "kubun-docker-")), (path) =>
        rmSync(path, { recursive: true, force: true }),
      );
      await buildBothImages(dir);
      host = undo.use(await DockerHost.boot(dir));
    }, TIMEOUT);
    afterAll(() => undo.disposeAsync(), TIMEOUT);

    describe("upstream's kubeadm", () => testProcedures(KUBEADM_IMAGE, ["procedures"], bash));
    describe("the node image", () =>
      testProcedures(NODE_IMAGE, ["without-peer", "procedures"], bash));
  },
);

// A new kind cluster of kubun, beside one that upstream's kubeadm made. CI compares `kubun kind`
// with a recording of the peer. test:all runs the peer, and also compares the node image.
//
// @needs network
// @slow-peers docker debian-root upstream coredns
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { containers, exhaustive, lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { DockerHost, NODE_IMAGE } from "../../e2e/support/docker-host.ts";
import { TestNetwork } from "../../e2e/support/hosts.ts";
import { root } from "../../e2e/support/tools.ts";
import { compare, differences, differencesWithoutDocker, unlisted } from "./accepted.ts";
import { buildBothImages, KUBEADM_IMAGE, PEER_VERSION } from "./images.ts";
import { createCluster, type KindSide, observe } from "./observe.ts";

const TIMEOUT = 1_200_000;
const RECORDING = join(import.meta.dirname, "testdata/kubeadm.txt");

/** Which objects, files, ports and users exist, and the components' flags. */
const isInSample = (fact: string): boolean =>
  /^(object|file|port|user):|^content: .*\.command\[\] /.test(fact);

async function withoutDocker(undo: AsyncDisposableStack): Promise<KindSide> {
  const host = await undo.use(await TestNetwork.create()).host("laptop");
  return {
    sh: (script) => host.sh(`export KUBECONFIG=$HOME/config; ${script}`),
    create: `kubun kind create cluster --image kindest/node:v${PEER_VERSION}.0 --config -`,
    exec: (node) => `kubun hosts exec --name kind ${node} --`,
  };
}

/** Polls, because controllers and kubelets may still be writing. */
async function expectSame(
  side: KindSide,
  unlistedIn: (facts: string[]) => string[],
): Promise<void> {
  await createCluster(side);
  await eventually(async () => expect(unlistedIn(await observe(side))).toEqual([]));
}

test("each accepted difference has a row in the manual, and there are at most ten", () => {
  const rows = Object.keys({ ...differences, ...differencesWithoutDocker });
  const manual = readFileSync(join(root, "docs/reference/kind-nodes.md"), "utf8");
  for (const row of rows) expect(manual).toContain(`\n| ${row} |`);
  expect(rows.length).toBeLessThan(11);
});

test.skipIf(lacks(...containers, "slirp4netns", "kubectl"))(
  "kubun kind has the objects, files, ports, users and flags of the recorded kubeadm cluster",
  async () => {
    await using undo = new AsyncDisposableStack();
    const recorded = readFileSync(RECORDING, "utf8").trimEnd().split("\n");
    await expectSame(await withoutDocker(undo), (facts) =>
      unlisted(compare(recorded, facts.filter(isInSample)), differences, differencesWithoutDocker),
    );
  },
);

describe.skipIf(lacks(exhaustive, ...containers, "containerd", "mmdebstrap", "slirp4netns"))(
  "in test:all, beside upstream's kubeadm",
  () => {
    const undo = new AsyncDisposableStack();
    let host: DockerHost;
    let upstream: string[];

    const inDocker = (image: string): KindSide => ({
      sh: (script) => host.sh(script),
      create: `kind create cluster --image ${image} --config -`,
      exec: (node) => `docker exec ${node}`,
    });
    const deleteCluster = (): Promise<string> => host.sh("kind delete cluster; rm -r ~/audit");

    beforeAll(async () => {
      const dir = undo.adopt(mkdtempSync(join(tmpdir(), "kubun-docker-")), (path) =>
        rmSync(path, { recursive: true, force: true }),
      );
      await buildBothImages(dir);
      host = undo.use(await DockerHost.boot(dir));
      await createCluster(inDocker(KUBEADM_IMAGE));
      upstream = await observe(inDocker(KUBEADM_IMAGE));
      await deleteCluster();
    }, TIMEOUT);
    afterAll(() => undo.disposeAsync());

    test("the recording is current", () => {
      const sample = `${upstream.filter(isInSample).join("\n")}\n`;
      if (process.env.KUBUN_RECORD) writeFileSync(RECORDING, sample);
      expect(readFileSync(RECORDING, "utf8")).toBe(sample);
    });

    test(
      "the node image differs only as the manual says",
      async () => {
        await using _ = { [Symbol.asyncDispose]: async () => void (await deleteCluster()) };
        await expectSame(inDocker(NODE_IMAGE), (facts) =>
          unlisted(compare(upstream, facts), differences),
        );
      },
      TIMEOUT,
    );

    test(
      "kubun kind differs only as the manual says",
      async () => {
        await expectSame(await withoutDocker(undo), (facts) =>
          unlisted(compare(upstream, facts), differences, differencesWithoutDocker),
        );
      },
      TIMEOUT,
    );
  },
);

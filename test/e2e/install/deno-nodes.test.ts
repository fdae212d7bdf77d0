// Clusters with real nodes that Deno started, and one that moves to Bun and back.
//
// @peers deno
// @not-on-deno it chooses the runtimes itself
// @long
// @reads src/platform/runtime/ scripts/bundles/deno-build.ts
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readlinkSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { findProcesses } from "../../../src/cluster/processes/find.ts";
import { identifyProcess } from "../../../src/platform/process.ts";
import { eventually } from "../../../src/testing/until.ts";
import { program, TestCluster, until } from "../support/cluster.ts";
import { deno, onDeno, root } from "../support/tools.ts";

interface Pod {
  metadata: { name: string; uid: string };
  spec: { nodeName: string };
  status: {
    podIP: string;
    containerStatuses: { containerID: string; restartCount: number; ready: boolean }[];
  };
}

const podsOf = async (cluster: TestCluster): Promise<Pod[]> =>
  (await cluster.json<{ items: Pod[] }>(["get", "pods", "-l", "app=hello"])).items;

/** Applies the README's example, and returns its pods. */
async function rollOutExample(cluster: TestCluster): Promise<Pod[]> {
  await cluster.kubectl(["apply", "-f", join(root, "examples/hello")]);
  await cluster.kubectl(["rollout", "status", "deployment/hello", "--timeout=200s"]);
  return await podsOf(cluster);
}

/** What a pod gets from each URL: the page, or the name of the error. */
async function fetchFrom(cluster: TestCluster, pod: Pod, urls: string[]): Promise<string[]> {
  const script = `for (const url of ${JSON.stringify(urls)})
    await fetch(url, { signal: AbortSignal.timeout(3000) })
      .then(async (response) => console.log((await response.text()).trim()))
      .catch((error) => console.log(error.name));`;
  const output = await cluster.kubectl(["exec", pod.metadata.name, "--", "bun", "-e", script]);
  return output.trim().split("\n");
}

const urlOf = (pod: Pod): string => `http://${pod.status.podIP}:8080/`;
const pageOf = (pod: Pod): string => `Hello from ${pod.metadata.name}`;

describe("two nodes with Flannel's udp backend", () => {
  let cluster: TestCluster;
  let pods: Pod[];
  beforeAll(async () => {
    const flags = ["--nodes=2", "--network=flannel", "--flannel-backend=udp"];
    cluster = await TestCluster.up(flags, { program: onDeno() });
    pods = await rollOutExample(cluster);
  });
  afterAll(() => cluster?.[Symbol.asyncDispose]());

  /** The programs that run kubun's own processes, without the shells that supervise them. */
  function runtimes(): string[] {
    const isOwn = (args: readonly string[]) =>
      args.includes(`--data-dir=${cluster.dataDir}`) && !args.includes("-c");
    const found = findProcesses((args) => (isOwn(args) ? {} : undefined));
    return [...new Set(found.map(({ process }) => readlinkSync(`/proc/${process.pid}/exe`)))];
  }

  async function expectAllToAnswer(): Promise<void> {
    const urls = [...pods.map(urlOf), "http://hello.default.svc.cluster.local/"];
    await eventually(async () =>
      expect(await fetchFrom(cluster, pods[0]!, urls)).toEqual([
        ...pods.map(pageOf),
        expect.stringMatching(/^Hello from hello-/),
      ]),
    );
  }

  test("the README's example answers across nodes, and by its DNS name from another pod", async () => {
    expect(new Set(pods.map((pod) => pod.spec.nodeName)).size).toBe(2);
    await expectAllToAnswer();
    await eventually(async () => expect(runtimes()).toEqual([realpathSync(deno())]));
  });

  test("the cluster opens on Bun, and on Deno again, with the same containers", async () => {
    const containersOf = (list: Pod[]) =>
      list.flatMap(({ status }) =>
        status.containerStatuses.map(({ containerID, restartCount, ready }) => ({
          containerID,
          restartCount,
          ready,
        })),
      );
    for (const [command, runtime] of [
      [program, program[0]!],
      [onDeno(), deno()],
    ] as const) {
      const { pid } = cluster.state;
      process.kill(pid, "SIGTERM");
      await until("the main process to exit", () => !identifyProcess(pid));
      cluster.program = command;
      await cluster.start();
      await eventually(async () => expect(runtimes()).toEqual([realpathSync(runtime)]));
      await expectAllToAnswer();
      await eventually(async () =>
        expect(containersOf(await podsOf(cluster))).toEqual(containersOf(pods)),
      );
    }
  });
});

test("a policy of Calico admits one pod and not another", async () => {
  await using cluster = await TestCluster.up(["--network=calico"], { program: onDeno() });
  const [server, friend, stranger] = (await rollOutExample(cluster)) as [Pod, Pod, Pod];
  const expectAnswer = (client: Pod, answer: string) =>
    eventually(async () =>
      expect(await fetchFrom(cluster, client, [urlOf(server)])).toEqual([answer]),
    );
  await expectAnswer(stranger, pageOf(server));
  await cluster.kubectl(["label", "pod", server.metadata.name, "role=server"]);
  await cluster.kubectl(["label", "pod", friend.metadata.name, "role=friend"]);
  const policy = {
    apiVersion: "projectcalico.org/v3",
    kind: "NetworkPolicy",
    metadata: { name: "friends" },
    spec: {
      selector: "role == 'server'",
      ingress: [{ action: "Allow", source: { selector: "role == 'friend'" } }],
    },
  };
  await cluster.kubectl(["apply", "-f", "-"], { stdin: JSON.stringify(policy) });
  await expectAnswer(stranger, "TimeoutError");
  await expectAnswer(friend, pageOf(server));
});

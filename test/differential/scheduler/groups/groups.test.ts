// Gives the same PodGroups to kubun's API server and scheduler, and to upstream's. After each step, it
// compares the bindings, the victims, and the conditions of pods and groups with their messages.
//
// @long
// @needs time
// @peers upstream
// @reads src/scheduler/ src/api/kinds/scheduling/ src/api/validation/pod-group.ts
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseKubernetesVersion } from "../../../../src/api/version.ts";
import { HttpTransport } from "../../../../src/client/http.ts";
import { loadKubeconfig } from "../../../../src/client/kubeconfig.ts";
import { Scheduler } from "../../../../src/scheduler/scheduler.ts";
import { lacks } from "../../../../src/testing/needs.ts";
import { seed, seeded } from "../../../../src/testing/seed.ts";
import { Random } from "../../api/edits.ts";
import { type Servers, startServers } from "../../api/servers.ts";
import { type Difference, Findings } from "../../findings.ts";
import { cases, upstream, upstreamProgram, upstreamSince } from "../../setup.ts";
import { objectRequests } from "./objects.ts";
import { Scenario, type Step } from "./scenario.ts";
import { Side } from "./side.ts";

const POLL_INTERVAL = 100;
/** Polls without a change after which sides that agree are done. It is longer than a backoff. */
const EQUAL_AFTER = 13;
const DIFFERENT_AFTER = 60;
const configuration = {
  podInitialBackoffSeconds: 1,
  podMaxBackoffSeconds: 1,
  // Upstream's plugin fails with "not found" for a group of which it has seen no pod.
  profiles: [{ plugins: { multiPoint: { disabled: [{ name: "DynamicResources" }] } } }],
};
const count = cases(6, 60);

const isAccepted = ({ ours, upstream }: Difference): boolean => {
  const [a, b] = [String(ours), String(upstream)];
  // After a group's bindings, upstream may overwrite its condition for the members that are left over.
  if (a.startsWith("True")) return /^\w+ \w+: pod group is unschedulable, pod group pre/.test(b);
  // Upstream tries a group again when another group's pod is bound, and may find new victims.
  return a.replace(/No preemption victims.*/, "") === b.replace(/minCount [^,]*$/, "");
};

async function settle(sides: readonly Side[], showsNodes: boolean): Promise<Difference[]> {
  for (let quiet = 0, last = ""; ; quiet++) {
    await sleep(POLL_INTERVAL);
    const [ours = {}, theirs = {}] = await Promise.all(sides.map((side) => side.view(showsNodes)));
    const state = JSON.stringify([ours, theirs]);
    if (state !== last) quiet = 0;
    last = state;
    const differences = Object.keys({ ...ours, ...theirs })
      .filter((path) => ours[path] !== theirs[path])
      .map((path) => ({ path, ours: ours[path], upstream: theirs[path] }))
      .filter((difference) => !isAccepted(difference));
    if (quiet >= (differences.length === 0 ? EQUAL_AFTER : DIFFERENT_AFTER)) return differences;
  }
}

async function startSides(servers: Servers, cleanUp: AsyncDisposableStack): Promise<Side[]> {
  const connection = await loadKubeconfig(servers.ours.kubeconfig);
  const transport = new HttpTransport(connection);
  const ours = new Side(transport, async () => {
    const kubernetesVersion = parseKubernetesVersion(servers.versions.kubun);
    const scheduler = new Scheduler({
      transport,
      configuration,
      kubernetesVersion,
      featureGates: { GenericWorkload: true },
    });
    await scheduler.start();
    return { [Symbol.asyncDispose]: () => scheduler.stop() };
  });
  const { server } = servers.upstream;
  const theirs = new Side(new HttpTransport({ ...connection, server }), async () => {
    const file = join(dirname(servers.ours.kubeconfig), "scheduler.json");
    const header = {
      apiVersion: "kubescheduler.config.k8s.io/v1",
      kind: "KubeSchedulerConfiguration",
    };
    const clientConnection = { kubeconfig: servers.ours.kubeconfig, qps: -1 };
    writeFileSync(file, JSON.stringify({ ...header, ...configuration, clientConnection }));
    const flags = [
      `--config=${file}`,
      `--master=${server}`,
      "--leader-elect=false",
      "--secure-port=0",
    ];
    const child = Bun.spawn(
      [upstream("kube-scheduler"), ...flags, "--feature-gates=GenericWorkload=true"],
      { stderr: "ignore" },
    );
    return {
      async [Symbol.asyncDispose]() {
        child.kill("SIGKILL");
        await child.exited;
      },
    };
  });
  for (const side of [ours, theirs]) await cleanUp.use(side).start();
  return [ours, theirs];
}

describe.skipIf(lacks(upstreamProgram("kube-scheduler"), upstreamSince("1.37")))(
  "PodGroups",
  () => {
    const cleanUp = new AsyncDisposableStack();
    let servers: Servers;
    beforeAll(async () => {
      servers = cleanUp.use(await startServers({ hasPodGroups: true }));
    }, 300_000);
    afterAll(() => cleanUp.disposeAsync());

    test("and Workloads are defaulted, validated and admitted alike", async () => {
      const findings = new Findings();
      for (const request of objectRequests()) {
        const [ours, theirs] = await Promise.all(
          servers.both.map(async (client) => {
            const { code, text } = await client.send(request);
            // Upstream writes null for this field when its gate is off.
            const json = text.replaceAll(/,\\?"schedulingConstraints\\?":null/g, "");
            const { message, metadata, spec, status, rows } = JSON.parse(json);
            const cells = rows?.map((row: { cells: unknown[] }) => row.cells.slice(0, -1));
            return code < 300
              ? {
                  code,
                  spec,
                  status,
                  cells,
                  finalizers: metadata.finalizers,
                  generation: metadata.generation,
                }
              : { code, message };
          }),
        );
        findings.add(
          request.path,
          request.body,
          Bun.deepEquals(ours, theirs)
            ? []
            : [{ path: JSON.stringify(request.body), ours, upstream: theirs }],
        );
      }
      expect(findings.summary()).toEqual([]);
    }, 300_000);

    test(
      "are scheduled and preempted alike",
      async () => {
        const sides = await startSides(servers, cleanUp);
        const findings = new Findings();
        const seen = { steps: 0, victims: 0, refusals: 0, restarts: 0 };
        for (let i = seed; i < seed + count; i++) {
          await Promise.all(sides.map((side) => side.begin(`scenario-${i}`)));
          const scenario = new Scenario(new Random(seeded(Math.imul(i, 0x9e3779b1))));
          const steps: Step[] = [];
          let differences: Difference[] = [];
          for (const step of scenario.steps(() => sides[1]!.pods)) {
            steps.push(step);
            await Promise.all(sides.map((side) => side.apply(step)));
            differences = await settle(sides, scenario.isPinned);
            if (differences.length > 0) break;
          }
          const end = Object.entries(await sides[1]!.view(true));
          seen.steps += steps.length;
          seen.restarts += steps.filter(({ type }) => type === "restart").length;
          seen.victims += end.filter(([path]) => path.startsWith("victim")).length;
          seen.refusals += end.filter(([, value]) => value.startsWith("False")).length;
          findings.add(`scenario ${i}`, steps, differences);
        }
        console.log(`${count} scenarios had ${JSON.stringify(seen)}; ${findings.differing} differ`);
        expect(findings.summary()).toEqual([]);
      },
      300_000 + 180_000 * count,
    );
  },
);

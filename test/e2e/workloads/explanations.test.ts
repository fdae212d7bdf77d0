// Runs seeded healthy and broken workloads side by side. Each broken one must get its true cause, the
// same in the text of `kubun run`, in `waitFor` and in the console. No healthy one may ever be called
// failed. The output says how long each cause took.
//
// @long
// @reads src/api/rules/explain/ src/api/rules/container-failures src/client/explain src/client/observer src/console/page/client/
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type * as core from "../../../src/api/gen/core/v1.ts";
import {
  hasFailed,
  sentenceOf,
  withDistinctCauses,
} from "../../../src/api/rules/explain/explanation.ts";
import { formatExplanations } from "../../../src/api/rules/explain/format.ts";
import { explainCluster } from "../../../src/client/explain.ts";
import { applyManifests, Client, type Kinds, waitFor } from "../../../src/client/mod.ts";
import { builtin } from "../../../src/client/resources.ts";
import { type ConsoleCommand, startConsoleCommand } from "../../../src/console/testing/command.ts";
import { userOf } from "../../../src/console/testing/user.ts";
import { type BrowserPage, openPage } from "../../../src/testing/browser.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { freePort } from "../../../src/testing/ports.ts";
import { seed, seeded } from "../../../src/testing/seed.ts";
import { eventually } from "../../../src/testing/until.ts";
import { program, TestCluster } from "../support/cluster.ts";
import { statusOf } from "../support/console-app.ts";
import { buildBox } from "../support/images.ts";
import { APP, type WorkloadCase, workloadCases } from "../support/workload-cases.ts";

const kindOf = ({ subject }: WorkloadCase) =>
  `${subject.apiVersion}/${subject.kind}` as keyof Kinds;

/** Pods differ by their names, and a crash loop by its count. */
const comparable = (sentence: string): string =>
  sentence
    .replace(/app-[\w-]+|\d+\.\d+\.\d+\.\d+| and was restarted (once|\d+ times)/g, "")
    .replace(/\s+/g, " ");

describe.skipIf(lacks("chromium"))(`explanations with the seed ${seed}`, () => {
  let cluster: TestCluster;
  let client: Client;
  let served: ConsoleCommand;
  let page: BrowserPage;
  let port: number;
  let cases: WorkloadCase[];

  const explained = (namespace?: string) => explainCluster(client.transport, { namespace });
  const apply = (name: string, objects: object[]) =>
    applyManifests(client, objects as never, { namespace: name });
  async function createNamespace(name: string): Promise<void> {
    await applyManifests(client, { apiVersion: "v1", kind: "Namespace", metadata: { name } });
    await waitFor(client, "v1/ServiceAccount", "default", () => true, { namespace: name });
  }
  /** The cards of the overview of all namespaces, which stays open. */
  const onOverview = (name: string) =>
    page.locator(".card > .explained", { has: page.locator(`small:text-is("in ${name}")`) });

  beforeAll(async () => {
    port = await freePort();
    cluster = await TestCluster.up(["--nodes=2", `--ingress-http-port=${port}`]);
    await buildBox(cluster);
    client = await Client.connect("test", { kubeconfig: cluster.kubeconfig });
    const [node] = (await cluster.json<{ items: core.Node[] }>(["get", "nodes"])).items;
    const { cpu, memory } = node!.status!.capacity!;
    cases = workloadCases(seeded(), {
      name: node!.metadata.name!,
      cpu: `${Number(cpu) * 510}m`,
      memory: `${Math.ceil(Number.parseInt(String(memory), 10) * 0.51)}Ki`,
    });
    served = await startConsoleCommand([...program, "console", `--data-dir=${cluster.dataDir}`]);
    page = await openPage(served.signInUrl);
    await userOf(page).waitForLoad();
    await userOf(page).navigate("#/");
  }, 400_000);
  afterAll(async () => {
    client?.[Symbol.dispose]();
    for (const one of [page, served, cluster]) await one?.[Symbol.asyncDispose]();
  });

  test("no healthy workload is ever called failed, and each ends without an explanation", async () => {
    const healthy = cases.filter(({ cause }) => !cause);
    await page.evaluate(`{
      const seen = window.failures = new Set();
      new MutationObserver(() => document.querySelectorAll(".card > .explained:has(> p > .bad)")
        .forEach((each) => seen.add(each.innerText))).observe(document.body, { subtree: true, childList: true });
    }`);
    const failures = new Set<string>();
    const inProgress = new Set<string | undefined>();
    const visited = new Set<string>();
    let isOver = false;
    const watch = async (): Promise<void> => {
      for (; !isOver; await Bun.sleep(300)) {
        for (const name of visited)
          if ((await statusOf(name, port)) !== 200) failures.add(`a request to ${name} failed`);
        for (const each of await explainCluster(client.transport, { withLogs: false })) {
          inProgress.add(each.object.namespace);
          if (hasFailed(each)) failures.add(formatExplanations([each]));
        }
      }
    };
    const watching = watch();
    const run = async ({ name, steps, subject: { kind }, isVisited }: WorkloadCase) => {
      await createNamespace(name);
      const kubectl = (...args: string[]) =>
        cluster.kubectl([...args, `${kind}/${APP}`, "-n", name, "--timeout=200s"], {
          timeout: 210_000,
        });
      for (const objects of steps) {
        await apply(name, objects);
        if (kind === "Job") await kubectl("wait", "--for=condition=Complete");
        else if (kind === "Pod") await kubectl("wait", "--for=condition=Ready");
        else await kubectl("rollout", "status");
        if (!isVisited) continue;
        await eventually(async () => expect(await statusOf(name, port)).toBe(200));
        visited.add(name);
      }
    };
    try {
      await Promise.all(healthy.map(run));
    } finally {
      isOver = true;
      await watching;
    }
    expect([...failures, ...(await page.evaluate<string[]>("[...window.failures]"))]).toEqual([]);
    // A volume may be ready between two looks.
    expect(healthy.filter(({ name }) => name !== "volume" && !inProgress.has(name))).toEqual([]);
    await eventually(async () => {
      expect(formatExplanations(await explained())).toBe("");
      expect(await page.locator(".explained").count()).toBe(0);
    });
  }, 400_000);

  test("each broken workload gets its true cause, the same in every interface", async () => {
    const seconds: Record<string, number> = {};
    await using tab = await page.openTab(page.url());
    await userOf(tab).waitForLoad();
    for (const each of cases) {
      const { name, steps, cause, verdict, isVisited } = each;
      if (!cause) continue;
      await createNamespace(name);
      const startedAt = performance.now();
      await apply(name, steps[0]!);
      await eventually(async () => {
        if (isVisited) await statusOf(name, port);
        const found = await explained(name);
        expect(formatExplanations(found)).toMatch(cause);
        seconds[name] ??= Math.round((performance.now() - startedAt) / 100) / 10;
        expect([name, found[0]?.verdict]).toEqual([name, verdict]);
      });
      const { group, resource } = builtin(kindOf(each));
      await userOf(tab).navigate(`#/${[resource, group].filter(Boolean).join(".")}/${name}/${APP}`);
      const banner = tab.locator(".diagnosis");
      await eventually(async () => {
        if (isVisited) await statusOf(name, port);
        const facts = withDistinctCauses(await explained(name)).flatMap((one) => one.facts);
        const sentences = facts.map(sentenceOf).map(comparable);
        const waited = await waitFor(client, kindOf(each), APP, () => false, {
          namespace: name,
          timeout: 0,
        }).catch(String);
        expect(waited).toMatch(cause);
        expect(waited).toContain(`${name}/${APP} (${verdict})`);
        for (const place of [banner, onOverview(name)]) {
          const shown = await place.locator(".fact").allTextContents();
          expect([name, ...shown.map(comparable)]).toEqual([name, ...sentences]);
          expect((await place.locator(".badge").first().innerText()).toLowerCase()).toBe(verdict!);
        }
        expect(await banner.innerText()).toMatch(cause);
      });
      console.log(formatExplanations(await explained(name)));
      await cluster.kubectl(["delete", "namespace", name, "--wait=false"]);
    }
    console.log("Seconds from the apply to the cause:", seconds);
  }, 900_000);
});

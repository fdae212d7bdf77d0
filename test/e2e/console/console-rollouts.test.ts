// The Applications view watches healthy changes under traffic, and must call none of them failed.
//
// @long
// @reads src/console/page/model/ src/console/page/client/ src/api/rules/explain/
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { type ConsoleCommand, startConsoleCommand } from "../../../src/console/testing/command.ts";
import { userOf } from "../../../src/console/testing/user.ts";
import { type BrowserPage, openPage } from "../../../src/testing/browser.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { freePort } from "../../../src/testing/ports.ts";
import { eventually } from "../../../src/testing/until.ts";
import { program, TestCluster } from "../support/cluster.ts";
import { recordMarks, slowApp, statusOf } from "../support/console-app.ts";
import { BOX, buildBox } from "../support/images.ts";

const VIEW = "#/applications?namespace=default";

const statefulSet = `
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: 2
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      terminationGracePeriodSeconds: 1
      initContainers: [{name: init, image: ${BOX}, command: [sleep, "1"]}]
      containers: [{name: db, image: ${BOX}, command: [sleep, "9999"], volumeMounts: [{name: data, mountPath: /data}]}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
`;

const namespace = "calm";
const calmApps = (isResting: boolean): string =>
  [
    `apiVersion: v1\nkind: Namespace\nmetadata: {name: ${namespace}}`,
    slowApp("resting", { namespace }).replace("selector:", `replicas: ${Number(!isResting)}\n  $&`),
    slowApp("store", { namespace }).split("---").slice(0, 2).join("---"),
    `apiVersion: batch/v1
kind: CronJob
metadata: {name: backup, namespace: ${namespace}}
spec:
  schedule: "@yearly"
  jobTemplate:
    spec:
      template:
        metadata: {labels: {app: backup}}
        spec: {restartPolicy: Never, containers: [{name: c, image: ${BOX}}]}`,
    `apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: store, namespace: ${namespace}}
spec:
  podSelector: {matchLabels: {app: store}}
  ingress: [{from: [{podSelector: {matchLabels: {app: backup}}}]}]`,
  ].join("\n---\n");

describe.skipIf(lacks("chromium"))("the Applications view calls nothing failed", () => {
  let cluster: TestCluster;
  let served: ConsoleCommand;
  let page: BrowserPage;
  let port: number;

  const kubectl = (line: string, stdin?: string) => cluster.kubectl(line.split(" "), { stdin });

  /** Makes a change under traffic, until the view shows its result. Returns the statuses. */
  async function watched(change: () => Promise<unknown>, replicas: number): Promise<number[]> {
    const marks = await recordMarks(page);
    const statuses = new Set<number>();
    let isOver = false;
    const traffic = async (): Promise<void> => {
      while (!isOver) {
        statuses.add(await statusOf("web", port));
        await Bun.sleep(100);
      }
    };
    const requests = traffic();
    try {
      await change();
      await kubectl("rollout status deployment/web statefulset/db");
      await eventually(async () => {
        expect(await statusOf("web", port)).toBe(200);
        expect(await page.locator('[aria-label="Pods"]').allTextContents()).toEqual(
          [replicas, 2].map((count) => `Pods${count} Running`),
        );
      });
    } finally {
      isOver = true;
      await requests;
      // Without a pod, requests do fail.
      const others = (await marks()).filter(
        (mark) => !/^Failed$|last request|web sends|web has no/.test(mark),
      );
      expect(statuses.size > 1 ? others : await marks()).toEqual([]);
    }
    return [...statuses];
  }

  beforeAll(async () => {
    port = await freePort();
    cluster = await TestCluster.up([`--ingress-http-port=${port}`]);
    await buildBox(cluster);
    served = await startConsoleCommand([...program, "console", `--data-dir=${cluster.dataDir}`]);
    page = await openPage(served.signInUrl);
    await userOf(page).waitForLoad();
    await userOf(page).navigate(VIEW);
    await page.waitForText("Found no workload");
  }, 400_000);
  afterAll(async () => {
    for (const one of [page, served, cluster]) await one?.[Symbol.asyncDispose]();
  });

  test("during a first start", async () => {
    await watched(() => kubectl("apply -f -", `${slowApp("web")}---${statefulSet}`), 1);
  });

  test.each([
    ["scale deployment/web --replicas=3", 3],
    ["set env deployment/web statefulset/db REVISION=2", 3],
    ['patch deployment/web -p {"spec":{"minReadySeconds":2}}', 3],
    ["rollout undo deployment/web", 3],
    ["scale deployment/web --replicas=2", 2],
    ["rollout restart deployment/web statefulset/db", 2],
    ["delete pod db-0", 2],
  ])("during kubectl %s, while every request succeeds", async (line, replicas) => {
    expect(await watched(() => kubectl(line), replicas)).toEqual([200]);
  });

  test("during a rollout with the strategy Recreate", async () => {
    await kubectl(
      'patch deployment/web -p {"spec":{"strategy":{"$retainKeys":["type"],"type":"Recreate"}}}',
    );
    await watched(() => kubectl("set env deployment/web REVISION=3"), 2);
  });

  test("during down and up, and the overview is calm afterwards", async () => {
    await watched(async () => {
      const down = await cluster.kubun(["down", `--data-dir=${cluster.dataDir}`]);
      expect(down.code).toBe(0);
      await cluster.start();
      await eventually(async () =>
        expect(
          await kubectl("get pods -o jsonpath={..containerStatuses[*].lastState.*.exitCode}"),
        ).toBe("137 137 137 137"),
      );
      // What the view shows next is not from before the restart.
      await kubectl("create service externalname after --external-name=after.example");
      await page.waitForText("after.example");
    }, 2);
    await userOf(page).navigate("#/?namespace=default");
    await page.waitForText("Pods\n4\nAll healthy");
    expect(await page.innerText("main")).not.toContain("Needs attention");
    await userOf(page).navigate("#/pods?namespace=default");
    await page.until("document.querySelectorAll('.rows .badge.good').length === 4");
  });

  test("during a scaling to zero, or between a CronJob's runs", async () => {
    await userOf(page).navigate(`#/applications?namespace=${namespace}`);
    await page.waitForText("Found no workload");
    const marks = await recordMarks(page);
    for (const isResting of [false, true]) {
      await kubectl("apply -f -", calmApps(isResting));
      await kubectl(`rollout status deployment -n ${namespace}`);
    }
    await page.waitForText("No replicas");
    expect(await marks()).toEqual([]);
    await eventually(async () => expect(await statusOf("resting", port)).toBe(503));
    await page.waitForText("Deployment resting has no ready pods");
  }, 300_000);

  test("and the history's default has who deleted a namespace, but no controller", async () => {
    await kubectl(`delete namespace ${namespace}`);
    await userOf(page).navigate("#/history");
    await page.waitForText("completed by");
    const authors = await page.locator(".entry > span:not([class])").allTextContents();
    expect([...new Set(authors)]).toEqual(["by kubernetes-admin"]);
    expect(await page.locator(".timeline li").first().innerText()).toContain("namespaces / calm");
  });
});

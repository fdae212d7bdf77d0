// The console offers only what can work: for a viewer, and for a simulated pod. The API server has
// no controllers, so the tests write each status.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { startApiServer, type TestApiServer } from "../testing/api-server.ts";
import { type BrowserPage, openPage, phone } from "../testing/browser.ts";
import { executable } from "../testing/executable.ts";
import { lacks } from "../testing/needs.ts";
import { eventually } from "../testing/until.ts";
import { startConsoleCommand } from "./testing/command.ts";
import { marksOn } from "./testing/drawing.ts";
import { picture, userOf } from "./testing/user.ts";

const PODS = "/api/v1/namespaces/default/pods";
const REVIEWS = /selfsubjectaccessreviews/;

describe.skipIf(lacks("chromium"))("in a browser", () => {
  const resources = new AsyncDisposableStack();
  let s: TestApiServer;
  let admin: BrowserPage;
  let viewer: BrowserPage;

  const createPod = async (name: string, status: object = {}) => {
    const spec = { nodeName: "n", containers: [{ name: "c", image: "app:1" }] };
    expect((await s.call("POST", PODS, { metadata: { name }, spec })).code).toBe(201);
    const path = `${PODS}/${name}/status`;
    const { body } = await s.call("PATCH", path, { status }, "application/merge-patch+json");
    expect(body.kind).toBe("Pod");
  };
  const signInUrl = async (user: string, ...groups: string[]) => {
    const kubeconfig = `--kubeconfig=${await s.kubeconfigFor(user, ...groups)}`;
    return resources.use(await startConsoleCommand([executable, "console", kubeconfig])).signInUrl;
  };
  const offered = (page: BrowserPage, area: string) =>
    page.locator(`${area} :is(a, button:enabled)`).allTextContents();

  beforeAll(async () => {
    s = resources.use(await startApiServer());
    const rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces/default";
    const metadata = { name: "reader" };
    await s.call("POST", `${rbac}/roles`, {
      metadata,
      rules: [
        { apiGroups: [""], resources: ["pods", "pods/log"], verbs: ["get", "list", "watch"] },
      ],
    });
    await s.call("POST", `${rbac}/rolebindings`, {
      metadata,
      roleRef: { kind: "Role", name: "reader" },
      subjects: [{ kind: "User", name: "vic" }],
    });
    await s.call("POST", "/api/v1/namespaces/default/serviceaccounts", {
      metadata: { name: "default" },
    });
    await createPod("web");
    admin = resources.use(await openPage(await signInUrl("ann", "system:masters")));
    viewer = resources.use(await admin.openWindow(await signInUrl("vic")));
    for (const page of [admin, viewer]) await userOf(page).waitForLoad();
  });
  afterAll(() => resources.disposeAsync());

  /** Delays the answers about permissions, until the result is disposed. */
  async function holdReviews(page: BrowserPage): Promise<AsyncDisposable> {
    const { promise, resolve } = Promise.withResolvers<void>();
    await page.route(REVIEWS, (route) => promise.then(() => route.continue()));
    return { [Symbol.asyncDispose]: async () => resolve() };
  }

  test("nothing is offered before the permissions are known, and a key waits for them", async () => {
    for (const page of [admin, viewer]) {
      await using _ = await holdReviews(page);
      await userOf(page).navigate("#/pods/default/web/terminal");
      await page.waitForText("Port forward");
      expect(await offered(page, ".heading .actions")).toEqual([]);
      expect(await page.locator(".shell").count()).toBe(0);
      await userOf(page).press("Delete");
    }
    await viewer.waitForText("You may not delete pods in default.");
    expect(await offered(viewer, ".heading .actions")).toEqual([]);
    await admin.waitForText("Delete Pod web");
    await userOf(admin).click("Cancel");
    expect(await offered(admin, ".heading .actions")).toEqual(["Debug", "Port forward", "Delete"]);
  });

  test("a failed review does not lock an administrator out", async () => {
    await using tab = await admin.openTab(new URL("#/", admin.url()).href);
    await userOf(tab).waitForLoad();
    await tab.route(REVIEWS, (route) => route.fulfill({ status: 503 }));
    await userOf(tab).navigate("#/pods/default/web");
    await eventually(async () => expect(await offered(tab, ".actions")).toContain("Delete"));
  });

  test("a viewer's list offers no Shell, Edit, Create or Delete, by mouse or by key", async () => {
    const offers = async (page: BrowserPage) => {
      const user = userOf(page);
      await user.navigate("#/pods?namespace=default");
      await user.click("Actions for web");
      await page.locator("dialog").waitFor();
      const menu = await offered(page, "dialog");
      await user.click("Cancel");
      await user.click(page.getByLabel("Select web"));
      const bars = await offered(page, ".view > .bar");
      await user.click("Clear selection");
      return [...menu, ...bars, ...(await page.locator(".of-keys kbd").allTextContents())];
    };
    const changes = ["Shell", "Edit", "Debug", "Delete", "Create", "S", "E", "Shift+F"];
    expect(await offers(admin)).toEqual(expect.arrayContaining(changes));
    const menu = ["Logs", "Previous logs", "Cancel"];
    expect(await offers(viewer)).toEqual([...menu, "Clear selection", "L", "P", "Space", "A"]);
    await userOf(viewer).press("F");
    await viewer.waitForText("You may not create pods/portforward in default.");
    await userOf(viewer).press("Control+d");
    await viewer.waitForText("You may not delete pods in default.");
    expect(await viewer.locator("dialog").count()).toBe(0);
  });

  test("only who sees all pods has the Scheduling tab", async () => {
    for (const page of [admin, viewer]) {
      await userOf(page).navigate("#/pods/default/web");
      await page.waitForText("YAML");
      expect((await offered(page, ".tabs")).includes("Scheduling")).toBe(page === admin);
    }
  });

  test("a viewer gets no link to a node that they may not read", async () => {
    for (const page of [admin, viewer]) {
      await userOf(page).navigate("#/pods/default/web");
      await page.locator("dt", { hasText: /^Node$/ }).waitFor();
      await eventually(async () =>
        expect(await page.locator("main a[href^='#/nodes']").count()).toBe(Number(page === admin)),
      );
    }
  });

  test("a simulated pod says why it has no terminal, debugger or port", async () => {
    await createPod("fake", { hostIP: "250.0.0.1", hostIPs: [{ ip: "250.0.0.1" }] });
    await userOf(admin).navigate("#/pods/default/fake/terminal");
    await admin.waitForText("A terminal needs a pod on a real node.");
    await eventually(async () => expect(await offered(admin, ".actions")).toEqual(["Delete"]));
  });

  test("on a phone, a tap on a disabled button says why it is disabled", async () => {
    const storageState = await viewer.context().storageState();
    const url = new URL("#/pods/default/web", viewer.url()).href;
    await using window = await viewer.openWindow(url, { storageState, ...phone });
    await window.locator("button[title]", { hasText: "Delete" }).tap({ force: true });
    await window.waitForText("You may not delete pods in default.");
  });

  test("a slow start is in progress with its facts, and a CronJob's database has none", async () => {
    const create = async (group: string, plural: string, object: object, status?: object) => {
      const path = `${group}/namespaces/kube-public/${plural}`;
      const { body } = await s.call("POST", path, object);
      const own = `${path}/${body.metadata.name}/status`;
      if (status) await s.call("PATCH", own, { status }, "application/merge-patch+json");
      return body;
    };
    const metadata = { name: "db", labels: { app: "db" } };
    const spec = { nodeName: "n", containers: [{ name: "c", image: "app:1" }] };
    await create("/api/v1", "serviceaccounts", { metadata: { name: "default" } });
    const ready = { phase: "Running", conditions: [{ type: "Ready", status: "True" }] };
    await create("/api/v1", "pods", { metadata, spec }, { ...ready, podIP: "10.0.0.2" });
    const ports = [{ port: 80 }];
    await create("/api/v1", "services", { metadata, spec: { selector: metadata.labels, ports } });
    await create("/apis/discovery.k8s.io/v1", "endpointslices", {
      metadata: { name: "db", labels: { "kubernetes.io/service-name": "db" } },
      addressType: "IPv4",
      ports,
      endpoints: [{ addresses: ["10.0.0.2"], targetRef: { name: "db" } }],
    });
    const labels = { app: "backup" };
    await create("/apis/networking.k8s.io/v1", "networkpolicies", {
      metadata,
      spec: { podSelector: {}, ingress: [{ from: [{ podSelector: { matchLabels: labels } }] }] },
    });
    const readinessProbe = { httpGet: { port: 80 }, periodSeconds: 1 };
    const slow = await create(
      "/api/v1",
      "pods",
      {
        metadata: { name: "slow" },
        spec: { ...spec, containers: [{ ...spec.containers[0], readinessProbe }] },
      },
      {
        phase: "Running",
        containerStatuses: [
          { name: "c", state: { running: { startedAt: new Date().toISOString() } } },
        ],
      },
    );
    await using tab = await admin.openTab(admin.url());
    await userOf(tab).waitForLoad();
    await userOf(tab).navigate("#/applications?namespace=kube-public");
    const marksAre = (...parts: string[]) =>
      eventually(async () =>
        expect(await marksOn(tab)).toEqual(parts.map((part) => expect.stringContaining(part))),
      );
    const unready = "In progress: Container c is running but not ready";
    await marksAre("No workload may reach port 80", unready);
    const template = { metadata: { labels }, spec: { ...spec, restartPolicy: "Never" } };
    await create("/apis/batch/v1", "cronjobs", {
      metadata: { name: "backup" },
      spec: { schedule: "@daily", jobTemplate: { spec: { template } } },
    });
    await tab.waitForText("CronJob");
    await marksAre(unready);
    await picture(tab, "healthy");
    await create("/api/v1", "events", {
      metadata: { name: "probe" },
      involvedObject: {
        namespace: "kube-public",
        uid: slow.metadata.uid,
        fieldPath: "spec.containers{c}",
      },
      type: "Warning",
      reason: "Unhealthy",
      lastTimestamp: new Date().toISOString(),
      message: "Readiness probe failed: HTTP probe failed with statuscode: 404",
    });
    await marksAre(unready, "In progress: Readiness probe failed");
  });

  test("the warning that a kind is deprecated stays with that kind", async () => {
    await userOf(admin).navigate("#/endpoints");
    await admin.waitForText("Endpoints is deprecated");
    await userOf(admin).navigate("#/pods");
    await admin.getByLabel("Actions for web").waitFor();
    expect(await admin.innerText(".dock")).not.toContain("deprecated");
  });

  test("the list tells a restart of the node from a container's own exit", async () => {
    const ago = (seconds: number) => new Date(Date.now() - 1000 * seconds).toISOString();
    const restarted = (sandboxAge: number) => ({
      phase: "Running",
      conditions: ["Ready", "PodReadyToStartContainers"].map((type) => ({
        type,
        status: "True",
        lastTransitionTime: ago(sandboxAge),
      })),
      containerStatuses: [
        {
          name: "c",
          ready: true,
          restartCount: 1,
          state: { running: { startedAt: ago(5) } },
          lastState: { terminated: { exitCode: 137, finishedAt: ago(20) } },
        },
      ],
    });
    await createPod("rebooted", restarted(10));
    await createPod("crashed", restarted(60));
    await userOf(viewer).navigate("#/pods?namespace=default");
    const badgeOf = (name: string) =>
      viewer.locator("[role=row]", { hasText: name }).locator(".badge").getAttribute("class");
    await eventually(async () =>
      expect([await badgeOf("rebooted"), await badgeOf("crashed")]).toEqual([
        "badge good",
        "badge busy",
      ]),
    );
  });
});

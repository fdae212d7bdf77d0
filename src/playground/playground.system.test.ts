// The playground in Chromium, served below a path by a static file server. KUBUN_PICTURES=DIR saves
// screenshots.
//
// @slow-peers firefox
// @long
// @reads src/playground/ src/console/page/ scripts/bundles/
import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { join } from "node:path";
import {
  buildPlayground,
  type SiteFiles,
  serveSite,
} from "../../scripts/bundles/playground-site.ts";
import { type User, userOf } from "../console/testing/user.ts";
import { type BrowserPage, FIREFOX, openFirefox, openPage } from "../testing/browser.ts";
import { exhaustive, lacks } from "../testing/needs.ts";
import crdYaml from "./samples/crd.yaml" with { type: "text" };
import deploymentYaml from "./samples/deployment.yaml" with { type: "text" };

const BASE_PATH = "/tools/kubun/";
/** The sample application's pods on three nodes. */
const SAMPLE_PODS = 12;
setDefaultTimeout(240_000);

/**
 * Returns an expression for the "NAME STATUS" texts of the pods that match a pattern, on one node
 * or in the whole cluster.
 */
const podTexts = (pattern: RegExp, node?: string): string =>
  `[...document.querySelectorAll('${node ? `[aria-label="${node}"]` : ""} .pod-list a')]
    .map((link) => link.textContent).filter((text) => ${pattern}.test(text))`;

const waitForPods = (
  page: BrowserPage,
  count: number,
  pattern: RegExp,
  node?: string,
): Promise<void> => page.until(`${podTexts(pattern, node)}.length === ${count}`);

async function walkThroughBasics(page: BrowserPage): Promise<void> {
  const { click } = userOf(page);
  await page.until(`document.body.innerText.includes("kubectl rollout undo deployment/demo")`);
  await click("Deploy an app");
  await waitForPods(page, 1, /demo.*Running/);
  await click("Expose it");
  await click("Scale it");
  await waitForPods(page, 4, /demo.*Running/);
  await click("Set a bad image");
  await waitForPods(page, 2, /demo.*ImagePullBackOff/);
  await click("Roll it back");
  await waitForPods(page, 0, /demo.*Pull/);
  await waitForPods(page, 4, /demo.*Running/);
}

async function reload(page: BrowserPage): Promise<void> {
  await page.reload();
  await page.until("document.querySelector('.node-card')");
}

async function saveScreenshots(page: BrowserPage, name: string): Promise<void> {
  const dir = process.env.KUBUN_PICTURES;
  if (!dir) return;
  for (const [scheme, width, height] of [
    ["light", 390, 1400],
    ["dark", 1280, 800],
    ["light", 1280, 800],
  ] as const) {
    await page.emulateMedia({ colorScheme: scheme });
    await page.setViewportSize({ width, height });
    await page.screenshot({ path: join(dir, `playground-${name}-${scheme}-${width}.png`) });
  }
}

describe.skipIf(lacks("chromium"))("the playground", () => {
  const requestedPaths: string[] = [];
  let files: SiteFiles;
  let host: Bun.Server<undefined>;
  let url: URL;
  let page: BrowserPage;
  let user: User;

  beforeAll(async () => {
    files = await buildPlayground();
    host = serveSite(files, {
      basePath: BASE_PATH,
      onRequest: (path) => requestedPaths.push(path),
    });
    url = new URL(BASE_PATH, host.url);
    page = await openPage(url.href, {
      reducedMotion: "reduce",
      args: ["--host-resolver-rules=MAP insecure.test 127.0.0.1"],
    });
    user = userOf(page);
  });
  afterAll(async () => {
    await page?.[Symbol.asyncDispose]();
    await host?.stop(true);
  });

  const openEditor = async (link: string): Promise<void> => {
    await user.navigate("#/playground");
    await user.click(link);
    await page.until("document.querySelector('.cm-content')");
  };
  const createFromYaml = async (yaml: string): Promise<void> => {
    await user.edit(yaml);
    await user.click("Apply");
  };
  const minutesAhead = async (): Promise<number> => {
    await page.until("document.querySelector('.cluster-controls > button:enabled')");
    return page.evaluate(
      "(Date.parse(document.querySelector('header time').dateTime) - Date.now()) / 60_000",
    );
  };

  test("starts the sample application, and requests only its own files", async () => {
    await waitForPods(page, SAMPLE_PODS, /Running/);
    await page.waitForText("Works offline");
    expect(new Set(requestedPaths)).toEqual(
      new Set([...files.keys()].filter((path) => !path.startsWith("manual/"))),
    );
    await saveScreenshots(page, "start");
  });

  test("links to the manual, whose links lead to its own pages", async () => {
    const links = await page.evaluate<string[]>(
      `[...document.querySelectorAll(".introduction p a")].map((a) => a.getAttribute("href"))`,
    );
    expect(links.map((path) => files.has(path))).toEqual([true, true]);
    expect(files.get("manual/docs/README.html")).toContain('href="tutorial.html"');
    expect(files.has("manual/docs/tutorial.html")).toBe(true);
    expect(files.get("manual/THIRD-PARTY-NOTICES.txt")).toContain("\npreact ");
  });

  test("deploys, exposes, scales, updates to a bad image and rolls back without YAML, and shows the kubectl commands", async () => {
    await walkThroughBasics(page);
    await user.navigate("#/services/default/demo");
    await page.waitForText("8080");
    await user.navigate("#/deployments.apps/default/demo");
    await user.clickAndConfirm("Delete");
    await user.navigate("#/playground");
    await waitForPods(page, SAMPLE_PODS, /./);
  });

  test("offline, creates a Deployment and a CRD whose CEL rule is enforced", async () => {
    await host.stop(true);
    await (await page.context().newCDPSession(page)).send("Network.clearBrowserCache");
    await openEditor("Create from YAML");
    await user.click("Apply");
    await page.waitForText("3/3 ready");
    await openEditor("Create from YAML");
    await createFromYaml(
      deploymentYaml.replace(
        "  name: hello\nspec:",
        "  name: hello\n  labels: { pasted: twice }\nspec:",
      ),
    );
    await user.click("Confirm");
    await page.until("location.hash.endsWith('/hello')");
    await page.waitForText("twice");
    await openEditor("Try a CRD");
    await user.click("Apply");
    await page.until(
      "document.querySelector('.problems')?.textContent.includes('min must not exceed max')",
    );
    await saveScreenshots(page, "editor");
    await createFromYaml(crdYaml.replace("max: 3", "max: 8"));
    await page.waitForText("Pool workers in default.");
  });

  test("offline, draws the applications, and marks a policy and a changed class", async () => {
    const ingress = (className: string): string => `apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: web}
spec: {ingressClassName: ${className}, defaultBackend: {service: {name: web, port: {number: 80}}}}`;
    const policy = `apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: web}
spec: {podSelector: {}}`;
    for (const [yaml, exists, marks] of [
      [ingress("kubun"), false, ""],
      [ingress("nginx"), true, "Ingress web to IngressClass nginx"],
      [ingress("kubun"), true, ""],
      [policy, false, "Service web to Deployment web"],
    ] as const) {
      await openEditor("Create from YAML");
      await createFromYaml(yaml);
      if (exists) await user.click("Confirm");
      await page.until("location.hash.endsWith('/web')");
      await user.click("Applications");
      await page.waitForText("6 Running");
      await user.fill("input[type=search]", "web");
      await page.until(
        `[...document.querySelectorAll(".mark")].map((mark) => mark.ariaLabel).join() === "${marks}"`,
      );
    }
    await saveScreenshots(page, "applications");
  });

  test("offline, moves the pods of a stopped node when the clock advances, and explains why", async () => {
    await user.navigate("#/playground");
    await waitForPods(page, 1, /hello.*Running/, "simulated-0");
    await user.click("Stop simulated-0");
    await page.waitForText("Stopped.");
    await user.click("+1 min");
    await page.waitForText("Its pods tolerate that for another");
    await user.click("Skip 7 minutes");
    await waitForPods(page, 1, /hello.*Terminating/, "simulated-0");
    await waitForPods(page, 12, /(hello|web|checkout).*Running/);
    await waitForPods(page, 0, /Running/, "simulated-0");
    await page.waitForText("Its pods were evicted.");
    expect(await minutesAhead()).toBeGreaterThan(5);
    await saveScreenshots(page, "evicted");
  });

  test("offline, schedules waiting pods on an added node", async () => {
    await user.click("Scale web to 13");
    await page.waitForText("Waiting for a node");
    await page.waitForText("2 Insufficient cpu");
    await saveScreenshots(page, "waiting");
    expect(await user.accessibilityProblems({})).toEqual([]);
    await user.click("Add a node");
    await waitForPods(page, 13, /web.*Running/);
    await waitForPods(page, 1, /log-agent.*Running/, "added-1");
    await saveScreenshots(page, "added");
  });

  test("offline, has the same objects, stopped node and time after a reload", async () => {
    const before = await page.evaluate<string[]>(podTexts(/./));
    await reload(page);
    await waitForPods(page, before.length, /./);
    expect(await page.evaluate<string[]>(podTexts(/./))).toEqual(before);
    expect(await minutesAhead()).toBeGreaterThan(5);
    await user.click("Start simulated-0");
    await waitForPods(page, 0, /Terminating/);
    await user.navigate("#/pools.example.com/default/workers/yaml");
    await page.waitForText("max: 8");
  });

  test("offline, shows a pod's scheduling and logs, and explains why it has no terminal", async () => {
    await user.navigate("#/playground");
    await waitForPods(page, 3, /hello/);
    await user.click(await page.evaluate(`${podTexts(/hello/)}[0]`));
    await page.waitForText("Scheduled on");
    await saveScreenshots(page, "scheduling");
    await page.waitForText("Simulated: no container runs");
    await user.click("Logs");
    await page.waitForText("Hello from your browser");
    await user.click("Terminal");
    await page.waitForText("only simulates containers");
    expect(await page.evaluate<string>("document.body.innerText")).not.toContain("History");
  });

  test("offline, does not bring back a deleted node on a reload", async () => {
    await user.navigate("#/nodes/-/simulated-2");
    await user.clickAndConfirm("Delete");
    await user.navigate("#/playground");
    await reload(page);
    await user.navigate("#/nodes");
    await page.waitForText("simulated-1");
    expect(await page.innerText(".rows")).not.toContain("simulated-2");
  });

  test("does not let the cluster call a webhook", async () => {
    let connections = 0;
    using webhook = Bun.listen({
      hostname: "127.0.0.1",
      port: 0,
      socket: { open: () => void connections++, data: (socket) => void socket.end() },
    });
    await openEditor("Create from YAML");
    await createFromYaml(`apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: { name: outside }
webhooks:
  - name: outside.example.com
    clientConfig: { url: "https://127.0.0.1:${webhook.port}/" }
    rules: [{ operations: ["*"], apiGroups: [apps], apiVersions: [v1], resources: [deployments] }]
    admissionReviewVersions: [v1]
    sideEffects: None`);
    await page.until("location.hash.endsWith('/outside')");
    await openEditor("Create from YAML");
    await user.click("Apply");
    await page.waitForText("failed calling webhook");
    expect(connections).toBe(0);
  });

  test("keeps a second tab waiting through a reset, and hands it the new cluster when the first tab leaves", async () => {
    await using second = await page.openTab(url.href);
    await second.waitForText("running in another tab");
    await saveScreenshots(second, "second-tab");
    await page.bringToFront();
    await user.clickAndConfirm("Reset");
    await waitForPods(page, SAMPLE_PODS, /./);
    await waitForPods(page, SAMPLE_PODS, /Running/);
    expect(await minutesAhead()).toBeLessThan(1);
    const pods = await page.evaluate<string[]>(podTexts(/./));
    await page.goto(`${url}?temporary`);
    await page.waitForText("Not saved");
    await second.bringToFront();
    await waitForPods(second, SAMPLE_PODS, /Running/);
    expect(await second.evaluate<string[]>(podTexts(/./))).toEqual(pods);
  });

  test.skipIf(lacks(exhaustive))(
    "in test:all, picks up a new build with one reload, and then runs that build offline",
    async () => {
      const renamed = (text: string): string =>
        text.replace(/\b(chunk|index)-(\w{8}\.(js|css))/g, "new-$1-$2");
      const newBuild = new Map(
        [...files].map(([path, text]) => [
          renamed(path),
          renamed(text).replace("Nodes and their pods", "New build"),
        ]),
      );
      host = serveSite(newBuild, { basePath: BASE_PATH, port: Number(url.port) });
      await reload(page);
      await page.waitForText("New build");
      await page.evaluate(
        "navigator.serviceWorker.ready.then((ready) => { window.registration = ready })",
      );
      await page.until("registration.waiting");
      await host.stop(true);
      await reload(page);
      await page.waitForText("New build");
      await openEditor("Try a CRD");
    },
  );

  test.skipIf(lacks(exhaustive, FIREFOX))(
    "in test:all, the basic steps work in Firefox",
    async () => {
      await using ownHost = serveSite(files);
      await using firefox = await openFirefox(ownHost.url.href);
      await waitForPods(firefox, SAMPLE_PODS, /Running/);
      await walkThroughBasics(firefox);
    },
  );

  test.skipIf(lacks(exhaustive))(
    "in test:all, runs in memory on plain HTTP, which has no service workers and no Web Locks",
    async () => {
      await using insecureHost = serveSite(files);
      await using tab = await page.openTab(`http://insecure.test:${insecureHost.port}/index.html`);
      await waitForPods(tab, SAMPLE_PODS, /Running/);
      await tab.waitForText("Not saved");
      await tab.waitForText("Not available offline");
      await saveScreenshots(tab, "insecure");
    },
  );
});

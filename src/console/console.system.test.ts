// Drives the console in Chromium. Tests that need a whole cluster are in
// test/e2e/console/console.test.ts.
//
// @on-deno a user without a stored token signs in

import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startKubelet } from "../apiserver/grpc/testing/kubelet.ts";
import { startApiServer, type TestApiServer } from "../testing/api-server.ts";
import { type BrowserPage, openPage } from "../testing/browser.ts";
import { executable } from "../testing/executable.ts";
import { lacks } from "../testing/needs.ts";
import { eventually, untilTrue } from "../testing/until.ts";
import { CLUSTER_INFO_PATH } from "./protocol.ts";
import { type ConsoleCommand, startConsoleCommand } from "./testing/command.ts";
import { picture, type User, userOf } from "./testing/user.ts";

const ACCOUNTS = "/api/v1/namespaces/kube-system/serviceaccounts";
const historyDir = mkdtempSync(join(tmpdir(), "kubun-history-"));
let s: TestApiServer;
let shipped: ConsoleCommand;
let kubelet: Awaited<ReturnType<typeof startKubelet>>;
const startCommand = async (): Promise<ConsoleCommand> =>
  startConsoleCommand([
    executable,
    "console",
    `--kubeconfig=${await s.kubeconfigFor("ann", "system:masters")}`,
  ]);

beforeAll(async () => {
  s = await startApiServer({
    // The API server has no controllers, so that tests can write statuses. The page is the one
    // built into the executable.
    async console({ target }) {
      // The command asks this server for the cluster's facts.
      if (target === CLUSTER_INFO_PATH)
        return {
          status: 200,
          headers: { "content-type": "application/json" },
          body: '{"name": "dev"}',
        };
      const response = await fetch(new URL(target, shipped.signInUrl), {
        headers: { "accept-encoding": "identity" },
      });
      const headers = Object.fromEntries(
        [...response.headers].filter(([name]) => /^content-(type|security-policy)$/.test(name)),
      );
      return { status: response.status, headers, body: await response.bytes() };
    },
    history: { dir: historyDir, maxBytes: 2 ** 24 },
    tokens: [
      { token: "ann-1", user: "ann", groups: ["system:masters"] },
      { token: "bob-1", user: "bob", groups: [] },
    ],
  });
  kubelet = await startKubelet(s);
  shipped = await startCommand();
});
afterAll(async () => {
  await shipped?.[Symbol.asyncDispose]();
  await kubelet?.[Symbol.asyncDispose]();
  await s?.[Symbol.asyncDispose]();
  rmSync(historyDir, { recursive: true });
});

describe.skipIf(lacks("chromium"))("in a browser", () => {
  let page: BrowserPage;
  let user: User;
  beforeAll(async () => {
    page = await openPage(`${s.server}/console/`);
    user = userOf(page);
  });
  afterAll(async () => {
    await page?.[Symbol.asyncDispose]();
  });

  const type = (text: string) => page.keyboard.insertText(text);
  const press = (key: string) => user.press(key);
  const shows = (text: string) => page.waitForText(text);
  /** Selects the last word of a line of the manifest editor. */
  const select = async (word: string) => {
    await page.locator(".cm-line", { hasText: word }).click();
    await user.press("End", "Control+Shift+ArrowLeft");
  };
  const go = (hash: string) => user.navigate(hash);
  /** Opens the overview with another token. */
  const reloadAs = async (token: string) => {
    await page.evaluate(`sessionStorage.setItem("kubun-token", "${token}"); location.hash = "#/"`);
    await page.reload();
  };
  const hashIs = (hash: string) => page.until(`location.hash === ${JSON.stringify(hash)}`);
  const read = async (path: string) => (await s.call("GET", path)).body;
  const create = async (path: string, object: object) => {
    const { code, body } = await s.call("POST", path, object);
    if (code !== 201) throw new Error(body.message);
    return body;
  };
  const setStatus = (path: string, status: object) =>
    s.call("PATCH", `${path}/status`, { status }, "application/merge-patch+json");
  const containers = [{ name: "c", image: "app:1" }];

  test("a user without a stored token signs in by entering one", async () => {
    await user.waitForLoad();
    await shows("Cluster dev");
    for (const [token, then] of [
      ["wrong", "The token is not valid"],
      ["ann…", "A token cannot contain “…”"],
      ["ann-1", "Overview"],
    ] as const) {
      await user.fill("#token", token);
      await press("Enter");
      await shows(then);
    }
    await shows("ann");
  });

  test("a table of a custom kind is found by its short name, follows the cluster, and is filtered", async () => {
    await s.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
      metadata: { name: "marks.example.com" },
      spec: {
        group: "example.com",
        scope: "Namespaced",
        names: { plural: "marks", kind: "Mark", shortNames: ["mk"] },
        versions: [
          {
            name: "v1",
            served: true,
            storage: true,
            additionalPrinterColumns: [
              ...["Color", "Every", "Kubernetes"].map((name) => ({
                name,
                type: "string",
                jsonPath: `.${name.toLowerCase()}`,
              })),
              { name: "Age", type: "date", jsonPath: ".since" },
            ],
            schema: {
              openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true },
            },
          },
        ],
      },
    });
    const marks = "/apis/example.com/v1/namespaces/default/marks";
    await untilTrue(
      async () =>
        (await s.call("POST", marks, { metadata: { name: "first" }, color: "red" })).code === 201,
    );
    await page.reload();
    await page.until("document.body.innerText.includes('Nodes\\n1')");
    await press(":");
    await page.until("document.activeElement.matches('dialog input')");
    await type("mk");
    await press("Enter");
    await shows("red");
    await s.call("POST", marks, { metadata: { name: "second" }, color: "blue" });
    await shows("blue");
    await press("/");
    await type("blue");
    await page.until("!document.body.innerText.includes('first')");
    await shows("1 of 2");
    await page.focus(".rows");
    await press("ArrowDown");
    await press("Enter");
    await page.until("location.hash === '#/marks.example.com/default/second'");
    await shows("Created");
    await s.call("DELETE", `${marks}/second`);
    await shows("This Mark was deleted.");
  });

  test("a custom resource's columns sort, filter and age as they are defined", async () => {
    const marks = "/apis/example.com/v1/namespaces/kube-public/marks";
    const since = new Date(Date.now() - 30.5 * 86_400_000).toISOString();
    for (const [name, every, kubernetes] of [
      ["a", "1m", "1.30"],
      ["b", "500ms", "1.3"],
      ["c", "30s", "1.9"],
    ])
      await create(marks, { metadata: { name }, every, kubernetes, since });
    await using tab = await page.openTab(page.url());
    await userOf(tab).signIn("ann-1");
    for (const [query, names] of [
      ["sort=Every", ["b", "c", "a"]],
      ["filter=kubernetes%3D1.30", ["a"]],
      ["filter=age%3D30d", ["a", "b", "c"]],
    ] as const) {
      await userOf(tab).navigate(`#/marks.example.com?namespace=kube-public&${query}`);
      await eventually(async () =>
        expect(await tab.locator(".rows a").allTextContents()).toEqual([...names]),
      );
    }
    expect((await read(`${marks}/a`)).kubernetes).toBe("1.30");
  });

  test("a YAML edit is applied after its dry run was reviewed", async () => {
    const maps = "/api/v1/namespaces/default/configmaps";
    await s.call("POST", maps, { metadata: { name: "settings" }, data: { color: "red" } });
    await go("#/configmaps/default/settings/yaml");
    await shows("color: red");
    await select("red");
    await type("green");
    await press("Control+Enter");
    await shows("-   color: red");
    await shows("+   color: green");
    expect((await s.call("GET", `${maps}/settings`)).body.data).toEqual({ color: "red" });
    await press("Control+Enter");
    await shows("Applied.");
    expect((await s.call("GET", `${maps}/settings`)).body.data).toEqual({ color: "green" });
  });

  test("an edit is merged with a concurrent change", async () => {
    const path = "/api/v1/namespaces/default/configmaps/settings";
    await select("green");
    await type("blue");
    await s.call("PATCH", path, { data: { size: "large" } }, "application/merge-patch+json");
    await press("Control+Enter");
    await shows("+   color: blue");
    await press("Control+Enter");
    await shows("Applied.");
    expect((await s.call("GET", path)).body.data).toEqual({ color: "blue", size: "large" });
  });

  test("an object is created from YAML", async () => {
    await go("#/configmaps");
    await page.click(".bar a");
    await page.until("document.querySelector('.cm-content')");
    await user.click("Apply");
    await shows("name or generateName is required");
    await page.click(".cm-content");
    await press("Control+End");
    await type("made\nbina");
    // Completions come from the cluster's OpenAPI documents.
    await shows("binaryData");
    await press("Escape");
    for (let i = 0; i < 4; i++) await press("Backspace");
    await type("data: {a: b}");
    await user.click("Apply");
    await page.until("location.hash === '#/configmaps/default/made'");
    expect((await s.call("GET", "/api/v1/namespaces/default/configmaps/made")).body.data).toEqual({
      a: "b",
    });
  });

  test("a CRD and a List of its objects are created together, and a second attempt creates only what failed", async () => {
    const schema = "{openAPIV3Schema: {type: object, properties: {size: {type: integer}}}}";
    const manifest = (field: string) => `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: boxes.example.com}
spec: {group: example.com, scope: Cluster, names: {plural: boxes, kind: Box}, versions: [{name: v1, served: true, storage: true, schema: ${schema}}]}
---
apiVersion: v1
kind: List
items:
- {apiVersion: example.com/v1, kind: Box, metadata: {name: a}}
- apiVersion: example.com/v1
  kind: Box
  metadata: {name: b}
  ${field}: 2
`;
    await go("#/configmaps?new=");
    await page.until("document.querySelector('.cm-content')");
    for (const [field, outcome] of [
      ["weight", 'Line 13: unknown field "weight"'],
      ["size", "Applied CustomResourceDefinition boxes.example.com, Box a, Box b."],
    ] as const) {
      await user.edit(manifest(field));
      await user.click("Apply");
      await shows(outcome);
    }
    expect((await read("/apis/example.com/v1/boxes/b")).size).toBe(2);
  });

  test("a summary shows boolean fields, and omits empty sections", async () => {
    const spec = { policyTypes: ["Ingress"], podSelector: {} };
    await s.call("POST", "/apis/networking.k8s.io/v1/namespaces/kube-public/networkpolicies", {
      metadata: { name: "bare" },
      spec,
    });
    await go("#/networkpolicies.networking.k8s.io/kube-public/bare");
    await shows("Created");
    expect(
      await page.evaluate(
        "[...document.querySelectorAll('.summary h2')].map((h) => h.textContent)",
      ),
    ).not.toContain("Spec");
    const nonRootSpec = {
      securityContext: { runAsNonRoot: true },
      containers: [{ name: "c", image: "i" }],
    };
    await s.call("POST", "/api/v1/namespaces/default/pods", {
      metadata: { name: "careful" },
      spec: nonRootSpec,
    });
    await go("#/pods/default/careful");
    await shows("runAsNonRoot=true");
    await s.call("DELETE", "/api/v1/namespaces/default/pods/careful");
  });

  test("deleting an object needs confirmation", async () => {
    const path = "/api/v1/namespaces/default/configmaps/old";
    await s.call("POST", "/api/v1/namespaces/default/configmaps", { metadata: { name: "old" } });
    await go("#/configmaps/default/old");
    await shows("Created");
    await user.click("Delete");
    await shows("In cluster dev, namespace default");
    await user.click("Cancel");
    await page.until("!document.querySelector('dialog')");
    expect((await s.call("GET", path)).code).toBe(200);
    await user.clickAndConfirm("Delete");
    await shows("This ConfigMap was deleted.");
    expect((await s.call("GET", path)).code).toBe(404);
  });

  test("the timeline leads to the diffs of an object that was deleted", async () => {
    const path = "/api/v1/namespaces/default/configmaps";
    await create(path, { metadata: { name: "weather" }, data: { sky: "blue" } });
    await s.call(
      "PATCH",
      `${path}/weather`,
      { data: { sky: "gray" } },
      "application/merge-patch+json",
    );
    await s.call("DELETE", `${path}/weather`);
    await go("#/history");
    await shows("data.sky");
    await user.click("configmaps / default / weather");
    for (const text of ["by kubernetes-admin", "-   sky: blue", "+   sky: gray"]) await shows(text);
    expect(await user.accessibilityProblems({})).toEqual([]);
  });

  test("a viewer's timeline says who changed which field, and why it has no values", async () => {
    const rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces/default";
    const metadata = { name: "maps" };
    const rules = [{ apiGroups: [""], resources: ["configmaps"], verbs: ["get", "list"] }];
    await create(`${rbac}/roles`, { metadata, rules });
    await create(`${rbac}/rolebindings`, {
      metadata,
      roleRef: { kind: "Role", name: "maps" },
      subjects: [{ kind: "User", name: "bob" }],
    });
    await using tab = await page.openTab(
      new URL("#/configmaps/default/settings/history", page.url()).href,
    );
    await userOf(tab).signIn("bob-1");
    for (const text of ["by ann", "data.color", "The values are shown only to users who may"])
      await tab.waitForText(text);
    await picture(tab, "withheld");
    expect(await tab.locator(".timeline :is(.difference, [role=alert])").count()).toBe(0);
    await s.call("DELETE", `${rbac}/rolebindings/maps`);
  });

  /** Returns the token of a new ServiceAccount of kube-system, which is an administrator. */
  const adminToken = async (name: string): Promise<string> => {
    await create(ACCOUNTS, { metadata: { name } });
    await create("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", {
      metadata: { name },
      roleRef: { kind: "ClusterRole", name: "cluster-admin" },
      subjects: [{ kind: "ServiceAccount", namespace: "kube-system", name }],
    });
    return (await create(`${ACCOUNTS}/${name}/token`, { spec: {} })).status.token;
  };

  test("the history of a namespace shows the ServiceAccount that deleted it", async () => {
    const headers = { authorization: `Bearer ${await adminToken("admin-user")}` };
    await create("/api/v1/namespaces", { metadata: { name: "gone" } });
    await create("/api/v1/namespaces/gone/configmaps", { metadata: { name: "lost" } });
    for (const path of ["gone/configmaps/lost", "gone"])
      await fetch(`${s.server}/api/v1/namespaces/${path}`, {
        method: "DELETE",
        headers,
        tls: { ca: s.ca },
      });
    expect((await read("/api/v1/namespaces/gone")).status.phase).toBe("Terminating");
    await go("#/?namespace=gone");
    await go("#/history");
    await eventually(async () =>
      expect(
        await page
          .locator(".timeline li", { hasText: "admin-user" })
          .locator("a")
          .allTextContents(),
      ).toEqual(["namespaces / gone", "configmaps / gone / lost"]),
    );
    await picture(page, "history");
    await go("#/");
  });

  /** Opens a terminal and starts the draft of a Secret. Resolves when the shell's socket closes. */
  async function startWork(tab: BrowserPage): Promise<{ closed: Promise<unknown> }> {
    const socket = tab.waitForEvent("websocket");
    await userOf(tab).navigate("#/pods/default/p/terminal");
    const closed = (await socket).waitForEvent("close");
    await tab.click(".shell");
    await tab.keyboard.type("x");
    await tab.waitForText("got x");
    await userOf(tab).navigate("#/secrets?new=&filter=private");
    await userOf(tab).edit("hunter2");
    await tab.waitForText("Unsaved");
    return { closed };
  }

  test("when a token is revoked, the next user of the tab gets neither shell nor draft", async () => {
    await using tab = await page.openTab(page.url());
    await userOf(tab).signIn(await adminToken("leaving"));
    const { closed } = await startWork(tab);
    const shells = kubelet.commands.length;
    await s.call("DELETE", `${ACCOUNTS}/leaving`);
    await closed;
    await tab.waitForText("The token is not valid");
    await userOf(tab).signIn("bob-1");
    await userOf(tab).navigate("#/secrets?new=");
    await tab.waitForText("kind: Secret");
    expect(await tab.innerText("body")).not.toMatch(/hunter2|Unsaved|Terminal/);
    expect(kubelet.commands).toHaveLength(shells);
  });

  test("Sign out with a token ends a copy of the tab, and one that was away", async () => {
    await using tab = await page.openTab(page.url());
    await userOf(tab).signIn(await adminToken("copied"));
    const stored = await tab.evaluate<string>("JSON.stringify(sessionStorage)");
    const restore = `Object.assign(sessionStorage, ${stored}); location.reload()`;
    await using copy = await page.openTab(tab.url());
    await copy.waitForText("bearer token");
    await copy.evaluate(restore);
    await copy.waitForText("Sign out");
    const { closed } = await startWork(copy);
    await userOf(tab).click("Sign out");
    await closed;
    await copy.waitForText("bearer token");
    await Promise.all([copy.waitForEvent("load"), copy.evaluate(restore)]);
    await copy.waitForText("bearer token");
    expect(await copy.evaluate("sessionStorage.length")).toBe(0);
    // Another user's tab stays.
    await shows("Sign out");
  });

  test("a pod has a log and an interactive terminal", async () => {
    await go("#/pods/default/p/logs");
    await shows("first\nsecond");
    await go("#/pods/default/p/terminal");
    await page.until("document.activeElement.closest('.shell')");
    await press("x");
    await shows("got x");
  });

  test("the console explains a pod's scheduling and reachability, and draws the network", async () => {
    const pods = "/api/v1/namespaces/default/pods";
    await s.call(
      "PATCH",
      `${pods}/p/status`,
      { status: { podIP: "10.0.0.1", podIPs: [{ ip: "10.0.0.1" }] } },
      "application/merge-patch+json",
    );
    await s.call("POST", "/apis/networking.k8s.io/v1/namespaces/default/networkpolicies", {
      metadata: { name: "quiet" },
      spec: { podSelector: {}, policyTypes: ["Egress"] },
    });
    await go("#/pods/default/p/placement");
    await shows("Scheduled on n.");
    await go("#/reachability");
    await page.until("document.querySelector('[name=from]')");
    for (const [name, value] of Object.entries({
      from: "default/p",
      to: "192.0.2.1",
      port: "443",
    })) {
      await page.click(`[name=${name}]`);
      await type(value);
    }
    await press("Enter");
    await shows("may not reach");
    await shows("no rule of NetworkPolicy default/quiet allows it");
    await go("#/network");
    await shows("n\nNotReady");
  });

  test("a user with limited permissions sees what is forbidden", async () => {
    await s.call("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", {
      metadata: { name: "bob" },
      roleRef: {
        apiGroup: "rbac.authorization.k8s.io",
        kind: "ClusterRole",
        name: "system:node-proxier",
      },
      subjects: [{ apiGroup: "rbac.authorization.k8s.io", kind: "User", name: "bob" }],
    });
    await reloadAs("bob-1");
    await shows("Your permissions limit these checks");
    await shows("Nodes\n1");
    await go("#/nodes/-/n");
    const disabledReasons = [
      "You may not patch nodes.",
      "You may not create pods/eviction.",
      "You may not delete nodes.",
    ];
    await page.until(
      `[...document.querySelectorAll("button:disabled")].map((b) => b.title).join() === "${disabledReasons}"`,
    );
    await reloadAs("ann-1");
    await shows("Pods\n1");
  });

  test("the sidebar has every category and a new CRD, and a phone reaches it by the menu", async () => {
    const titles = `[...document.querySelectorAll("#sidebar > details > summary")].map((one) => one.textContent)`;
    expect(await page.evaluate<string[]>(titles)).toEqual([
      "Cluster",
      "Workloads",
      "Networking",
      "Configuration",
      "Storage",
      "Access control",
      "Custom resources",
      "Other",
    ]);
    await page.setViewportSize({ width: 390, height: 844 });
    const isVisible = "document.querySelector('#sidebar').checkVisibility()";
    await page.until(`!${isVisible}`);
    await user.click("Menu");
    await page.until(isVisible);
    for (const group of ["Custom resources", "example.com"])
      await user.click(page.locator("#sidebar summary", { hasText: group }));
    await user.click("Marks");
    await hashIs("#/marks.example.com?filter=blue");
    await page.until(`!${isVisible}`);
    await go("#/pods");
    await page.until(
      "document.querySelector('.rows .badge').getBoundingClientRect().right <= innerWidth",
    );
    await page.setViewportSize({ width: 1280, height: 800 });
  });

  test("the namespace, the filter and the order are in the URL, and survive navigation", async () => {
    await go("#/configmaps");
    await page.until("document.querySelector('#namespace').options.length > 1");
    await user.fill("#namespace", "default");
    await user.fill("input[type=search]", "sett");
    await user.click("Age");
    const list = "#/configmaps?namespace=default&filter=sett&sort=Age";
    await hashIs(list);
    await user.click("settings");
    await shows("Immutable");
    await page.goBack();
    await hashIs(list);
    await page.until("document.querySelector('input[type=search]').value === 'sett'");
    await user.click("Nodes");
    await hashIs("#/nodes");
    await page.reload();
    await user.click("Services");
    await hashIs("#/services?namespace=default");
    await user.click(page.locator("#sidebar summary", { hasText: "Configuration" }));
    await user.click("ConfigMaps");
    await hashIs(list);
    await go("#/pods");
    await page.until("document.querySelector('#namespace').value === ''");
  });

  test("an event links to its object and shows its whole message", async () => {
    const message = `${"long ".repeat(100)}end`;
    const involvedObject = { apiVersion: "v1", kind: "Pod", namespace: "default", name: "p" };
    await create("/api/v1/namespaces/default/events", {
      metadata: { name: "e" },
      involvedObject,
      type: "Warning",
      reason: "Test",
      message,
    });
    await go("#/events");
    await shows(message);
    expect(
      await page.evaluate<boolean>(
        "(({ scrollWidth, clientWidth }) => scrollWidth <= clientWidth)(document.querySelector('td.message'))",
      ),
    ).toBe(true);
    await user.click("p");
    await hashIs("#/pods/default/p");
  });

  test("a pod that is Running between two crashes is not green, in the list or on its page", async () => {
    const lastState = {
      terminated: { exitCode: 137, reason: "OOMKilled", finishedAt: new Date().toISOString() },
    };
    const status = {
      name: "c",
      image: "x",
      imageID: "",
      ready: true,
      restartCount: 4,
      state: { running: {} },
      lastState,
    };
    await setStatus("/api/v1/namespaces/default/pods/p", {
      phase: "Running",
      conditions: [{ type: "Ready", status: "True" }],
      containerStatuses: [status],
    });
    await shows(
      "Container c ran out of memory (OOMKilled, exit code 137) and was restarted 4 times",
    );
    await shows("first\nsecond");
    expect(await page.evaluate<number>("document.querySelectorAll('main .good').length")).toBe(0);
    await go("#/pods");
    await page.until("document.querySelector('.rows .badge.busy')?.textContent === 'Running'");
  });

  test("a Secret's value is not in the page until it is revealed", async () => {
    const annotations = { "kubectl.kubernetes.io/last-applied-configuration": "pässword" };
    await create("/api/v1/namespaces/default/secrets", {
      metadata: { name: "s", annotations },
      stringData: { key: "pässword" },
    });
    await go("#/secrets/default/s");
    await shows("Reveal");
    expect(await page.evaluate<string>("document.body.innerHTML")).not.toContain("pässword");
    await user.click("Reveal key");
    await shows("pässword");
    await user.click("Hide key");
    await page.until("!document.body.innerHTML.includes('pässword')");
  });

  test("a Service links to its own address, never to the API server's proxy", async () => {
    const { spec } = await create("/api/v1/namespaces/default/services", {
      metadata: { name: "web" },
      spec: { selector: { app: "web" }, ports: [{ port: 81 }] },
    });
    await go("#/services/default/web");
    await shows("kubectl port-forward -n default service/web 8081:81");
    const links = `[...document.querySelectorAll("main a:not([href^='#'])")].map((a) => a.href)`;
    expect(await page.evaluate<string[]>(links)).toEqual([`http://${spec.clusterIP}:81/`]);
  });

  test("a Deployment is scaled, and cannot be restarted or rolled back until it is resumed", async () => {
    const labels = { app: "web" };
    const spec = {
      paused: true,
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { containers } },
    };
    const path = "/apis/apps/v1/namespaces/default/deployments";
    await create(path, { metadata: { name: "web" }, spec });
    await go("#/deployments.apps/default/web");
    await user.click("Scale");
    await page.until("document.querySelector('dialog input').value === '1'");
    await user.fill("dialog input", "0");
    await user.click("Scale");
    await shows("Set to 0 replicas.");
    expect(
      await page.evaluate<string>(
        `[...document.querySelectorAll("button:disabled")].map((b) => b.textContent).join()`,
      ),
    ).toBe("Restart,Roll back");
    await user.clickAndConfirm("Resume");
    expect((await read(`${path}/web`)).spec).toMatchObject({ replicas: 0 });
    await user.click("Roll back");
    await shows("There is no earlier revision.");
    await user.click("Cancel");
  });

  test("a CronJob is suspended, resumed and triggered as kubectl does it", async () => {
    const jobTemplate = {
      metadata: { labels: { team: "a" } },
      spec: { template: { spec: { restartPolicy: "Never", containers } } },
    };
    // The longest name that a CronJob can have.
    const name = "c".repeat(52);
    const path = "/apis/batch/v1/namespaces/default";
    const { metadata } = await create(`${path}/cronjobs`, {
      metadata: { name },
      spec: { schedule: "@daily", jobTemplate },
    });
    await go(`#/cronjobs.batch/default/${name}`);
    for (const [verb, suspend] of [
      ["Suspend", true],
      ["Resume", false],
    ] as const) {
      await user.clickAndConfirm(verb);
      expect((await read(`${path}/cronjobs/${name}`)).spec.suspend).toBe(suspend);
    }
    await user.clickAndConfirm("Trigger");
    const [job] = (await read(`${path}/jobs`)).items;
    expect(job.metadata).toMatchObject({
      labels: { team: "a" },
      annotations: { "cronjob.kubernetes.io/instantiate": "manual" },
      ownerReferences: [{ kind: "CronJob", uid: metadata.uid, controller: true }],
    });
    await hashIs(`#/jobs.batch/default/${job.metadata.name}`);
    // With the API's default policy for Jobs, it would wait for the garbage collector to orphan its
    // pods.
    await user.clickAndConfirm("Delete");
    expect((await read(`${path}/jobs`)).items).toEqual([]);
  });

  test("a drain needs consent for unmanaged pods, and waits for a PodDisruptionBudget", async () => {
    await create("/api/v1/nodes", { metadata: { name: "old" } });
    const [pods, budgets] = [
      "/api/v1/namespaces/default/pods",
      "/apis/policy/v1/namespaces/default/poddisruptionbudgets",
    ];
    const labels = { app: "guarded" };
    await create(pods, {
      metadata: { name: "guarded", labels },
      spec: { nodeName: "old", terminationGracePeriodSeconds: 0, containers },
    });
    await setStatus(`${pods}/guarded`, {
      phase: "Running",
      conditions: [{ type: "Ready", status: "True" }],
    });
    await create(pods, {
      metadata: { name: "x".repeat(63), annotations: { "kubernetes.io/config.mirror": "" } },
      spec: { nodeName: "old", containers },
    });
    await create(budgets, {
      metadata: { name: "one" },
      spec: { minAvailable: 1, selector: { matchLabels: labels } },
    });
    await setStatus(`${budgets}/one`, {
      observedGeneration: 1,
      currentHealthy: 1,
      desiredHealthy: 1,
      expectedPods: 1,
    });
    const isCordoned = async () => (await read("/api/v1/nodes/old")).spec.unschedulable === true;
    await go("#/nodes/-/old");
    await user.clickAndConfirm("Cordon");
    expect(await isCordoned()).toBe(true);
    await user.clickAndConfirm("Uncordon");
    expect(await isCordoned()).toBe(false);
    await user.click("Drain");
    await shows("Blocks the drain: has no controller");
    await page.until("document.querySelector('dialog [type=submit]').disabled");
    await picture(page, "drain");
    const overflow = (table: Element) => table.scrollWidth - table.parentElement!.clientWidth;
    expect(await page.locator("dialog table").evaluate(overflow)).toBe(0);
    await page.check("[name=force]");
    await user.click("Drain");
    await shows("Retrying: The disruption budget one needs 1 healthy pods");
    expect(await isCordoned()).toBe(true);
    await s.call("DELETE", `${budgets}/one`);
    await shows("Drained: 1 pod evicted.");
    expect((await s.call("GET", `${pods}/guarded`)).code).toBe(404);
  });

  test("a link of kubun console signs in once, and logs work through it", async () => {
    await using local = await startCommand();
    const url = local.signInUrl;
    await page.goto(url);
    await page.until(
      "location.protocol === 'http:' && document.querySelector('.user')?.textContent === 'ann'",
    );
    expect(await page.evaluate<string>("location.hash")).toBe("#/");
    const many = Array.from({ length: 8 }, (_, i) => ({ name: `c${i}`, image: "x" }));
    await create("/api/v1/namespaces/default/pods", {
      metadata: { name: "many" },
      spec: { nodeName: "n", containers: many },
    });
    await go("#/pods/default/many/logs");
    for (const { name } of many) await shows(`${name} second`);
    await user.fill("input[type=search]", "c7 fir");
    await page.until("document.querySelector('.log').innerText === 'c7 first'");
    await user.click("Sign out");
    await shows("press Enter in the terminal");
    await page.goto(url);
    await shows("This sign-in link has expired or was already used.");
    expect(await user.accessibilityProblems({})).toEqual([]);
  });
});

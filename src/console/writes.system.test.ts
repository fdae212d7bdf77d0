// What the console says about a change, compared with what the cluster has. The API server has no
// controllers, so each test plays their part.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { connect } from "node:net";
import { startKubelet } from "../apiserver/grpc/testing/kubelet.ts";
import { startApiServer, type TestApiServer } from "../testing/api-server.ts";
import { type BrowserPage, openPage, phone } from "../testing/browser.ts";
import { executable } from "../testing/executable.ts";
import { lacks } from "../testing/needs.ts";
import { freePort } from "../testing/ports.ts";
import { eventually } from "../testing/until.ts";
import { startConsoleCommand } from "./testing/command.ts";
import { picture, type User, userOf } from "./testing/user.ts";

const CORE = "/api/v1/namespaces/default";
const MAPS = `${CORE}/configmaps`;
const APPS = "/apis/apps/v1/namespaces/default";
const containers = [{ name: "c", image: "app:1" }];

describe.skipIf(lacks("chromium"))("in a browser", () => {
  const resources = new AsyncDisposableStack();
  let s: TestApiServer;
  let kubelet: Awaited<ReturnType<typeof startKubelet>>;
  let page: BrowserPage;
  let user: User;
  beforeAll(async () => {
    s = resources.use(await startApiServer());
    kubelet = resources.use(await startKubelet(s));
    const kubeconfig = `--kubeconfig=${await s.kubeconfigFor("ann", "system:masters")}`;
    const command = resources.use(await startConsoleCommand([executable, "console", kubeconfig]));
    page = resources.use(await openPage(command.signInUrl));
    user = userOf(page);
    await user.waitForLoad();
  });
  afterAll(() => resources.disposeAsync());

  const shows = (text: string) => page.waitForText(text);
  const read = async (path: string) => (await s.call("GET", path)).body;
  const exists = async (path: string) => (await s.call("GET", path)).code === 200;
  const create = async (path: string, object: object) => {
    const { code, body } = await s.call("POST", path, object);
    if (code !== 201) throw new Error(body.message);
    return body;
  };
  const patch = async (path: string, change: object) => {
    const { code, body } = await s.call("PATCH", path, change, "application/merge-patch+json");
    if (code !== 200) throw new Error(body.message);
  };
  const templateOf = (app: string, image = "app:1") => ({
    metadata: { labels: { app } },
    spec: { containers: [{ name: "c", image }] },
  });
  const specOf = (app: string, image?: string) => ({
    selector: { matchLabels: { app } },
    template: templateOf(app, image),
  });
  /** Creates a Deployment, opens one of its tabs, and returns its path. */
  const openDeployment = async (name: string, tab = "summary") => {
    await create(`${APPS}/deployments`, { metadata: { name }, spec: specOf(name) });
    await user.navigate(`#/deployments.apps/default/${name}/${tab}`);
    await shows(tab === "yaml" ? `app: ${name}` : "Created");
    return `${APPS}/deployments/${name}`;
  };
  /** Replaces the rest of the editor's first line that has this key, and returns its number. */
  const setValue = async (key: string, value: string) => {
    const lines = page.locator(".cm-line");
    const index = (await lines.allTextContents()).findIndex((line) => line.includes(`${key}: `));
    await lines.nth(index).click();
    await user.press("Home", "Shift+End");
    await page.keyboard.insertText(`${key}: ${value}`);
    return index + 1;
  };
  const review = async () => {
    await user.click("Review changes");
    await page.locator(".difference").waitFor();
  };

  const applyAndConfirm = async (line: string) => {
    await user.click("Apply");
    await shows(line);
    await picture(page, "review");
    await user.click("Confirm");
    await shows("Applied ");
  };
  const shop = (port: number, mountPath: string, value = '"5"') => `apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      volumes: [{name: data, emptyDir: {}}]
      containers:
      - name: c
        image: app:1
        ports: [{containerPort: ${port}}]
        volumeMounts: [{name: data, mountPath: ${mountPath}}]
        env:
        - {name: WORKERS, value: ${value}}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec: {type: NodePort, ports: [{port: ${port}, nodePort: 30080}]}`;

  test("a second Apply shows its changes, and leaves only the new port and mount", async () => {
    const stored = async () => {
      const [{ ports, volumeMounts }] = (await read(`${APPS}/deployments/shop`)).spec.template.spec
        .containers;
      return [...ports, ...volumeMounts, ...(await read(`${CORE}/services/shop`)).spec.ports];
    };
    const expected = (port: number, mountPath: string) => [
      { containerPort: port },
      { mountPath },
      { port, nodePort: 30_080 },
    ];
    await user.navigate("#/deployments.apps?new=");
    await user.edit(shop(80, "/a"));
    await user.click("Apply");
    await shows("Applied Deployment shop in default, Service shop in default.");
    await user.edit(shop(81, "/b"));
    await user.click("Apply");
    await shows("Change Service shop in default");
    expect(await stored()).toMatchObject(expected(80, "/a"));
    await user.edit(shop(82, "/c"));
    expect(await page.locator(".review").count()).toBe(0);
    await applyAndConfirm("+         - containerPort: 82");
    expect(await stored()).toMatchObject(expected(82, "/c"));
    await s.call("DELETE", `${CORE}/services/shop`);
    await user.click("Apply");
    await eventually(async () => expect(await exists(`${CORE}/services/shop`)).toBe(true));
  });

  test("a number in place of a string is marked at its line, which the search finds", async () => {
    await user.edit(shop(83, "/c", "5"));
    await user.click("Apply");
    await shows(
      'Line 16: spec.template.spec.containers[0].env[0].value: must be a string; write "5"',
    );
    expect(await page.innerText(".cm-problem")).toContain("WORKERS");
    expect((await read(`${CORE}/services/shop`)).spec.ports[0].port).toBe(82);
    await user.click(page.locator(".cm-line").first());
    await user.press("Control+f");
    await page.keyboard.type("PORT:");
    await user.press("Enter");
    await shows("2 of 3");
    await picture(page, "mistake");
    await user.press("Escape");
    expect(await page.evaluate<string>("String(getSelection())")).toBe("port:");
    await user.click("Discard");
  });

  test("every object of a draft goes to the namespace that is shown", async () => {
    for (const name of ["c1", "c2"]) await create("/api/v1/namespaces", { metadata: { name } });
    await user.navigate("#/configmaps?namespace=c1&new=");
    await page.reload();
    await user.edit(textOf(["a", "b"]));
    await user.fill("#namespace", "c2");
    await user.navigate("#/configmaps?namespace=c2");
    await user.click("Create");
    await shows("in the namespace c2");
    await user.click("Apply");
    await shows("Applied ConfigMap a in c2, ConfigMap b in c2.");
    const { items } = await read("/api/v1/configmaps?fieldSelector=metadata.name=b");
    expect(items).toMatchObject([{ metadata: { namespace: "c2" } }]);
    await user.fill("#namespace", "");
  });

  test("a Secret's value is edited as text, and a word under data needs a confirmation", async () => {
    await user.navigate("#/secrets?new=");
    await user.edit("{apiVersion: v1, kind: Secret, metadata: {name: login}, data: {user: root}}");
    await user.click("Apply");
    await shows("data.user is read as base64");
    expect(await exists(`${CORE}/secrets/login`)).toBe(false);
    await user.edit(
      "{apiVersion: v1, kind: Secret, metadata: {name: login}, stringData: {user: root}}",
    );
    await user.click("Apply");
    await user.click("YAML");
    await user.click("Show as text");
    await shows("user: root");
    await setValue("user", "admin");
    await review();
    await shows("-   user: root\n+   user: admin");
    await picture(page, "secret");
    await user.click("Apply");
    await shows("Applied.");
    expect((await read(`${CORE}/secrets/login`)).data).toEqual({ user: btoa("admin") });
  });

  test("a pasted copy without a resourceVersion undoes no change that came after the review", async () => {
    const path = await openDeployment("pasted", "yaml");
    const paste = (replicas: number, image: string) =>
      user.edit(
        JSON.stringify({
          apiVersion: "apps/v1",
          kind: "Deployment",
          metadata: { name: "pasted" },
          spec: { replicas, ...specOf("pasted", image) },
        }),
      );
    await paste(1, "app:2");
    await review();
    await patch(path, { metadata: { labels: { team: "a" } }, spec: { replicas: 3 } });
    await user.click("Apply");
    await shows("Applied.");
    expect(await read(path)).toMatchObject({
      metadata: { labels: { team: "a" } },
      spec: { replicas: 3, template: templateOf("pasted", "app:2") },
    });

    await paste(4, "app:2");
    await review();
    await patch(path, { spec: { replicas: 5 } });
    await user.click("Apply");
    await shows("spec.replicas: changed on the server since you reviewed it. Nothing was saved");
    expect((await read(path)).spec.replicas).toBe(5);
    await review();
    await shows("-   replicas: 5\n+   replicas: 4");
    await user.click("Apply");
    await shows("Applied.");
    expect((await read(path)).spec.replicas).toBe(4);
  });

  test("the cursor stays on its line through a live update", async () => {
    const path = await openDeployment("moving", "yaml");
    await page.locator(".cm-line", { hasText: "replicas: 1" }).click();
    await patch(`${path}/status`, { status: { replicas: 7 } });
    await shows(`resourceVersion: "${(await read(path)).metadata.resourceVersion}"`);
    await user.press("0");
    await shows("replicas: 10\n");
    await user.click("Discard");
  });

  test("an edit is applied although the status changes", async () => {
    const path = await openDeployment("busy", "yaml");
    let replicas = 0;
    const flap = () => patch(`${path}/status`, { status: { replicas: ++replicas } });
    await setValue("replicas", "2");
    await flap();
    await review();
    await flap();
    await user.click("Apply");
    await shows("Applied. Waiting for its controller.");
    expect(await read(path)).toMatchObject({ spec: { replicas: 2 }, status: { replicas } });
  });

  test("an edit is not applied to a new object of the same name", async () => {
    await create(MAPS, { metadata: { name: "reborn" }, data: { color: "red" } });
    await user.navigate("#/configmaps/default/reborn/yaml");
    await shows("color: red");
    await setValue("color", "green");
    await review();
    await s.call("DELETE", `${MAPS}/reborn`);
    await create(MAPS, { metadata: { name: "reborn" }, data: { color: "red" } });
    await user.click("Apply");
    await shows("The object was replaced");
    expect((await read(`${MAPS}/reborn`)).data).toEqual({ color: "red" });
    await user.click("Discard");
  });

  test("the server's refusal is shown at its field's line", async () => {
    const path = await openDeployment("invalid", "yaml");
    for (const [value, message] of [
      ["-1", "spec.replicas: Invalid value: -1: must be greater than or equal to 0"],
      ["many", "spec.replicas: must be a whole number"],
    ] as const) {
      const line = await setValue("replicas", value);
      await user.click("Review changes");
      await shows(`Line ${line}: ${message}`);
      expect(await page.innerText(".cm-problem")).toBe(`  replicas: ${value}`);
    }
    expect((await read(path)).spec.replicas).toBe(1);
    await user.click("Discard");
  });

  test("Ctrl+Z undoes typing, but neither the loading of the object nor a live update", async () => {
    await create(MAPS, { metadata: { name: "undo" }, data: { color: "red" } });
    await user.navigate("#/configmaps/default/undo/yaml");
    await shows("color: red");
    await patch(`${MAPS}/undo`, { data: { size: "large" } });
    await shows("size: large");
    const text = await page.innerText(".cm-content");
    await setValue("color", "green");
    await shows("Unsaved");
    await user.press("Control+z", "Control+z", "Control+z");
    expect(await page.innerText(".cm-content")).toBe(text);
    await page.until("!document.body.innerText.includes('Unsaved')");
    expect((await read(`${MAPS}/undo`)).data).toEqual({ color: "red", size: "large" });
  });

  test("Delete names the finalizer that holds an object, whose row is marked until an edit removes it", async () => {
    await create(MAPS, { metadata: { name: "held", finalizers: ["example.com/hold"] } });
    await user.navigate("#/configmaps?filter=held");
    await user.click("Actions for held");
    await user.clickAndConfirm("Delete");
    await shows("Still deleting held. Waiting for the finalizer example.com/hold.");
    expect(await page.innerText(".rows")).toContain("Terminating");
    expect((await read(`${MAPS}/held`)).metadata.deletionTimestamp).toBeString();
    await user.navigate("#/configmaps/default/held/yaml");
    await user.edit("{apiVersion: v1, kind: ConfigMap, metadata: {name: held}}");
    await review();
    await user.click("Apply");
    await shows("Applied.");
    expect(await exists(`${MAPS}/held`)).toBe(false);
  });

  test("Scale names an autoscaler, and refuses if the number has changed meanwhile", async () => {
    const path = await openDeployment("scaled");
    await create("/apis/autoscaling/v1/namespaces/default/horizontalpodautoscalers", {
      metadata: { name: "auto" },
      spec: {
        scaleTargetRef: { apiVersion: "apps/v1", kind: "Deployment", name: "scaled" },
        minReplicas: 3,
        maxReplicas: 5,
      },
    });
    await user.click("Scale");
    await shows("It is now set to 1. HorizontalPodAutoscaler auto may change this");
    await user.fill("dialog input", "99999999999");
    expect(await page.locator("dialog input:invalid").count()).toBe(1);
    await user.fill("dialog input", "2");
    await patch(path, { spec: { replicas: 3 } });
    await user.click("Scale");
    await shows("spec.replicas changed on the server");
    await shows("It is now set to 3.");
    expect((await read(path)).spec.replicas).toBe(3);
    await patch(`${path}/status`, { status: { replicas: 3 } });
    await user.click("Scale");
    await shows("Set to 2 replicas. HorizontalPodAutoscaler auto may change this: it keeps 3 to 5");
    expect((await read(path)).spec.replicas).toBe(2);
  });

  test("Restart says that the strategy OnDelete replaces no pod", async () => {
    const spec = { ...specOf("manual"), updateStrategy: { type: "OnDelete" } };
    const path = `${APPS}/statefulsets/manual`;
    await create(`${APPS}/statefulsets`, { metadata: { name: "manual" }, spec });
    await patch(`${path}/status`, { status: { observedGeneration: 2, replicas: 1 } });
    await user.navigate("#/statefulsets.apps/default/manual");
    await user.clickAndConfirm("Restart");
    await shows("Waiting for you to delete 1 old pod, as the update strategy is OnDelete.");
    expect((await read(path)).metadata.generation).toBe(2);
  });

  test("Roll back shows how the templates differ, and holds to what it showed", async () => {
    const path = await openDeployment("rolled");
    const { metadata, spec } = await read(path);
    const owner = { apiVersion: "apps/v1", kind: "Deployment", name: "rolled", controller: true };
    const addRevision = (revision: number, image: string) =>
      create(`${APPS}/replicasets`, {
        metadata: {
          name: `rolled-${revision}`,
          labels: { app: "rolled" },
          annotations: { "deployment.kubernetes.io/revision": String(revision) },
          ownerReferences: [{ ...owner, uid: metadata.uid }],
        },
        spec: { ...specOf("rolled", image), selector: spec.selector },
      });
    await addRevision(1, "app:0");
    await addRevision(2, "app:1");
    await patch(path, { metadata: { annotations: { ticket: "7" } } });
    await shows("1 annotation");
    await user.click("Roll back");
    await shows('-   ticket: "7"');
    await shows("-     - image: app:1\n+     - image: app:0");
    await patch(path, { spec: specOf("rolled", "app:7") });
    for (let revision = 3; revision <= 12; revision++) await addRevision(revision, "app:7");
    await shows("The current revision is 12.");
    await user.click("Roll back");
    await shows("spec.template changed on the server");
    await page.evaluate("document.querySelector('dialog').scrollTo(0, 0)");
    const bottomOf = (selector: string) =>
      page.locator(selector).evaluate((element) => element.getBoundingClientRect().bottom);
    for (const part of ["[role=alert]", "[type=submit]"])
      expect(await bottomOf(`dialog ${part}`)).toBeLessThan(await bottomOf("dialog"));
    await shows("-     - image: app:7\n+     - image: app:0");
    expect((await read(path)).spec.template).toMatchObject(templateOf("rolled", "app:7"));
    await user.click("Roll back");
    await shows("Rollback to revision 1 started.");
    expect((await read(path)).spec.template).toMatchObject(templateOf("rolled", "app:0"));
  });

  test.each(["mouse", "touch"])(
    "a row's checkbox is unticked by %s before a bulk delete",
    async (by) => {
      const names = [1, 2, 3].map((i) => `${by}-${i}`);
      for (const name of names) await create(MAPS, { metadata: { name } });
      const storageState = await page.context().storageState();
      const url = new URL(`#/configmaps?filter=${by}`, page.url()).href;
      await using window = await page.openWindow(url, {
        storageState,
        ...(by === "touch" && phone),
      });
      const { click } = userOf(window);
      await click(window.getByLabel("Select all"));
      await window.waitForText("3 selected");
      await click(window.getByLabel(`Select ${by}-2`));
      await window.waitForText("2 selected");
      await userOf(window).clickAndConfirm("Delete");
      await window.waitForText("Deleted 2 ConfigMaps.");
      expect(await Promise.all(names.map((name) => exists(`${MAPS}/${name}`)))).toEqual([
        false,
        true,
        false,
      ]);
    },
  );

  /** Holds the third write, until the returned function is called. */
  const holdThirdWrite = async () => {
    const { promise, resolve } = Promise.withResolvers<void>();
    let count = 0;
    await page.route(/configmaps[/?](?!.*dryRun)/, async (route) => {
      if (route.request().method() !== "GET" && ++count === 3) await promise;
      await route.continue();
    });
    return () => {
      resolve();
      return page.unrouteAll({ behavior: "wait" });
    };
  };
  const fiveMaps = (prefix: string) => [1, 2, 3, 4, 5].map((i) => `${prefix}-${i}`);
  const textOf = (names: string[]) =>
    names
      .map((name) => `{apiVersion: v1, kind: ConfigMap, metadata: {name: ${name}}}`)
      .join("\n---\n");
  const existing = (names: string[]) => Promise.all(names.map((name) => exists(`${MAPS}/${name}`)));

  test.each(["Stop", "Overview"])(
    "Apply shows its progress, and what it stored before %s",
    async (button) => {
      const names = fiveMaps(button.toLowerCase());
      await user.navigate("#/configmaps?new=");
      await user.edit(textOf(names));
      const release = await holdThirdWrite();
      await user.click("Apply");
      await shows("Sending 3 of 5");
      expect(await page.getByRole("button", { name: "Discard" }).isDisabled()).toBe(true);
      await user.click(button);
      if (button === "Overview") await page.locator(".cm-editor").waitFor({ state: "detached" });
      await release();
      await shows("Stopped. Stored 3 of 5 objects.");
      expect(await existing(names)).toEqual([true, true, true, false, false]);
      await user.navigate("#/configmaps?new=");
      await user.click("Discard");
    },
  );

  test("a lost server stops Apply, and no line is blamed", async () => {
    const names = fiveMaps("lost");
    await user.navigate("#/configmaps?new=");
    await user.edit(textOf(names));
    await page.route(/configmaps\?(?!.*dryRun)/, (route) =>
      route.request().postData()?.includes("lost-2") ? route.abort() : route.continue(),
    );
    await user.click("Apply");
    await shows("The change may or may not be stored. Stored 1 of 5 objects.");
    await page.unrouteAll();
    expect(await page.locator(".cm-problem, .problems").count()).toBe(0);
    expect(await existing(names)).toEqual([true, false, false, false, false]);
    await user.click("Discard");
  });

  test("a bulk delete shows its progress, and what it deleted before Cancel", async () => {
    const names = fiveMaps("bulk");
    for (const name of names) await create(MAPS, { metadata: { name } });
    await user.navigate("#/configmaps?filter=bulk-");
    await shows("bulk-5");
    await user.click(page.getByLabel("Select all"));
    const release = await holdThirdWrite();
    await user.click("Delete");
    await user.click(page.locator("dialog [type=submit]"));
    await shows("Deleting 3 of 5 ConfigMaps");
    await user.click("Cancel");
    await page.locator("dialog").waitFor({ state: "detached" });
    await release();
    await shows("Stopped. The deletion of 3 of 5 ConfigMaps was already accepted.");
    expect(await existing(names)).toEqual([false, false, false, true, true]);
    await user.fill("input[type=search]", "bulk-4");
    await user.click("Clear selection");
    await user.fill("input[type=search]", "bulk-");
    await shows("bulk-5");
    expect(await page.locator(".rows :checked").count()).toBe(0);
  });

  test("an edit that adds a variable keeps the one that someone else adds", async () => {
    const path = await openDeployment("env", "yaml");
    const withEnv = (name: string) => ({
      containers: [{ ...containers[0], env: [{ name, value: "1" }] }],
    });
    const object = await read(path);
    Object.assign(object.spec.template.spec.containers[0], withEnv("MINE").containers[0]);
    await user.edit(JSON.stringify(object));
    await patch(path, { spec: { template: { spec: withEnv("OTHER") } } });
    await review();
    await user.click("Apply");
    await shows("Applied.");
    expect((await read(path)).spec.template.spec.containers[0].env).toMatchObject([
      { name: "OTHER" },
      { name: "MINE" },
    ]);
  });

  test("a changed name is refused at its line", async () => {
    await create(MAPS, { metadata: { name: "named" } });
    await user.navigate("#/configmaps/default/named/yaml");
    await shows("name: named");
    const line = await setValue("name", "renamed");
    await user.click("Review changes");
    await shows(`Line ${line}: the name of the object`);
    expect(await exists(`${MAPS}/renamed`)).toBe(false);
    await user.click("Discard");
  });

  test("the menu of columns closes on a click elsewhere", async () => {
    await user.navigate("#/configmaps");
    await user.click(page.getByText("Columns", { exact: true }));
    await page.getByRole("checkbox", { name: "Age", exact: true }).click();
    expect(await page.isVisible(".choice fieldset")).toBe(true);
    await page.click("h1");
    expect(await page.isVisible(".choice fieldset")).toBe(false);
  });

  test("after the highlighted row is deleted elsewhere, no key acts on another row", async () => {
    for (const i of [1, 2, 3, 4]) await create(MAPS, { metadata: { name: `row-${i}` } });
    await user.navigate("#/configmaps?filter=row-");
    await shows("row-4");
    await page.focus(".rows");
    await user.press("j", "j");
    await s.call("DELETE", `${MAPS}/row-3`);
    await page.until("!document.body.innerText.includes('row-3')");
    await user.press("Control+d", "Enter");
    expect(await page.locator("dialog, .rows .current").count()).toBe(0);
    await user.press("j", "Control+d");
    await shows("Delete ConfigMap row-4");
    await user.click("Delete");
    await shows("Deleted row-4.");
    expect([await exists(`${MAPS}/row-1`), await exists(`${MAPS}/row-4`)]).toEqual([true, false]);
  });

  test("a terminal's command has quotes, and text without a key press arrives once", async () => {
    await user.navigate("#/pods/default/p/terminal");
    const run = async (command: string) => {
      await page.getByLabel("Command").fill(command);
      await user.press("Enter");
    };
    await run("sh -c 'echo");
    await shows("The command ends within a quote");
    await run(`sh -c 'echo "a  b"'`);
    await eventually(() => expect(kubelet.commands.at(-1)).toEqual(["sh", "-c", 'echo "a  b"']));
    await page.click(".shell");
    await page.keyboard.insertText("é🙂");
    await page.keyboard.type("xY .");
    await shows("got .");
    expect((await page.innerText(".xterm-rows")).replace(/got |\s/g, "")).toBe("é🙂xY.");
  });

  const echoes = (port: number) =>
    new Promise<boolean>((resolve) => {
      const socket = connect(port, "127.0.0.1", () => socket.write("ping"));
      socket.on("data", () => socket.destroy()).on("error", () => socket.destroy());
      socket.on("close", () => resolve(socket.bytesRead > 0));
    });
  const forward = async (hash: string) => {
    const port = freePort();
    await user.navigate(hash);
    await user.click("Port forward");
    await user.fill("[name=port]", "80");
    await user.fill("[name=local]", String(port));
    await user.click("Port forward");
    await shows(`Forwarding 127.0.0.1:${port}`);
    return port;
  };

  test("a forward to a Service follows it to a new pod", async () => {
    const slices = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices";
    await create(`${CORE}/services`, {
      metadata: { name: "web" },
      spec: { ports: [{ port: 80 }] },
    });
    await create(slices, {
      metadata: { name: "web", labels: { "kubernetes.io/service-name": "web" } },
      addressType: "IPv4",
      ports: [{ port: 8080 }],
      endpoints: [],
    });
    const startPod = async (name: string) => {
      await create(`${CORE}/pods`, { metadata: { name }, spec: { nodeName: "n", containers } });
      const endpoint = { addresses: ["10.0.0.1"], targetRef: { kind: "Pod", name } };
      await patch(`${slices}/web`, { endpoints: [endpoint] });
    };
    await startPod("web-1");
    const port = await forward("#/services/default/web");
    expect(await echoes(port)).toBe(true);
    await s.call("DELETE", `${CORE}/pods/web-1?gracePeriodSeconds=0`);
    await patch(`${slices}/web`, { endpoints: [] });
    expect(await echoes(port)).toBe(false);
    await startPod("web-2");
    expect(await echoes(port)).toBe(true);
  });

  test("a tab that is reloaded while the cluster is down signs in when it is back", async () => {
    await page.route(/\/apis?\b/, (route) => route.fulfill({ status: 502, body: "It is down" }));
    await page.reload();
    await shows("It is down. Trying again.");
    expect(await page.locator("#token").count()).toBe(0);
    await page.unrouteAll();
    await shows("Sign out");
  });

  test("signing out in one tab ends the terminal, the list and the forward of another", async () => {
    const token = await page.evaluate<string>("localStorage.getItem('kubun-session')");
    const port = await forward("#/pods/default/p");
    expect(await echoes(port)).toBe(true);
    await using terminal = await page.openTab(
      new URL("#/pods/default/p/terminal", page.url()).href,
    );
    await terminal.click(".shell");
    await terminal.keyboard.type("x");
    await terminal.waitForText("got x");
    await using list = await page.openTab(new URL("#/secrets", page.url()).href);
    await create(`${CORE}/secrets`, { metadata: { name: "before" } });
    await list.waitForText("before");
    page.once("dialog", (question) => question.accept());
    // The network is cut at first.
    let isCut = true;
    await page
      .context()
      .route("**/console/session", (route) => (isCut ? route.abort() : route.continue()));
    await user.click("Sign out");
    await shows("The session has not ended yet");
    await picture(page, "not-ended");
    for (const tab of [terminal, list]) await tab.waitForText("press Enter in the terminal");
    expect(await echoes(port)).toBe(true);
    await page.reload();
    await shows("The session has not ended yet");
    isCut = false;
    await page.until("!document.querySelector('#problem')");
    expect(await echoes(port)).toBe(false);
    const headers = { authorization: `Bearer ${token}` };
    expect((await fetch(new URL("/api", page.url()), { headers })).status).toBe(401);
  });
});

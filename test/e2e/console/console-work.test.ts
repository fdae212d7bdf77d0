// Daily work in the console of `kubun console`, mostly with the keyboard. KUBUN_PICTURES=DIR keeps
// pictures at three widths.
//
// @slow-variants containerd
// @long
// @reads src/console/
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type ConsoleCommand, startConsoleCommand } from "../../../src/console/testing/command.ts";
import { type User, userOf } from "../../../src/console/testing/user.ts";
import { type BrowserPage, openPage } from "../../../src/testing/browser.ts";
import { isExhaustive, lacks } from "../../../src/testing/needs.ts";
import { program, TestCluster, until } from "../support/cluster.ts";
import { BOX, buildBox } from "../support/images.ts";
import { root } from "../support/tools.ts";

const pictures = process.env.KUBUN_PICTURES;

describe.skipIf(lacks("chromium"))("in the console of the cluster shop", () => {
  let cluster: TestCluster;
  let served: ConsoleCommand;
  let page: BrowserPage;
  let user: User;
  let pod: string;

  beforeAll(async () => {
    const dir = mkdtempSync(join(tmpdir(), "kubun-e2e-"));
    // A named cluster is added to the user's kubeconfig.
    process.env.KUBECONFIG = join(dir, "kubeconfig");
    cluster = await TestCluster.up(["--name=shop", "--ingress-http-port=8890"], { dir });
    await buildBox(cluster);
    await cluster.kubectl(["apply", "-f", join(root, "test/e2e/testdata/console-work.yaml")]);
    served = await startConsoleCommand([...program, "console", "--name=shop"]);
    page = await openPage(served.signInUrl, { viewport: { width: 1366, height: 768 } });
    user = userOf(page);
    await until(
      "the second start",
      async () =>
        (await cluster.kubectl(["logs", "deployment/storefront", "--tail=1"])) === "3000\n",
    );
    pod = await cluster.kubectl([
      "get",
      "pods",
      "-l",
      "app=storefront",
      "-o",
      "jsonpath={.items[0].metadata.name}",
    ]);
    await user.waitForLoad();
  }, 400_000);
  afterAll(async () => {
    for (const one of [page, served, cluster]) await one?.[Symbol.asyncDispose]();
  });

  const shows = (text: string) => page.waitForText(text);
  const holds = (expression: string) => page.until(expression);
  const textOf = (selector: string) =>
    `document.querySelector(${JSON.stringify(selector)})?.innerText`;
  const has = (selector: string, text: string) =>
    holds(`${textOf(selector)}.includes(${JSON.stringify(text)})`);
  const names = (kind: string) =>
    cluster.kubectl(["get", kind, "-o", "jsonpath={.items[*].metadata.name}"]);
  const get = async (url: string, headers = {}) => (await fetch(url, { headers })).text();
  const press = (...keys: string[]) => user.press(...keys);
  /** Shows the pods that have this text, with the first one selected. */
  const find = async (text: string) => {
    await user.navigate("#/pods?namespace=default");
    await has(".rows", pod);
    await press("/");
    await page.keyboard.insertText(text);
    await press("Enter");
    await holds("document.activeElement.matches('.rows')");
  };
  /**
   * Checks the view with axe, and that it fits a phone. CI checks those that console.test.ts has no
   * part of.
   */
  const inspect = async (name: string) => {
    if (!pictures && !isExhaustive && !["menu", "created"].includes(name)) return;
    for (const [width, height] of [
      ...(pictures ? [[960, 700] as const] : []),
      [390, 844],
      [1366, 768],
    ] as const) {
      await page.setViewportSize({ width, height });
      await holds(
        `innerWidth === ${width} && [document.documentElement, document.querySelector("main")].every((box) => box.scrollWidth <= box.clientWidth)`,
      );
      if (!pictures) continue;
      await page.screenshot({ path: join(pictures, `work-${name}-${width}.png`) });
    }
    expect(await user.accessibilityProblems({})).toEqual([]);
  };

  test("the title and the header name the cluster, and an Ingress without endpoints needs attention", async () => {
    await holds(
      `document.title === "shop · Overview · kubun" && ${textOf("header .brand")} === "shop"`,
    );
    await shows("Service cart has no ready endpoints");
    await holds("!document.body.innerText.includes('Service store has')");
    await inspect("overview");
  });

  test("an Ingress's host links to this cluster's port", async () => {
    for (const hash of ["", "/default/site"]) {
      await user.navigate(`#/ingresses.networking.k8s.io${hash}`);
      await holds(`document.querySelector('main a[href="http://site.localhost:8890/"]')`);
    }
    await until("the Ingress", async () =>
      (await get("http://127.0.0.1:8890/", { host: "site.localhost" })).includes("storefront"),
    );
  });

  test("the search finds an object by part of its name", async () => {
    await press(":");
    await page.keyboard.insertText("front");
    await has("#matches", "Deployment in default");
    await inspect("search");
    await press("Enter");
    await holds(`location.hash === "#/pods/default/${pod}"`);
  });

  test("one key shows the previous log, and the filter and the download cover the whole log", async () => {
    await find("front");
    await press("p");
    await has(".log", "FATAL on the first start");
    await press("l");
    await shows("Earlier lines than the last 1000 of a container are not loaded.");
    const [download] = await Promise.all([page.waitForEvent("download"), user.click("Download")]);
    expect((await Bun.file(await download.path()).text()).trimEnd().split("\n")).toHaveLength(3001);
    await user.fill("input[type=search]", "very first");
    await holds(`${textOf(".log")} === "the very first line"`);
  });

  test("one key opens a shell, which goes on while other views are shown", async () => {
    await find("front");
    await press("s");
    await holds("document.activeElement.closest('.shell')");
    await press(..."n=6", "Enter");
    await user.click("Logs");
    await user.navigate("#/nodes");
    await user.click(`${pod}/web`);
    await holds("document.activeElement.closest('.shell')");
    await press(..."echo $((n*7)) left", "Enter");
    await has(".shell", "42 left");
    await inspect("terminal");
  });

  test("a debug container sees the processes of the pod's container", async () => {
    await user.navigate(`#/pods/default/${pod}`);
    await user.click("Debug");
    await user.fill("dialog input", BOX);
    await user.click("Debug");
    await holds(
      "location.hash.includes('container=debugger-') && document.activeElement.closest('.shell')",
    );
    await press(..."busybox ps", "Enter");
    await has(".shell", "httpd");
    await user.click(`Close ${pod}/web`);
    await holds("document.querySelectorAll('.dock li').length === 1");
  });

  test("two keys forward a port of a pod, and a Service's leads to its pod", async () => {
    await find("front");
    await press("F");
    await holds("document.activeElement.matches('dialog [name=port]')");
    await press("Enter");
    await has(".dock", `127.0.0.1:8080 → ${pod}:8080`);
    expect(await get("http://127.0.0.1:8080/")).toBe("hello from the storefront\n");
    await user.navigate("#/services?namespace=default");
    await user.click("Actions for store");
    await has("dialog", "Port forward");
    await inspect("menu");
    await press("F");
    await user.fill("dialog [name=local]", "8080");
    await user.click("Port forward");
    await shows("Cannot listen on 127.0.0.1:8080 (EADDRINUSE)");
    await user.fill("dialog [name=local]", "8081");
    await user.click("Port forward");
    await has(".dock", "127.0.0.1:8081");
    expect(await get("http://127.0.0.1:8081/")).toBe("hello from the storefront\n");
    await user.click("Stop forwarding port 8081");
    await holds(`!${textOf(".dock ul")}.includes(":8081")`);
    await expect(get("http://127.0.0.1:8081/")).rejects.toThrow();
  });

  test("three marked pods are deleted after a question that names them and the cluster", async () => {
    await find("old-");
    await press(" ", "j", " ", "j", " ");
    await shows("3 selected");
    await inspect("list");
    await page.setViewportSize({ width: 960, height: 700 });
    const edges = (row: number) =>
      `[...document.querySelectorAll(".rows [role=row]")[${row}].children].map((cell) => cell.offsetLeft).join()`;
    await holds(`innerWidth === 960 && ${edges(0)} === ${edges(1)}`);
    await user.press("Control+d");
    await has(
      "dialog",
      "Delete 3 Pods\n\nIn cluster shop, namespace default\n\nold-1\nold-2\nold-3",
    );
    await inspect("delete");
    await press("Tab", "Enter");
    await shows("Deleted 3 Pods.");
    expect(await names("pods")).toBe(`old-4 ${pod}`);
  });

  test("a misspelled field is refused at its line, and all documents are created, with the server's warnings", async () => {
    const manifest = (field: string) => `apiVersion: v1
kind: Namespace
metadata: {name: blog}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: blog, namespace: blog}
spec:
  ${field}: 0
  selector: {matchLabels: {app: blog}}
  template:
    metadata: {labels: {app: blog}}
    spec:
      containers: [{name: c, image: x, env: [{name: A}, {name: A}]}]
---
apiVersion: v1
kind: Service
metadata: {name: blog}
spec: {ports: [{port: 80}]}
`;
    await user.navigate("#/deployments.apps?new=");
    await user.edit(manifest("replica"));
    await user.click("Apply");
    await shows('Line 9: unknown field "spec.replica"');
    await has(".cm-problem", "replica: 0");
    expect(await names("namespaces")).not.toContain("blog");
    await inspect("create");
    await user.edit(manifest("replicas"));
    await user.click("Apply");
    await shows("Applied Namespace blog, Deployment blog in blog, Service blog in default.");
    await has(".dock", 'hides previous definition of "A"');
    await inspect("created");
    await user.click("Dismiss");
    expect(await names("services")).toContain("blog");
  });

  test("an edit survives navigation, and loses neither a field nor a document", async () => {
    await user.navigate("#/services?namespace=default&filter=cart");
    await has(".rows", "cart");
    await press("e");
    await holds(
      "document.activeElement.matches('.cm-content') && document.activeElement.innerText.includes('kind: Service')",
    );
    await user.press("Control+End");
    await page.keyboard.insertText("colour: red\n");
    await has(".dock", "Unsaved Service cart");
    await user.click("Summary");
    await shows("DNS name");
    await user.click("Service cart");
    await user.click("Review changes");
    await has(".problems", 'unknown field "colour"');
    await has(".cm-problem", "colour: red");
    await user.edit(
      "{apiVersion: v1, kind: Service, metadata: {name: cart}}\n---\n{apiVersion: v1, kind: Secret}",
    );
    await user.click("Review changes");
    await shows("Line 3: this tab edits one object");
    await user.click("Discard");
    await holds(`!${textOf(".dock")}.includes("Unsaved")`);
  });

  test("the history shows people's changes first, and is filtered by user and kind", async () => {
    await user.navigate("#/history");
    await has(".timeline", "by kubernetes-admin");
    expect(await page.evaluate<string>(textOf(".timeline"))).not.toContain("by system:");
    await inspect("history");
    await user.fill("[name=kind]", "replicasets.apps");
    await has(".timeline", "0 of the last");
    const controller = await page.evaluate<string>(
      "document.querySelector('[name=by]').options[2].value",
    );
    await user.fill("[name=by]", controller);
    await has(".timeline", `by ${controller.replace("user:", "")}`);
    await holds(
      `[...document.querySelectorAll(".timeline li a")].every((link) => link.textContent.startsWith("replicasets.apps"))`,
    );
  });
});

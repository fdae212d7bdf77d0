// examples/pods-page as its users run it: in Chromium, by way of kubectl proxy.
//
// @reads examples/pods-page README.md
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Client } from "../../client/client.ts";
import { MemoryStore } from "../../store/memory.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { type BrowserPage, openPage } from "../../testing/browser.ts";
import { lacks } from "../../testing/needs.ts";
import { freePort } from "../../testing/ports.ts";
import { eventually } from "../../testing/until.ts";
import { installWebPackage } from "../../testing/web-package.ts";
import { startKubelet } from "./testing/kubelet.ts";

const root = join(import.meta.dirname, "../../..");
const spec = { containers: [{ name: "c", image: "x" }] };

describe.skipIf(lacks("kubectl", "chromium"))("the example page", () => {
  const resources = new AsyncDisposableStack();
  const store = new MemoryStore();
  let project: string;
  let server: TestApiServer;
  let url: string;
  let page: BrowserPage;

  const adminOf = ({ api }: TestApiServer): Client =>
    new Client(api.transport({ name: "admin", groups: ["system:masters"] }), "test");

  const addPod = (client: Client, app: string) =>
    client.in("v1/Pod").create({ metadata: { name: `${app}-pod`, labels: { app } }, spec });

  /** Clicks a button in the row that starts with a text. */
  const click = (row: string, label: string) =>
    page
      .locator(":has(> button)", { hasText: new RegExp(`^${row}`) })
      .getByRole("button", { name: label, exact: true })
      .click();

  async function create(name: string): Promise<void> {
    await page.until("document.forms[0]?.onsubmit");
    await page.fill("input", name);
    await page.keyboard.press("Enter");
  }

  /** Bundles a module, and evaluates an expression of its exports `m` in the page. */
  async function evaluateWith(entrypoint: string, expression: string): Promise<unknown> {
    const { outputs } = await Bun.build({ entrypoints: [entrypoint] });
    const blob = `new Blob([${JSON.stringify(await outputs[0]!.text())}], { type: "text/javascript" })`;
    return page.evaluate(`import(URL.createObjectURL(${blob})).then((m) => ${expression})`);
  }

  beforeAll(async () => {
    project = mkdtempSync(join(tmpdir(), "kubun-page-"));
    resources.defer(() => rmSync(project, { recursive: true, force: true }));
    await installWebPackage(project);
    cpSync(join(root, "examples/pods-page"), project, { recursive: true });
    const listen = [{ host: "127.0.0.1", port: freePort() }];
    server = resources.use(await startApiServer({ store, listen, grpcExecThroughProxy: true }));
    resources.use(await startKubelet(server));
    const env = { ...process.env, KUBECONFIG: server.kubeconfig, HOME: project };
    const serve = resources.use(
      Bun.spawn([process.execPath, join(project, "serve.ts"), "--port=0"], { env }),
    );
    url = /http\S+/.exec(
      new TextDecoder().decode((await serve.stdout.getReader().read()).value),
    )![0];
    page = resources.use(await openPage(url));
  });
  afterAll(() => resources.disposeAsync());

  test("creates and scales a Deployment, and shows logs and errors as text", async () => {
    await create("hello");
    await page.waitForText("hello: 0 of 1 ready");
    await click("hello:", "Scale up");
    await page.waitForText("hello: 0 of 2 ready");
    await adminOf(server)
      .in("v1/Pod")
      .patch("p", { metadata: { labels: { app: "hello" } } });
    await page.waitForText("p: Pending");
    await click("p:", "Logs");
    await page.waitForText("first\nsecond");
    await create("<b>");
    await page.waitForText('metadata.name: Invalid value: "<b>"');
  });

  test("can run the README's snippet, and the calls of a generated client", async () => {
    const [, snippet] = /```ts\n(.+?)```/s.exec(readFileSync(join(root, "README.md"), "utf8"))!;
    const readme = join(project, "readme.ts");
    writeFileSync(readme, `${snippet}export { pods };`);
    expect(await evaluateWith(readme, "m.pods.map((pod) => pod.metadata.name)")).toEqual(["p"]);
    const calls = join(import.meta.dirname, "testing/page-calls.ts");
    expect(await evaluateWith(calls, "m.callAll(location.origin)")).toEqual({
      listed: 1,
      event: "DELETED",
      stdout: "got x",
      stderr: "ran echo a\n",
      exitCode: 7,
    });
  });

  test("holds 30 watches while it writes, and is right again after the server restarts", async () => {
    const apps = Array.from({ length: 29 }, (_, i) => `app${i}`);
    for (const app of apps) await create(app);
    await eventually(async () =>
      expect(await adminOf(server).transport.raw("/metrics")).toMatch(
        /^apiserver_longrunning_requests\{.*"WATCH".*"pods".*\} 30$/m,
      ),
    );
    await click("app0:", "Scale up");
    await page.waitForText("app0: 0 of 2 ready");

    await server.api.stop();
    await page.waitForText("Retrying");
    // The page misses these changes, because this server has another port.
    {
      await using hidden = await startApiServer({ store });
      for (const app of apps) await addPod(adminOf(hidden), app);
      await adminOf(hidden).in("apps/v1/Deployment").delete("hello");
    }
    const tls = {
      ...server.pki.leaf({ name: "restarted", commonName: "api", hosts: ["127.0.0.1"] }),
      clientCa: server.ca,
    };
    const listen = [{ host: "127.0.0.1", port: Number(new URL(server.server).port) }];
    resources.use(await startApiServer({ store, listen, tls }));
    for (const app of apps) await page.waitForText(`${app}-pod: Pending`);
    await page.until(`!/hello:|Retrying/.test(document.body.innerText)`);
    await click("app0:", "Delete");
    await page.until(`!document.body.innerText.includes("app0")`);
  });

  test("runs against kubun/web in the tab", async () => {
    page = await page.openTab(`${url}?in-tab`);
    await create("local");
    await page.waitForText("local: 1 of 1 ready");
    await click("local:", "Scale up");
    await page.until(`document.body.innerText.match(/: Running/g)?.length === 2`);
    await click("local:", "Delete");
    await page.until(`!document.body.innerText.includes("local")`);
  });
});

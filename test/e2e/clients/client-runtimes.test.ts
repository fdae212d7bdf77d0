// The typed client over gRPC-Web in workerd and in Deno, with Web APIs alone. The library's scenarios
// cover Node.js, and src/apiserver/grpc/page.system.test.ts a browser.
//
// @peers workerd deno
// @long
// @reads src/client/
// @not-on-deno it runs no cluster
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Cluster, createApp } from "../../../src/library/web.ts";
import { installWebPackage } from "../../../src/testing/web-package.ts";
import { ok } from "../support/cluster.ts";
import { deno, workerd } from "../support/tools.ts";

const programFor = (baseUrl: string): string => `
import { connect, isNotFound } from "kubun/client";
export default {
  async test() {
    using client = connect({ baseUrl: "${baseUrl}", token: () => "secret" });
    const configMaps = client.in("v1/ConfigMap", "default");
    const informer = configMaps.informer({ fieldSelector: "metadata.name=a" });
    const added = new Promise((add) => informer.on({ add }));
    await informer.synced;
    await configMaps.create({ metadata: { name: "a" }, data: { text: "ü" } });
    const seen = (await added).data.text;
    for await (const _ of client.in("v1/Namespace").watch()) break;
    const missing = String(await configMaps.get("b").catch(isNotFound));
    await configMaps.patch("a", { data: { seen, missing } });
  },
};`;

const workerdConfig = (address: string): string => `
using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (services = [
  (name = "main", worker = (modules = [(name = "main.js", esModule = embed "main.js")], compatibilityDate = "2025-09-01")),
  (name = "internet", external = (address = "${address}", http = ())),
]);`;

test.each([
  ["workerd", "workerd", () => [workerd(), "test", "config.capnp"]],
  ["Deno", "browser", () => [deno(), "eval", 'import main from "./main.js"; await main.test()']],
] as const)("calls, errors and informers work in %s", async (_, target, command) => {
  await using resources = new AsyncDisposableStack();
  const cwd = mkdtempSync(join(tmpdir(), "kubun-client-"));
  resources.defer(() => rmSync(cwd, { recursive: true }));
  const cluster = resources.use(await Cluster.start());
  const { fetch } = createApp(cluster, { token: "secret" });
  const { url } = resources.use(
    Bun.serve({ hostname: "127.0.0.1", port: 0, idleTimeout: 0, fetch }),
  );
  await installWebPackage(cwd, target);
  writeFileSync(join(cwd, "source.js"), programFor(url.origin));
  writeFileSync(join(cwd, "config.capnp"), workerdConfig(url.host));
  await ok(
    [process.execPath, "build", "source.js", `--conditions=${target}`, "--outfile=main.js"],
    { cwd },
  );
  await ok(command(), { cwd, env: { HOME: cwd, DENO_NO_UPDATE_CHECK: "1" } });
  const { data } = await cluster.in("v1/ConfigMap").get("a");
  expect(data).toEqual({ text: "ü", seen: "ü", missing: "true" });
});

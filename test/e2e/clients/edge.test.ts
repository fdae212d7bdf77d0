// examples/edge in workerd, the runtime of Cloudflare Workers.
//
// @peers workerd

import { afterAll, expect, test } from "bun:test";
import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildWeb } from "../../../scripts/bundles/web-build.ts";
import { freePorts } from "../../../src/testing/ports.ts";
import { ok, until } from "../support/cluster.ts";
import { kubectlOnPath, root, workerd } from "../support/tools.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-edge-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

const [entrypoint, outdir] = [join(root, "examples/edge/worker.ts"), join(dir, "worker")];
const builds = Object.entries({
  "the sources": () =>
    ok([process.execPath, "build", entrypoint, "--target=node", `--outdir=${outdir}`]),
  "the web build": () => buildWeb({ entrypoints: [entrypoint], outdir, target: "workerd" }),
});

test.each(builds)(
  "kubectl can read but not change a view that workerd serves from %s",
  async (_name, build) => {
    await build();
    copyFileSync(join(root, "examples/edge/config.capnp"), join(dir, "config.capnp"));
    const address = `127.0.0.1:${freePorts(1)[0]}`;
    await using server = Bun.spawn([
      workerd(),
      "serve",
      join(dir, "config.capnp"),
      `--socket-addr=http=${address}`,
    ]);
    // On SIGTERM it waits for open watches.
    using _ = { [Symbol.dispose]: () => server.kill("SIGKILL") };
    const kubectl = (...args: string[]) =>
      ok([kubectlOnPath(), `--server=http://${address}`, ...args], {
        env: { HOME: dir, KUBECONFIG: "" },
      });

    // Several first requests wait for one start.
    const first = await until("workerd", () =>
      Promise.all(["version", "api", "apis"].map((path) => fetch(`http://${address}/${path}`))),
    );
    expect(first.map(({ status }) => status)).toEqual([200, 200, 200]);
    expect(await kubectl("get", "pods", "-A")).toMatch(/default +web-0 +1\/1 +Running/);
    expect(await kubectl("get", "pods", "--chunk-size=1", "-o", "name")).toBe(
      "pod/web-0\npod/web-1\n",
    );
    expect(await kubectl("describe", "deployment", "web")).toContain("2 available");
    expect(await kubectl("explain", "pod.spec")).toContain("nodeName");
    const events = await kubectl("get", "--raw", "/api/v1/pods?watch=true&timeoutSeconds=1");
    expect(events.match(/"ADDED"/g)).toHaveLength(2);
    await expect(kubectl("delete", "pod", "web-0")).rejects.toThrow("read-only");
  },
);

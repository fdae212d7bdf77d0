// Gives kubectl and the client the same routes to a server: proxies, balancers that upgrade only one
// protocol or close idle connections, and a connection that goes silent.
//
// @long
// @peers kubectl-1.35 deno
// @reads src/client/ src/rpc/remotecommand/ src/platform/http/ test/differential/kubeconfig/

import { expect, test } from "bun:test";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mustRun } from "../../../src/platform/process.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { bundleForNode } from "../../e2e/support/node-bundle.ts";
import { deno, kubectl135 } from "../../e2e/support/tools.ts";
import type { Outcomes } from "./routes.ts";

const ISOLATE = 'ip link set lo up && ip address add 192.0.2.1/32 dev lo && exec "$@"';

/** Where the client differs from kubectl on purpose. */
const accepted: Record<string, string> = {
  "HTTPS_PROXY that refuses": "input 3 forwarded, with a warning (proxied, direct, websocket)",
  silence: "continues",
};

test.skipIf(lacks("root", "unshare", "ip", "node"))(
  "the client takes the routes that kubectl takes, on Bun, Deno and Node.js",
  async () => {
    using home = mkdtempDisposableSync(join(tmpdir(), "kubun-routes-"));
    await bundleForNode(join(import.meta.dir, "route-client.ts"), home.path);
    const clients = {
      bun: [process.execPath, "client.mjs"],
      deno: [deno(), "run", "--allow-all", "client.mjs"],
      node: ["node", "client.mjs"],
    };
    const compare = [join(import.meta.dir, "routes.ts"), kubectl135(), JSON.stringify(clients)];
    const output = await mustRun(
      ["unshare", "--net", "sh", "-c", ISOLATE, "sh", process.execPath, ...compare],
      {
        cwd: home.path,
        env: { HOME: home.path, PATH: process.env.PATH },
        timeout: 500_000,
      },
    );
    const outcomes = JSON.parse(output) as Outcomes;
    const expected: Outcomes = {};
    for (const [route, { kubectl = "" }] of Object.entries(outcomes)) {
      console.log(`${route}: kubectl: ${kubectl}`);
      const client = accepted[route] ?? kubectl;
      expected[route] = { kubectl, bun: client, deno: client, node: client };
    }
    expect(outcomes).toEqual(expected);
    expect(outcomes.HTTPS_PROXY?.kubectl).toBe("input 3 forwarded (proxied, websocket)");
  },
  600_000,
);

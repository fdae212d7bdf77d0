// The published JavaScript, Python, Java and Rust clients, with the kubeconfig that kubun writes.
//
// @peers python-client
// @slow-peers compiled-clients
// @slow-variants containerd store-cluster store-etcd
// @long
// @reads src/apiserver/http/ src/rpc/
import { afterAll, beforeAll, expect, test } from "bun:test";
import { join } from "node:path";
import { exhaustive, lacks } from "../../../src/testing/needs.ts";
import { run, TestCluster } from "../support/cluster.ts";
import { javaClient, rustClient } from "../support/compiled-clients.ts";
import { BOX, buildBox } from "../support/images.ts";
import { pythonClient } from "../support/tools.ts";

const node = Bun.which("node");

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.up();
  await buildBox(cluster);
  // Port 7 echoes.
  await cluster.kubectl([
    "run",
    "echo",
    `--image=${BOX}`,
    "--command",
    "--",
    "sh",
    "-c",
    "trap exit TERM; nc -ll -p 7 -e cat & wait",
  ]);
  await cluster.kubectl(["wait", "--for=condition=Ready", "pod/echo", "--timeout=120s"]);
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

const parts: [part: string, title: string][] = [
  ["exec", "exec, and logs read and followed"],
  ["copy", "5 MB are copied to a pod and back"],
  ["portForward", "5 MB pass through port-forward"],
];
for (const [part, title] of parts) {
  test.skipIf(lacks("node"))(`JavaScript: ${title}`, async () => {
    const r = await run([node!, join(import.meta.dirname, "../support/client-node.mjs"), part], {
      env: { ...cluster.env(), BOX },
    });
    expect(r.code, r.stderr).toBe(0);
  });
}

const compiled = [
  { language: "Java", buildTool: "mvn", command: javaClient },
  { language: "Rust", buildTool: "cargo", command: rustClient },
];

for (const part of ["exec", "copy", "port_forward", "watch", "apply"]) {
  test.skipIf(lacks("python3"))(`Python: ${part}`, async () => {
    const r = await run(
      ["python3", join(import.meta.dirname, "../support/client-python.py"), `Client.test_${part}`],
      {
        // The dynamic client caches discovery in the temporary directory.
        env: { ...cluster.env(), PYTHONPATH: pythonClient(), TMPDIR: cluster.dir },
      },
    );
    expect(r.code, r.stderr).toBe(0);
  });

  for (const { language, buildTool, command } of compiled) {
    test.skipIf(lacks(exhaustive, buildTool))(`${language}, in test:all: ${part}`, async () => {
      const r = await run([...command, part], { cwd: cluster.dir, env: cluster.env() });
      expect(r.code, r.stderr).toBe(0);
    });
  }
}

test("as with kubeadm, the kubeconfig has an RSA key, and a node without CSI drivers has a CSINode", async () => {
  const key = await cluster.kubectl([
    "config",
    "view",
    "--raw",
    "-o",
    "jsonpath={.users[0].user.client-key-data}",
  ]);
  expect(Buffer.from(key, "base64").toString()).toStartWith("-----BEGIN RSA PRIVATE KEY-----");
  expect(await cluster.kubectl(["get", "csinodes", "--no-headers"])).toMatch(/^\S+ +0 /);
});

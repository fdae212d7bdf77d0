// The REST API as @kubernetes/client-node uses it. The parts that need a pod are in
// test/e2e/clients/clients.test.ts.
//
// @integration
// @reads test/e2e/support/client-node.mjs
import { expect, test } from "bun:test";
import { join } from "node:path";
import { run } from "../platform/process.ts";
import { startApiServer } from "../testing/api-server.ts";
import { lacks } from "../testing/needs.ts";

const program = join(import.meta.dirname, "../../test/e2e/support/client-node.mjs");

test.skipIf(lacks("node")).each([
  ["create, read, list, replace, patch and delete", "crud"],
  ["a long list comes in pages", "pages"],
  ["a watch sees each change in order", "watch"],
  ["an informer keeps up", "informer"],
  ["server-side apply creates, conflicts and forces", "apply"],
])("%s", async (_, part) => {
  await using server = await startApiServer();
  const env = { ...process.env, KUBECONFIG: server.kubeconfig };
  const { code, stderr } = await run(["node", program, part], { env });
  expect(code, stderr).toBe(0);
});

// The library runs on the user's Bun, and so does the launcher if the package's own is missing.
//
// @peers oldest-bun
// @not-on-deno it tests another Bun
// @long
// @reads package.json bin/ src/cmd/executable/ src/platform/runtime/

import { expect, test } from "bun:test";
import { mkdtempDisposableSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { copyCheckout } from "../support/checkout.ts";
import { ok, run, TestCluster } from "../support/cluster.ts";
import { oldestBun } from "../support/tools.ts";

test("the library runs a Deployment", async () => {
  const { code, stderr } = await run([oldestBun(), "test", "./src/library/deployment.test.ts"]);
  expect(code, stderr).toBe(0);
});

test("the launcher starts a cluster that runs the example", async () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), "kubun-oldest-bun-"));
  const checkout = join(dir.path, "kubun");
  await copyCheckout(checkout);
  for (const name of ["bun/bin", "@oven"])
    rmSync(join(checkout, "node_modules", name), { recursive: true, force: true });
  const program = [
    "env",
    `PATH=${dirname(oldestBun())}:${process.env.PATH}`,
    join(checkout, "bin/kubun"),
  ];
  const version = (await ok([oldestBun(), "--version"])).trim();
  expect(await ok([...program, "version"])).toContain(version);
  await using cluster = await TestCluster.up([], { program });
  await cluster.kubectl(["apply", "-f", "examples/hello"]);
  expect(await cluster.kubectl(["rollout", "status", "deployment/hello"])).toContain(
    "successfully",
  );
});

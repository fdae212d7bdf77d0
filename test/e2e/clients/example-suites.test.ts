// The Go and Python suites in examples/, run as their comments say.
//
// @slow-peers example-suites
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { exhaustive, lacks } from "../../../src/testing/needs.ts";
import { ok, program } from "../support/cluster.ts";
import { goSuite, pytest } from "../support/example-suites.ts";
import { root } from "../support/tools.ts";

const home = mkdtempSync(join(tmpdir(), "kubun-suites-"));
afterAll(() => rmSync(home, { recursive: true, force: true }));

const TIMEOUT = 300_000;

test.skipIf(lacks(exhaustive, goSuite))(
  "a Kubebuilder suite sees owned objects collected and a namespace deleted",
  async () => {
    const assets = (await ok([...program, "envtest"], { env: { KUBUN_HOME: home } })).trim();
    const env = {
      KUBEBUILDER_ASSETS: assets,
      KUBUN_ENVTEST: "full",
      KUBEBUILDER_CONTROLPLANE_START_TIMEOUT: "2m",
    };
    const output = await ok([goSuite, "-ginkgo.no-color"], {
      cwd: join(root, "examples/envtest"),
      env,
      timeout: TIMEOUT,
    });
    expect(output).toContain("3 Passed | 0 Failed");
  },
);

test.skipIf(lacks(exhaustive, pytest))("pytest runs under 'kubun run'", async () => {
  const env = { KUBUN_HOME: home, PYTHONDONTWRITEBYTECODE: "1" };
  const command = [...program, "run", "--", pytest, "-p", "no:cacheprovider"];
  expect(
    await ok(command, { cwd: join(root, "examples/pytest"), env, timeout: TIMEOUT }),
  ).toContain("3 passed");
});

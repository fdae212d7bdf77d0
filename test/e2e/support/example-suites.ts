// The test suites in examples/, built while there still is a network.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { ok } from "./cluster.ts";
import { root } from "./tools.ts";

const venv = join(root, ".cache/tools/pytest");

export const goSuite: string = join(root, ".cache/tools/envtest.test");
export const pytest: string = join(venv, "bin/pytest");

const TIMEOUT = 1_800_000;

/** Leaves out a suite whose language is not installed. */
export async function prepareSuites(): Promise<void> {
  // Without optimization, client-go compiles in a fraction of the time.
  const build = ["go", "test", "-c", "-vet=off", "-gcflags=all=-N -l", "-o", goSuite];
  if (Bun.which("go"))
    await ok(build, {
      cwd: join(root, "examples/envtest"),
      env: { CGO_ENABLED: "0" },
      timeout: TIMEOUT,
    });
  if (!Bun.which("python3")) return;
  if (!existsSync(join(venv, "bin/pip")))
    await ok(["python3", "-m", "venv", venv], { timeout: TIMEOUT });
  await ok(
    [
      join(venv, "bin/pip"),
      "install",
      "--disable-pip-version-check",
      "-r",
      "examples/pytest/requirements.txt",
    ],
    {
      timeout: TIMEOUT,
    },
  );
}

// Published Go modules, fetched into Go's module cache.
import { tmpdir } from "node:os";
import { mustRun } from "../../src/platform/process.ts";

/** @param module "sigs.k8s.io/gateway-api@v1.5.1" */
export async function moduleDirectory(module: string): Promise<string> {
  return JSON.parse(await mustRun(["go", "mod", "download", "-json", module], { cwd: tmpdir() })).Dir;
}

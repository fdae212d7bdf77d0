import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setLogWriter } from "../../platform/log.ts";
import { OciRuntime } from "../oci/runtime.ts";
import { type ExecTarget, prepareExec } from "./exec.ts";

const bundle = mkdtempSync(join(tmpdir(), "exec-"));
afterAll(() => rmSync(bundle, { recursive: true, force: true }));

test("a failure to kill a command is logged, not thrown", () => {
  const target = { id: "c1", bundle, spec: { process: { env: [] } }, runtime: new OciRuntime("runc", bundle) } as unknown as ExecTarget;
  const session = prepareExec(target, ["true"], false);
  const [dir] = readdirSync(bundle);
  mkdirSync(join(bundle, dir!, "pid"));
  const lines: string[] = [];
  const undo = setLogWriter((line) => lines.push(line));
  try {
    session.kill();
  } finally {
    undo();
  }
  expect(lines.join("")).toContain(`Failed to kill exec process err="EISDIR`);
});

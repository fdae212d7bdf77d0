import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";

const SCRIPT = `const { temporaryDirectory } = await import("${import.meta.dirname}/temporary-directory.ts");
  console.log((await temporaryDirectory("build")).path);
  await Bun.stdin.text();
  process.exit(130);`;

async function startUser(tmp: string) {
  const env = { ...process.env, TMPDIR: tmp };
  const child = Bun.spawn([process.execPath, "-e", SCRIPT], { env, stdin: "pipe" });
  const { value } = await child.stdout.getReader().read();
  return { child, name: basename(Buffer.from(value!).toString().trim()) };
}

test("a killed process's directory is deleted by the next, and no other directory is", async () => {
  using stack = new DisposableStack();
  const tmp = stack.adopt(mkdtempSync(join(tmpdir(), "kubun-test-")), (path) =>
    rmSync(path, { recursive: true }),
  );
  mkdirSync(join(tmp, "kubun-build-Ab12Cd"));
  const [killed, living] = await Promise.all([startUser(tmp), startUser(tmp)]);
  killed.child.kill("SIGKILL");
  await killed.child.exited;
  const next = await startUser(tmp);
  expect(readdirSync(tmp).sort()).toEqual([living.name, next.name, "kubun-build-Ab12Cd"].sort());
  for (const { child } of [living, next]) {
    await child.stdin.end();
    await child.exited;
  }
  expect(readdirSync(tmp)).toEqual(["kubun-build-Ab12Cd"]);
});

import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { kubeconfigHint } from "./hint.ts";

test("the printed line sets KUBECONFIG correctly for any directory name", () => {
  const dir = mkdtempSync(join(tmpdir(), "hint-"));
  const run = join(dir, "run");
  mkdirSync(run);
  try {
    expect(kubeconfigHint("/tmp/a/admin.kubeconfig", run)).toBe(
      "\nexport KUBECONFIG=/tmp/a/admin.kubeconfig\n",
    );
    for (const name of ["plain", "my data", 'it\'s "$HOME" `id` \\', "a:b", "é\n#", "-x;*", "~"]) {
      const file = join(dir, name);
      writeFileSync(file, name);
      const { stdout } = Bun.spawnSync([
        "sh",
        "-c",
        `${kubeconfigHint(file, run)}printf %s "$KUBECONFIG"`,
      ]);
      // Split the variable as kubectl does.
      expect(
        stdout
          .toString()
          .split(":")
          .map((path) => readFileSync(path, "utf8")),
      ).toEqual([name]);
    }
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
});

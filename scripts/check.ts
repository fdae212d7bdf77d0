// What CI checks besides the tests. Each check prints its own findings.
import { join } from "node:path";

const root = join(import.meta.dirname, "..");
const bin = (name: string) => join(root, "node_modules/.bin", name);

const checks: [title: string, ...command: string[]][] = [
  ["lint and format", bin("biome"), "check", "--error-on-warnings", "."],
  ["types", bin("tsc"), "-p", "."],
  ["generated code", process.execPath, "scripts/generate.ts", "--check"],
  ["dependency directions", process.execPath, "scripts/check-imports.ts"],
  [
    "unused code",
    process.execPath,
    "node_modules/knip/bin/knip-bun.js",
    "--config=scripts/knip.jsonc",
    "--no-progress",
  ],
  ["third-party notices", process.execPath, "scripts/check-notices.ts"],
  ["options", process.execPath, "scripts/check-options.ts"],
  ["feature gates", process.execPath, "scripts/check-gates.ts"],
];

let failed = 0;
for (const [title, ...command] of checks) {
  const started = performance.now();
  const p = Bun.spawnSync(command, { cwd: root, stdout: "inherit", stderr: "inherit" });
  if (p.exitCode !== 0) failed++;
  console.log(
    `${p.exitCode === 0 ? "✓" : "✗"} ${title} (${((performance.now() - started) / 1000).toFixed(1)} s)`,
  );
}
process.exit(failed > 0 ? 1 : 0);

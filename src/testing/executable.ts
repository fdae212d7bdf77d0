// The path of the kubun program, for tests and benchmarks that run kubun as a process.
import { join } from "node:path";

const root = join(import.meta.dirname, "../..");

/** A script that runs dist/deno. scripts/tests/deno-launcher.ts writes both. */
export const denoLauncher: string = join(root, ".cache/deno/bin/kubun");

/** Whether the program under test runs on Deno. The tests themselves always run on Bun. */
export const isOnDeno: boolean = process.env.KUBUN_E2E_DENO === "1";

/**
 * The test and benchmark runners compile it first. Before a plain `bun test`, run `npm run build`.
 * KUBUN_PROGRAM chooses another.
 */
export const executable: string =
  process.env.KUBUN_PROGRAM ?? (isOnDeno ? denoLauncher : join(root, "dist/kubun"));

// The entry: `kubun <command>`.
import { isExecutable } from "./platform/program.ts";
import { deferJit } from "./platform/runtime/jit.ts";

// A standalone executable is also the `bun` of the image kubun.dev/bun. The image sets the variable that
// makes it behave as Bun, but a program in a pod can start a child without it.
if (isExecutable && process.execPath.endsWith("/bun"))
  process.execve!(process.execPath, [process.argv0, ...process.argv.slice(2)], { ...process.env, BUN_BE_BUN: "1" });

deferJit();
const [{ main }, { wordsOfProcess }] = await Promise.all([import("./cmd/main.ts"), import("./cmd/names.ts")]);
main(wordsOfProcess());

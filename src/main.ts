// The entry: `kubun <command>`.
import { basename, resolve } from "node:path";
import { isExecutable, ownBuild } from "./platform/program.ts";
import {
  denoOptions,
  engineOptionsFor,
  finishRestart,
  restartWithEngineOptions,
} from "./platform/runtime/engine-options.ts";
import { deferJit } from "./platform/runtime/jit.ts";
import { isDeno, runtime } from "./platform/runtime/runtime.ts";

// A standalone bytecode build doubles as the `bun` binary in the image kubun.dev/bun, where
// BUN_BE_BUN=1 makes it act as Bun. A program in a pod may spawn `bun` without that variable, so
// re-execute with the variable set.
if (ownBuild === "bytecode" && process.execPath.endsWith("/bun"))
  runtime.execve(process.execPath, [process.argv0, ...process.argv.slice(2)], {
    ...process.env,
    BUN_BE_BUN: "1",
  });

// This comes before the imports below, which a restart would repeat.
if (isExecutable) {
  const name = basename(process.env.KUBUN_CALLED ?? process.argv0);
  restartWithEngineOptions(engineOptionsFor(name, process.argv.slice(2), process.env));
  finishRestart();
}

if (isDeno) restartWithEngineOptions(denoOptions);

// A cluster's processes run in another working directory.
if (process.env.KUBUN_HOME) process.env.KUBUN_HOME = resolve(process.env.KUBUN_HOME);

if (process.env.KUBUN_PROFILE) {
  process.env.KUBUN_PROFILE = resolve(process.env.KUBUN_PROFILE);
  const { profileTurns } = await import("./platform/runtime/turn-profile.ts");
  profileTurns(process.env.KUBUN_PROFILE);
}

deferJit();
const [{ main }, { processInvocation }] = await Promise.all([
  import("./cmd/main.ts"),
  import("./cmd/names.ts"),
]);
main(processInvocation());

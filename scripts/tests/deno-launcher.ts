// Builds the program for Deno, and a script that runs it in place of the executable.
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { denoBuildFile, LAUNCHER_VARIABLE } from "../../src/platform/program.ts";
import { shellQuote } from "../../src/platform/shell-word.ts";
import { denoLauncher } from "../../src/testing/executable.ts";
import { deno } from "../../test/e2e/support/tools.ts";
import { buildForDeno } from "../bundles/deno-build.ts";

export async function buildDenoLauncher(): Promise<void> {
  const directory = dirname(denoLauncher);
  const command = [deno(), "run", "--allow-all", "--no-config", denoBuildFile("main.js")];
  const script = [
    "#!/bin/sh",
    `export ${LAUNCHER_VARIABLE}=${shellQuote(denoLauncher)} KUBUN_CALLED="\${0##*/}"`,
    // Most tests have a new home directory, in which Deno's code cache would be empty.
    `export DENO_DIR=${shellQuote(join(directory, "../cache"))} DENO_NO_UPDATE_CHECK=1`,
    `exec ${command.map(shellQuote).join(" ")} "$@"\n`,
  ];
  await buildForDeno();
  mkdirSync(directory, { recursive: true });
  writeFileSync(denoLauncher, script.join("\n"), { mode: 0o755 });
}

if (import.meta.main) await buildDenoLauncher();

// The interface of the GitHub Actions runner. An action is not installed with npm, so it has no
// dependencies.
import { spawnSync } from "node:child_process";
import { appendFileSync } from "node:fs";
import { withSudo } from "../../src/platform/sudo.mjs";

export const input = (name) => (process.env[`INPUT_${name.toUpperCase()}`] ?? "").trim();

/** Appends a line to one of the runner's files: "PATH", "ENV", "OUTPUT" or "STATE". */
export const emit = (file, line) => appendFileSync(process.env[`GITHUB_${file}`], `${line}\n`);

export function fail(message) {
  console.log(`::error::${message}`);
  process.exit(1);
}

/** Runs a command with its output in the job's log, and returns whether it succeeded. */
export function run([program, ...args]) {
  const { status, error } = spawnSync(program, args, { stdio: "inherit" });
  if (error) console.log(error.message);
  return status === 0;
}

export const asRoot = (command) =>
  process.getuid() === 0 ? command : withSudo(command, process.env);

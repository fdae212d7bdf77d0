// `bun watch.ts DIRECTORY COMMAND...` restarts a command whenever a file in the directory changes.
// Bun's own --hot and --watch lose a file that an editor renames as it saves, so this compares the
// files' timestamps. Run it with --no-env-file, or the command inherits an outdated .env.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";

const [directory = "src", program = "bun", ...args] = process.argv.slice(2);
/** Milliseconds between checks, and before a command that ignores SIGTERM is killed. */
const PERIOD = 100;
const GRACE = 2000;

/** Hidden files, editors' backups, dependencies, and what a program writes as it runs. */
const IGNORED = /^\.|~$|^node_modules$|\.(db|sqlite3?|log)(-\w+)?$/;

function changeTimes(path: string): number[] {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (!stats?.isDirectory()) return stats ? [stats.ctimeMs] : [];
  const names = readdirSync(path).filter((name) => !IGNORED.test(name));
  return names.flatMap((name) => changeTimes(join(path, name)));
}

function snapshot(): string {
  try {
    return changeTimes(directory).join();
  } catch {
    return "a file is being replaced";
  }
}

let seen = snapshot();
for (;;) {
  const child = spawn(program, args, { stdio: "inherit" });
  const exited = once(child, "exit");
  process.removeAllListeners("SIGTERM").once("SIGTERM", () => {
    child.kill();
    void exited.then(() => process.exit());
  });
  const startedWith = seen;
  while (seen === startedWith) {
    await setTimeout(PERIOD);
    seen = snapshot();
  }
  child.kill();
  await Promise.race([exited, setTimeout(GRACE)]);
  child.kill("SIGKILL");
  await exited;
}

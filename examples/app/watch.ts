// `bun watch.ts DIRECTORY COMMAND...` restarts a command whenever a file in the directory changes.
// Bun's own --hot and --watch lose a file that an editor renames as it saves, so this compares the
// files' timestamps.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";

const [directory = "src", program = "bun", ...args] = process.argv.slice(2);
/** Milliseconds between checks, and before a command that ignores SIGTERM is killed. */
const PERIOD = 100;
const GRACE = 2000;

function snapshot(): string {
  try {
    const names = readdirSync(directory, { recursive: true, encoding: "utf8" });
    const sources = names.filter((name) => !/(^|\/)\.|~$/.test(name));
    const files = sources.map((name) => statSync(join(directory, name)));
    return files.flatMap((file) => (file.isFile() ? file.ctimeMs : [])).join();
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

import { expect, test } from "bun:test";
import { join } from "node:path";
import { lacks } from "../../testing/needs.ts";

/** Runs as an ordinary user below root's PID 1, and prints what the searches find. */
const script = `
  import { findByEnvironment, findProcesses } from ${JSON.stringify(join(import.meta.dirname, "find.ts"))};
  import { allPids, parentPidOf } from ${JSON.stringify(join(import.meta.dirname, "../../platform/process-table.ts"))};
  process.setgroups([]);
  process.setgid(65534);
  process.setuid(65534);
  const child = Bun.spawn(["sh", "-c", "echo; read _", "wanted"], { cwd: "/", stdin: "pipe", env: { MARK: "1" } });
  await child.stdout.getReader().read();
  const found = [
    findProcesses((args) => (args[3] === "wanted" ? {} : undefined)).map((row) => row.process.pid),
    findByEnvironment("MARK", "1").map(({ pid }) => pid),
    allPids().filter((pid) => parentPidOf(pid) === process.pid),
  ];
  console.log(JSON.stringify({ found, pid: child.pid }));
  child.kill();
`;

test.skipIf(lacks("root", "unshare")).each([0, 1, 2])(
  "a search skips other users' processes with hidepid=%d",
  (mode) => {
    const shell = `mount -t proc -o hidepid=${mode} proc /proc; "$@"; exit`;
    const namespaces = ["unshare", "--mount", "--pid", "--fork", "sh", "-ec", shell, "sh"];
    const { stdout, stderr, exitCode } = Bun.spawnSync([
      ...namespaces,
      process.execPath,
      "-e",
      script,
    ]);
    expect(exitCode, stderr.toString()).toBe(0);
    const { found, pid } = JSON.parse(stdout.toString());
    expect(found).toEqual([[pid], [pid], [pid]]);
  },
);

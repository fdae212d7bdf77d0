// Tests that commands started by npm stop in every way in which npm can be terminated.
//
// @integration
import { afterEach, describe, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import {
  identifyProcess,
  isProcessAlive,
  type ProcessId,
  run,
  signalProcess,
} from "../platform/process.ts";
import { freePorts } from "../testing/ports.ts";
import { until } from "../testing/until.ts";

const root = resolve(import.meta.dirname, "../..");
const program = join(root, "bin/kubun");
const tempDirs: string[] = [];

/** The command line of a process; empty when it has ended. */
function lineOf(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, "utf8");
  } catch (e) {
    if (["ENOENT", "ESRCH"].includes((e as NodeJS.ErrnoException).code ?? "")) return "";
    throw e;
  }
}

/** Processes whose command line has all of these words. */
const processes = (...words: string[]): ProcessId[] =>
  readdirSync("/proc")
    .filter((pid) => /^\d+$/.test(pid))
    .flatMap((pid) => identifyProcess(Number(pid)) ?? [])
    .filter(({ pid }) => words.every((word) => lineOf(pid).includes(word)));

function tempDir(): string {
  const made = mkdtempSync(join(tmpdir(), "kubun-starter-"));
  tempDirs.push(made);
  return made;
}

afterEach(async () => {
  for (const dir of tempDirs.splice(0)) {
    for (const left of processes(dir)) signalProcess(left, "SIGKILL");
    await until("all of its processes to end", () => processes(dir).length === 0);
    rmSync(dir, { recursive: true });
  }
});

/** Starts a store through an npm script that runs `kubun`. */
async function start(script: string) {
  const dir = tempDir();
  const [client, peer] = freePorts(2).map((port) => `http://127.0.0.1:${port}`);
  const urls = [
    `--listen-client-urls=${client}`,
    `--advertise-client-urls=${client}`,
    `--listen-peer-urls=${peer}`,
  ];
  const flags = [
    `--data-dir=${dir}/store`,
    ...urls,
    `--initial-advertise-peer-urls=${peer}`,
    `--initial-cluster=default=${peer}`,
  ];
  const scripts = { store: script.replace("kubun", [program, "store", ...flags].join(" ")) };
  writeFileSync(
    join(dir, "package.json"),
    JSON.stringify({ name: "x", version: "1.0.0", scripts }),
  );
  const npm = Bun.spawn(["npm", "run", "store"], {
    cwd: dir,
    stdin: "ignore",
    stdout: "pipe",
    stderr: "pipe",
  });
  let output = "";
  for (const stream of [npm.stdout, npm.stderr])
    void (async () => {
      for await (const text of stream.pipeThrough(new TextDecoderStream())) output += text;
    })();
  await until("the store", () => output.includes("Ready to serve"), { details: () => output });
  const [store] = processes("\0store\0", dir);
  return {
    npm,
    shells: processes("sh\0-c", dir),
    ended: () => until("the store's end", () => !isProcessAlive(store!)),
  };
}

describe.each(["SIGTERM", "SIGINT", "SIGHUP", "SIGKILL"] as const)("%s to npm", (name) => {
  test("stops the component, and npm exits with that signal", async () => {
    const { npm, ended } = await start("exec kubun");
    npm.kill(name);
    await npm.exited;
    expect(npm.signalCode).toBe(name);
    await ended();
  });
});

test("killing only the shell between npm and the component stops it", async () => {
  const { npm, shells, ended } = await start("kubun; exit");
  expect(shells).toHaveLength(1);
  signalProcess(shells[0]!, "SIGKILL");
  await npm.exited;
  await ended();
});

test("killing npm while a shell waits for the component stops it", async () => {
  const { npm, ended } = await start("kubun; exit");
  npm.kill("SIGKILL");
  await ended();
});

/** `npm run up` in a terminal of its own. */
function up(dir: string, data: string, ...flags: string[]) {
  mkdirSync(join(dir, "home"), { recursive: true });
  let output = "";
  const terminal = new Bun.Terminal({
    data: (_, bytes) => {
      output += Buffer.from(bytes).toString();
    },
  });
  // Like a terminal emulator, make this the controlling terminal.
  const command = [
    "setsid",
    "--ctty",
    "npm",
    "run",
    "up",
    "--",
    "--control-plane-only",
    "--port=0",
    `--data-dir=${dir}/${data}`,
    ...flags,
  ];
  const npm = Bun.spawn(command, {
    cwd: root,
    terminal,
    env: { ...process.env, HOME: join(dir, "home") },
  });
  const ready = until(`${data} to be up`, () => output.includes("export KUBECONFIG"), {
    details: () => output,
  });
  return { npm, terminal, ready };
}

test("closing the terminal stops a foreground cluster gracefully, and leaves a detached one running", async () => {
  const dir = tempDir();
  const front = up(dir, "front", "--v=2");
  const detached = up(dir, "detached", "--detach");
  await Promise.all([front.ready, detached.ready]);
  expect(await detached.npm.exited).toBe(0);
  for (const { terminal } of [front, detached]) terminal.close();
  await until("the end", () => processes(`${dir}/front`).length === 0);
  expect(readFileSync(join(dir, "front/log/kubun.log"), "utf8")).toContain(
    'Stopped component="etcd"',
  );
  const status = await run([program, "status", `--data-dir=${dir}/detached`]);
  expect(status, status.stderr).toMatchObject({ code: 0 });
  for (const data of ["front", "detached"])
    expect(await run([program, "down", "--purge", `--data-dir=${dir}/${data}`])).toMatchObject({
      code: 0,
    });
});

test("Ctrl-C takes the cluster down before npm returns", async () => {
  const dir = tempDir();
  const { npm, terminal, ready } = up(dir, "data");
  await ready;
  terminal.write("\x03");
  await npm.exited;
  expect(npm.signalCode).toBe("SIGINT");
  expect(processes(`${dir}/data`)).toEqual([]);
  // A cluster that was taken down has no process on record.
  expect(JSON.parse(readFileSync(join(dir, "data/cluster.json"), "utf8"))).not.toHaveProperty(
    "pid",
  );
});

test("the working directory's .env and bunfig.toml have no effect", async () => {
  const cwd = tempDir();
  writeFileSync(join(cwd, ".env"), "ETCD_SNAPSHOT_COUNT=many\n");
  writeFileSync(join(cwd, "bunfig.toml"), 'preload = ["./theirs.js"]\n');
  writeFileSync(join(cwd, "theirs.js"), 'console.log("theirs")\n');
  const { stdout, stderr } = await run([program, "store", "--listen-client-urls=nowhere"], { cwd });
  expect(stdout).toBe("");
  expect(stderr).toContain("nowhere");
});

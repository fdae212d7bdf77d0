// `kubun install`: has a cluster or a component start with the machine, and
// brings one that is installed to this version.
import { existsSync, lstatSync, mkdirSync, readlinkSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { dirname } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { nearest } from "../api/options/nearest.ts";
import { installPackages, packagesByCommand } from "../cluster/doctor/packages.ts";
import { displayName, shortName } from "../cluster/model/component-names.ts";
import { DataDir, isRunning } from "../cluster/model/data-dir.ts";
import { editFile } from "../cluster/model/edit-file.ts";
import { sudoUser } from "../cluster/model/owner.ts";
import { needsRoot } from "../cluster/model/sudo.ts";
import { fetchStatus } from "../cluster/processes/status-socket.ts";
import { Checklist } from "../cluster/progress/checklist.ts";
import { type Init, inits, runningInit } from "../cluster/service/init.ts";
import { at, folderOf, hasDataDir, installed, LINK, PROGRAM, SETTINGS, settingsOf, unitOf } from "../cluster/service/service.ts";
import { shareNewFiles, writeDurable } from "../platform/files.ts";
import { isExecutable } from "../platform/program.ts";
import { readTextFile } from "../platform/text-file.ts";
import { copySelf } from "./executable/compile.ts";
import { clusterFolder, flagsIn, settingsText } from "./install/settings-file.ts";
import { withConfigFlag } from "./model/flag-file.ts";
import { bool, command, UsageError } from "./model/flags.ts";
import type { Service } from "./model/row.ts";
import { initFlag, rootFlag } from "./model/shared-flags.ts";
import { services } from "./services.ts";

/** So that a service's data lies in its own folder, with which it goes. */
const defaultsOf = (name: string, root: string): Record<string, string> => {
  // The service itself is not started by sudo. Another root file system has other users.
  const user = root === "" ? sudoUser() : undefined;
  const owner: Record<string, string> = user ? { owner: `${user.uid}:${user.gid}` } : {};
  if (name === "up")
    return { "data-dir": folderOf(name), kubeconfig: `${SETTINGS}/admin.kubeconfig`, "backup-schedule": "0 */12 * * *", ...owner };
  if (name === "join") return { "data-dir": folderOf(name) };
  return name === "provisioner" ? { path: `${folderOf(name)}/volumes` } : {};
};

interface Asked {
  readonly service: Service;
  readonly argv: readonly string[];
}

/** The command that begins these words, and its flags. */
function split(words: readonly string[]): Asked {
  for (const length of [2, 1]) {
    const service = services.find(({ name }) => name === shortName(words.slice(0, length).join(" ")));
    // A settings file has only flags.
    if (service?.name === "join" && /^[^-]/.test(words[1] ?? "")) return { service, argv: ["--server", ...words.slice(1)] };
    if (service) return { service, argv: words.slice(length) };
  }
  const names = services.map(({ name }) => displayName(name));
  const meant = nearest(words[0]!, names);
  throw new UsageError(
    `${JSON.stringify(words[0])} cannot be installed as a service; ${meant ? `did you mean '${meant}'?` : `there are ${names.join(", ")}`}`,
  );
}

/** What brings back the state before, where there was one. */
type Undo = (() => void) | undefined;

/** Writes what the service is told. Throws a UsageError for flags that the command would not take. */
async function writeSettings(root: string, { service: { name, load }, argv }: Asked): Promise<Undo> {
  const found = withConfigFlag(await load());
  const written = await flagsIn(found, argv);
  const flags = (await found.forService?.(written)) ?? written;
  if (flags.has("detach")) throw new UsageError("--detach cannot be used for a service, which systemd or OpenRC supervises");
  const file = at(root, settingsOf(name));
  const before = existsSync(file) ? readTextFile(file) : undefined;
  const text = await settingsText(name, before, defaultsOf(name, root), flags);
  if (root === "") installPackages(packagesByCommand[name] ?? []);
  mkdirSync(dirname(file), { recursive: true });
  const write = (content: string) => (before === undefined ? writeDurable(file, content, 0o600) : editFile(file, content));
  write(text);
  return before === undefined || before === text ? undefined : () => write(before);
}

/** Puts this version where services run it. */
async function replaceProgram(root: string): Promise<Undo> {
  const program = at(root, PROGRAM);
  if (process.execPath === program) return undefined;
  mkdirSync(dirname(program), { recursive: true });
  const [next, previous] = [`${program}.next`, `${program}.previous`];
  try {
    await copySelf(next);
    rmSync(previous, { force: true });
    const isUpgrade = existsSync(program);
    if (isUpgrade) renameSync(program, previous);
    renameSync(next, program);
    return isUpgrade ? () => renameSync(previous, program) : undefined;
  } finally {
    rmSync(next, { force: true });
  }
}

/** Whether `kubun` on PATH is the installed one; somebody else's file of the name stays. */
function linkProgram(root: string): boolean {
  const link = at(root, LINK);
  const there = lstatSync(link, { throwIfNoEntry: false });
  if (there) return there.isSymbolicLink() && readlinkSync(link) === PROGRAM;
  mkdirSync(dirname(link), { recursive: true });
  symlinkSync(PROGRAM, link);
  return true;
}

/** Throws a UsageError where the user has a service of the name. */
function checkUnit(root: string, init: Init, service: Service): void {
  const file = init.file(unitOf(service.name));
  if (existsSync(at(root, file)) && !installed(services, root, init.file).includes(service))
    throw new UsageError(`${file} was not created by 'kubun install': move it away first`);
}

function writeUnit(root: string, init: Init, service: Service): void {
  const unit = unitOf(service.name);
  const [file, link] = [init.file(unit), init.link(unit)];
  for (const path of [file, link]) mkdirSync(dirname(at(root, path)), { recursive: true });
  writeDurable(at(root, file), init.text(service), init.mode);
  rmSync(at(root, link), { force: true });
  symlinkSync(file, at(root, link));
  const folder = at(root, folderOf(service.name));
  mkdirSync(dirname(folder), { recursive: true });
  // An existing one keeps the ACL of the cluster's owner.
  mkdirSync(folder, { recursive: true, mode: 0o700 });
}

/** OpenRC does not hear when the cluster is ready. */
async function untilReady(init: Init, name: string): Promise<void> {
  const [dir, unit] = [new DataDir(await clusterFolder("", name)), unitOf(name)];
  for (;;) {
    const cluster = dir.read();
    const status = isRunning(cluster) ? await fetchStatus(cluster.runDir).catch(() => undefined) : undefined;
    // Not `ready`: a node may wait for its control plane or for a pod network, which its service can't change.
    if (status && !status.starting) return;
    if (!init.runs(unit)) throw new Error(init.why(unit));
    await delay(100);
  }
}

export default command({
  name: "install",
  summary: "Installs or upgrades a cluster or a component as a service that starts at boot",
  usage: "[COMMAND [FLAGS OF COMMAND]]",
  examples: [
    ["kubun install", "Install the cluster that 'kubun up' starts; with a newer kubun, upgrade all installed services"],
    ["kubun install up --nodes 3", "Install it with flags of 'up', which are saved in /etc/kubun/up.yaml"],
    ["kubun install join https://192.0.2.10:6443 --token TOKEN", "Install this machine as a worker node of another's cluster"],
    ["kubun install etcd", "Install a single component"],
  ],
  flags: {
    root: rootFlag,
    init: initFlag,
    start: bool(true, "start or restart the service now; pods keep running during a restart"),
  },
  maxArguments: Number.POSITIVE_INFINITY,
  passesOn: true,
  words: () => services.map(({ name }) => name).filter((name) => !name.includes(" ")),
  async run({ root, init: wanted, start }, words) {
    if (root === "" && process.getuid?.() !== 0) throw needsRoot("managing services needs root");
    // Other users have to reach the program, and the owner the kubeconfig.
    shareNewFiles();
    const init = wanted === "auto" ? runningInit() : inits[wanted];
    const before = installed(services, root, init.file);
    const asked = words.length > 0 ? split(words) : before.length === 0 ? split(["up"]) : undefined;
    if (asked) checkUnit(root, init, asked.service);
    const settings = asked && (await writeSettings(root, asked));
    const all = services.filter((service) => before.includes(service) || service === asked?.service);
    const progress = new Checklist();
    const program = await progress.run(isExecutable ? "program" : "program, compiled into one file", () => replaceProgram(root));
    for (const service of all) writeUnit(root, init, service);
    const units = all.map(({ name }) => unitOf(name));
    const onPath = linkProgram(root);
    if (root === "") init.reload();
    const changed = asked && process.execPath === PROGRAM ? [unitOf(asked.service.name)] : units;
    const restart = async () => {
      for (const unit of changed)
        await progress.run(unit, async () => {
          await init.restart(unit);
          const name = hasDataDir.find((name) => unitOf(name) === unit);
          if (name) await untilReady(init, name);
        });
    };
    if (root === "" && start) {
      try {
        await restart();
      } catch (error) {
        const undo = [program, settings].filter((step) => step !== undefined);
        if (undo.length === 0) throw error;
        for (const step of undo) step();
        await restart();
        throw new Error(`${(error as Error).message}\nThe previous installation was restored and is running.`);
      } finally {
        progress.close();
      }
    }
    rmSync(at(root, `${PROGRAM}.previous`), { force: true });
    process.stdout.write(`\ninstalled: ${units.join(", ")}; flags are in ${SETTINGS}, and 'kubun uninstall' removes all of it\n`);
    if (!onPath) process.stdout.write(`${LINK} belongs to another program; kubun is installed as ${PROGRAM}\n`);
    if (units.includes(unitOf("up"))) process.stdout.write(`\nexport KUBECONFIG=${SETTINGS}/admin.kubeconfig\n`);
  },
});

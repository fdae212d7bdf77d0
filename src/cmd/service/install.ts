// `kubun install`: installs a cluster or a component as a service that starts at boot, or upgrades
// an installed one to this version.

import { existsSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { closestMatch } from "../../api/options/nearest.ts";
import { knownClusters } from "../../cluster/catalog/catalog.ts";
import { checkNotMissing } from "../../cluster/catalog/missing.ts";
import { checkNoOrphan } from "../../cluster/catalog/orphan.ts";
import { WORKER_TOKEN_MESSAGE } from "../../cluster/control-plane/machines/bundle.ts";
import { parseToken } from "../../cluster/credentials/tokens/text.ts";
import { installPackages, packagesByCommand } from "../../cluster/doctor/packages.ts";
import { parseServer } from "../../cluster/join/discovery.ts";
import { accept, makePlan } from "../../cluster/lifecycle/accepted-plan.ts";
import {
  copyDenoProgram,
  isInstalledProgram,
} from "../../cluster/lifecycle/service/deno-program.ts";
import { detectInitSystem, initSystems } from "../../cluster/lifecycle/service/init.ts";
import {
  checkUnit,
  install,
  linkProgram,
  type Unit,
} from "../../cluster/lifecycle/service/install.ts";
import {
  commandsWithDataDir,
  findInstalledServices,
  INSTALLED_EXECUTABLE,
  lockInstallation,
  PATH_SYMLINK,
  SETTINGS_DIR,
  settingsFileOf,
  underRoot,
  unitNameOf,
  workingDirOf,
} from "../../cluster/lifecycle/service/service.ts";
import { DataDir } from "../../cluster/model/data-dir.ts";
import { environmentVersion } from "../../cluster/model/default-version.ts";
import { sudoUser } from "../../cluster/model/owner.ts";
import { commandLine, remedy } from "../../cluster/model/remedy.ts";
import { needsRoot } from "../../cluster/model/sudo.ts";
import { clusterTitle, kubernetesVersionLabel } from "../../cluster/model/title.ts";
import type { StartRequest } from "../../cluster/plan/facts.ts";
import type { Plan } from "../../cluster/plan/plan.ts";
import { Checklist } from "../../cluster/processes/checklist.ts";
import { displayName, shortName } from "../../components/model/component-names.ts";
import { setDefaultUmask } from "../../platform/files.ts";
import { isDeno } from "../../platform/runtime/name.ts";
import { shellQuote } from "../../platform/shell-word.ts";
import { readTextFile } from "../../platform/text-file.ts";
import { installedDataDir, parseRawFlags, settingsText } from "../cluster/install/settings-file.ts";
import { lookAhead, printPlan } from "../cluster/up/dry-run.ts";
import { checkOutputFlag, dryRunOutput } from "../cluster/up/flags.ts";
import { reporter } from "../cluster/up/report.ts";
import { adoptedCluster, withEarlierItems, withServiceRequest } from "../cluster/up/service.ts";
import { copySelf } from "../executable/compile.ts";
import type { CommandLock } from "../model/cluster-lock.ts";
import { type FlagSource, readFlags, withConfigFlag } from "../model/flag-file.ts";
import { bool, command, UsageError } from "../model/flags.ts";
import type { Service } from "../model/row.ts";
import { initFlag, rootFlag } from "../model/shared-flags.ts";
import { services } from "./services.ts";

/**
 * Default flags that put a service's data in its own directory, which is removed with the service.
 */
const defaultsOf = (name: string, root: string): Record<string, string> => {
  // Save the sudo user as --owner, because the service has no SUDO_UID. With --root, this machine's
  // UIDs do not apply.
  const user = root === "" ? sudoUser() : undefined;
  const owner: Record<string, string> = user ? { owner: `${user.uid}:${user.gid}` } : {};
  if (name === "up")
    return {
      "data-dir": workingDirOf(name),
      kubeconfig: `${SETTINGS_DIR}/admin.kubeconfig`,
      "backup-schedule": "0 */12 * * *",
      ...owner,
    };
  if (name === "join") return { "data-dir": workingDirOf(name) };
  return name === "provisioner" ? { path: `${workingDirOf(name)}/volumes` } : {};
};

interface ServiceCommand {
  readonly service: Service;
  readonly argv: readonly string[];
}

/** Splits these words into the command and its flags. */
function parseServiceCommand(words: readonly string[]): ServiceCommand {
  for (const length of [2, 1]) {
    const service = services.find(
      ({ name }) => name === shortName(words.slice(0, length).join(" ")),
    );
    // Convert the positional URL of `join` to --server, because a settings file can hold only
    // flags.
    if (service?.name === "join" && /^[^-]/.test(words[1] ?? ""))
      return { service, argv: ["--server", ...words.slice(1)] };
    if (service) return { service, argv: words.slice(length) };
  }
  const names = services.map(({ name }) => displayName(name));
  const suggestion = closestMatch(words[0]!, names);
  throw new UsageError(
    `${JSON.stringify(words[0])} cannot be installed as a service; ${suggestion ? `did you mean '${suggestion}'?` : `there are ${names.join(", ")}`}`,
  );
}

const asRoot = (words: string): string =>
  `'${commandLine(words.split(" "), sudoUser() !== undefined)}'`;

const savedSettings = (root: string, name: string): string | undefined =>
  existsSync(underRoot(root, settingsFileOf(name)))
    ? readTextFile(underRoot(root, settingsFileOf(name)))
    : undefined;

/**
 * The text of the service's settings file with these flags. Throws a UsageError for flags that the
 * command would not take.
 */
export async function newSettings(
  root: string,
  { service: { name, load }, argv }: ServiceCommand,
): Promise<string> {
  const serviceCommand = withConfigFlag(await load());
  const rawFlags = await parseRawFlags(serviceCommand, argv);
  const flags = new Map((await serviceCommand.adjustServiceFlags?.(rawFlags)) ?? rawFlags);
  if (flags.has("detach"))
    throw new UsageError(
      "--detach cannot be used for a service, which systemd or OpenRC supervises",
    );
  flags.delete("dry-run");
  flags.delete("output");
  const defaults = defaultsOf(name, root);
  const adopted = name === "up" && root === "" ? await adoptedCluster(flags) : undefined;
  if (adopted) flags.set("data-dir", [adopted.path]);
  if (adopted?.read()?.backupSchedule !== undefined) delete defaults["backup-schedule"];
  // The service does not have this shell's environment. A cluster that exists keeps its version.
  const createsCluster =
    name === "up" && !adopted && !existsSync(join(await installedDataDir(root), "cluster.json"));
  const version =
    createsCluster && !flags.has("kubernetes-version") ? environmentVersion() : undefined;
  if (version) defaults["kubernetes-version"] = version;
  const before = savedSettings(root, name);
  if (!commandsWithDataDir.includes(name)) return settingsText(name, before, defaults, flags);
  const readFile = () => readFlags(serviceCommand, settingsFileOf(name), before ?? "");
  const dir = adopted ?? new DataDir(await installedDataDir(root, name));
  return settingsText(name, before, defaults, await withEarlierItems(flags, readFile, dir));
}

/**
 * Refuses to point an installed service at another data directory, which would leave the first
 * cluster's pods without a kubelet.
 */
async function checkSameDirectory(name: string, dir: DataDir): Promise<void> {
  const current = new DataDir(await installedDataDir("", name));
  if (current.path === dir.path || !existsSync(settingsFileOf(name)) || !current.read()) return;
  throw new UsageError(
    `${settingsFileOf(name)} has the flags of ${clusterTitle(current)}, not of the one in ${dir.path}: stop that cluster with ${remedy("down", current)} and move that file away, or delete both with ${asRoot(`uninstall --purge ${name}`)}`,
  );
}

const parseSettings = async (
  root: string,
  { name, load }: Service,
  settings: string | undefined,
): Promise<FlagSource> =>
  readFlags(
    withConfigFlag(await load()),
    settingsFileOf(name),
    settings ?? savedSettings(root, name) ?? "",
  );

const dataDirOf = (name: string, { values }: FlagSource): string =>
  resolve(workingDirOf(name), String(values["data-dir"] ?? (name === "up" ? ".kubun" : "")));

function checkJoinFlags(flags: FlagSource): void {
  const { server, token, "control-plane": isControlPlane } = flags.values;
  if (typeof server === "string") parseServer(server);
  const parsedToken = typeof token === "string" ? parseToken(token) : undefined;
  if (isControlPlane && parsedToken && !parsedToken.key) throw new UsageError(WORKER_TOKEN_MESSAGE);
}

/** Runs `work` with the request of a service that starts now. */
const withRequest = async <T>(
  name: string,
  flags: FlagSource,
  dir: DataDir,
  work: (request: StartRequest) => Promise<T>,
): Promise<T> =>
  name === "up"
    ? withServiceRequest(flags, dir, "now", work)
    : work(await (await import("../cluster/join.ts")).nextStartOf(flags, dir));

/** The plan of the installed service that runs this directory, if there is one. */
export async function planOfService(dir: DataDir): Promise<Plan | undefined> {
  for (const service of services.filter(({ name }) => commandsWithDataDir.includes(name))) {
    if (!existsSync(settingsFileOf(service.name))) continue;
    if (new DataDir(await installedDataDir("", service.name)).path !== dir.path) continue;
    const flags = await parseSettings("", service, undefined);
    return withRequest(service.name, flags, dir, (request) => lookAhead(dir, request));
  }
  return undefined;
}

/**
 * Throws a UsageError, before anything is changed, for a service that would not start.
 * @param lock undefined for a dry run
 */
export async function planUnit(
  root: string,
  service: Service,
  settings: string | undefined,
  shouldStart: boolean,
  lock?: CommandLock,
  format: "text" | "json" = "text",
): Promise<Unit> {
  const { name } = service;
  if (!commandsWithDataDir.includes(name)) return { ...service, settings, shouldStart };
  if (!shouldStart && !settings) {
    const installed = relative(root || "/", await installedDataDir(root, name));
    return { ...service, settings, shouldStart, dataDir: resolve("/", installed) };
  }
  const flags = await parseSettings(root, service, settings);
  const dataDir = dataDirOf(name, flags);
  const dir = new DataDir(underRoot(root, dataDir));
  if (shouldStart) checkNoOrphan(dir.path);
  if (shouldStart) await lock?.take(dir);
  if (shouldStart) checkNotMissing(dir.path);
  if (shouldStart && settings) await checkSameDirectory(name, dir);
  if (name === "join") checkJoinFlags(flags);
  async function check(request: StartRequest): Promise<void> {
    if (lock || !shouldStart) return void accept(await makePlan(dir, request), reporter.warn);
    const headings = [`This kubun can start ${unitNameOf(name)}.`];
    await printPlan(await lookAhead(dir, request), { dir, format, headings });
  }
  if (!shouldStart && name === "up") await withServiceRequest(flags, dir, "later", check);
  // The server of a first join may come up later.
  if (shouldStart && (name === "up" || dir.read() || !lock))
    await withRequest(name, flags, dir, check);
  return { ...service, settings, shouldStart, dataDir, dir: shouldStart ? dir : undefined };
}

/** The kubeconfig that the cluster's service writes when it starts. */
export async function kubeconfigOf(
  root: string,
  service: Service,
  settings: string | undefined,
): Promise<string> {
  const flags = await parseSettings(root, service, settings);
  const given = flags.given.has("kubeconfig") && String(flags.values.kubeconfig);
  return resolve(
    workingDirOf(service.name),
    given || join(dataDirOf(service.name, flags), "admin.kubeconfig"),
  );
}

function printCluster(dir: DataDir | undefined, isNew: boolean, kubeconfig: string): void {
  const cluster = dir?.read();
  if (cluster)
    process.stdout.write(
      `The service runs ${clusterTitle(dir!)}, with ${kubernetesVersionLabel(cluster)}.\n`,
    );
  const others =
    cluster && isNew
      ? knownClusters().flatMap(({ name, id }) => (name && id !== cluster.id ? name : []))
      : [];
  if (others.length > 0)
    process.stdout.write(
      `It is a new cluster. To start ${others.join(" or ")} at boot instead, run ${asRoot("uninstall --purge up")} and then ${asRoot(`install up --name ${others[0]}`)}.\n`,
    );
  process.stdout.write(`\nexport KUBECONFIG=${shellQuote(kubeconfig)}\n`);
}

export default command({
  name: "install",
  usage: "[COMMAND [FLAGS OF COMMAND]]",
  examples: [
    [
      "kubun install up --name dev",
      "Run the cluster dev as a service; if it exists, its pods keep running",
    ],
    [
      "kubun install up --name dev --nodes 3",
      "Install it with flags of 'up', which are saved in /etc/kubun/up.yaml",
    ],
    [
      "kubun install",
      "With a newer kubun, upgrade all installed services; without any, install a new cluster",
    ],
    [
      "kubun install join https://192.0.2.10:6443 --token TOKEN",
      "Install this machine as a worker node of another's cluster",
    ],
    ["kubun install etcd", "Install a single component"],
  ],
  flags: {
    root: rootFlag,
    init: initFlag,
    "dry-run": bool(false, "only check that the services could start"),
    output: dryRunOutput,
    start: bool(true, "start or restart the service now; pods keep running during a restart"),
  },
  maxArguments: Number.POSITIVE_INFINITY,
  forwardsArguments: true,
  validArgs: () =>
    services.map(({ name }) => displayName(name)).filter((name) => !name.includes(" ")),
  async run(
    { root, init: initName, start, lock, "dry-run": hasDryRunFlag, output: format },
    words,
  ) {
    const isDryRun = hasDryRunFlag || words.some((word) => /^--dry-run(=true)?$/.test(word));
    checkOutputFlag({ output: format, "dry-run": isDryRun });
    if (root === "" && process.getuid?.() !== 0) throw needsRoot("managing services needs root");
    using _ = isDryRun ? undefined : lockInstallation(root);
    // A strict umask would prevent other users from running the program, and the cluster's owner
    // from reading the kubeconfig.
    setDefaultUmask();
    const init = initName === "auto" ? detectInitSystem() : initSystems[initName];
    const installedServices = findInstalledServices(services, root, init.unitFile);
    const requested =
      words.length > 0
        ? parseServiceCommand(words)
        : installedServices.length === 0
          ? parseServiceCommand(["up"])
          : undefined;
    if (requested) checkUnit(root, init, requested.service);
    const units: Unit[] = [];
    for (const service of services.filter(
      (each) => installedServices.includes(each) || each === requested?.service,
    )) {
      const settings =
        service === requested?.service ? await newSettings(root, requested) : undefined;
      const isChanged = !requested || settings !== undefined || !isInstalledProgram();
      const shouldStart = root === "" && start && isChanged;
      units.push(
        await planUnit(root, service, settings, shouldStart, isDryRun ? undefined : lock, format),
      );
    }
    if (isDryRun) return;
    if (requested && root === "") installPackages(packagesByCommand[requested.service.name] ?? []);
    const cluster = units.find(({ name }) => name === "up");
    const isNew = cluster?.dir?.read() === undefined;
    const progress = new Checklist();
    const copyProgram = isDeno ? (file: string) => copyDenoProgram(file, root) : copySelf;
    await install({ root, init, units, copyProgram }, progress).finally(() => progress.close());
    const names = units.map(({ name }) => unitNameOf(name)).join(", ");
    process.stdout.write(
      `\ninstalled: ${names}; flags are in ${SETTINGS_DIR}, and 'kubun uninstall' removes the services\n`,
    );
    if (!linkProgram(root))
      process.stdout.write(
        `${PATH_SYMLINK} belongs to another program; kubun is installed as ${INSTALLED_EXECUTABLE}\n`,
      );
    if (!cluster) return;
    const { service } = parseServiceCommand(["up"]);
    printCluster(
      cluster.dir,
      isNew,
      cluster.dir?.read()?.kubeconfig ?? (await kubeconfigOf(root, service, cluster.settings)),
    );
  },
});

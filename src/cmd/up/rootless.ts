// `kubun up` for an ordinary user: creates the namespaces in which that user is root, and runs the same command in them.
import { closeSync, existsSync, openSync } from "node:fs";
import { renderChecks } from "../../cluster/doctor/finding.ts";
import { packagesByRuntime } from "../../cluster/doctor/packages.ts";
import { gatherRootlessFacts, rootlessProblems } from "../../cluster/doctor/rootless.ts";
import { freePort } from "../../cluster/machine/free-port.ts";
import { boundAddress, LOCAL } from "../../cluster/model/bind-address.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import type { DataDir } from "../../cluster/model/data-dir.ts";
import { chooseRuntime } from "../../cluster/model/kept-settings.ts";
import { nodeHomes } from "../../cluster/model/node-layout.ts";
import { remedy } from "../../cluster/model/remedy.ts";
import { needsRoot } from "../../cluster/model/sudo.ts";
import type { UpOptions } from "../../cluster/model/up-options.ts";
import { runForwardingSignals } from "../../cluster/processes/foreground.ts";
import { cancelRestart } from "../../cluster/processes/supervisor.ts";
import { createNamespaces, hasNamespaces, inNamespaces, removeNamespaces } from "../../cluster/rootless/namespaces.ts";
import { settle } from "../../cluster/settle.ts";
import { tryLock } from "../../platform/ffi.ts";
import { selfCommand } from "../../platform/program.ts";
import { UsageError } from "../model/flags.ts";

const USAGE_EXIT_CODE = 2;

/** Throws UsageError, before anything is created, for what this user cannot start here. */
export function checkRootless(options: UpOptions, stored: ClusterFile | undefined): void {
  const spec = { ...stored, ...options.settings };
  const refuse = (what: string) => needsRoot(`${what} needs root`);
  if (chooseRuntime(options) !== "embedded") throw refuse("a container runtime other than the embedded one");
  if (options.etcd ?? stored?.etcd) throw refuse("a node with an external etcd");
  if (spec.nodeIp || boundAddress(spec)) throw refuse("a node on one address of this machine");
  if (stored && hasNamespaces(stored)) return;
  const problems = rootlessProblems(gatherRootlessFacts(packagesByRuntime.embedded));
  if (problems.length === 0) return;
  const list = renderChecks(problems);
  throw needsRoot(
    `a node needs root for containers and their networks; --control-plane-only does not.\nTo run it without root, this machine needs:\n${list}A cluster that root runs needs none of this`,
  );
}

/** Chooses the networks and the port here, where the machine's are in view. */
async function prepare(options: UpOptions, dir: DataDir, given: ReadonlySet<string>): Promise<void> {
  const stored = dir.read();
  if (stored?.rootless) await removeNamespaces(dir, stored);
  else if (stored) await cancelRestart(dir, stored);
  const port = options.port || (await freePort("127.0.0.1", 0));
  const settings = { bindAddress: LOCAL, ...options.settings };
  for (const note of settle({ ...options, port, settings }, dir, given)) process.stdout.write(`${note}\n`);
}

/** Throws UsageError if another `up` is doing this, or has just done it. */
function lockCreation(dir: DataDir): Disposable {
  const fd = openSync(dir.path, "r");
  if (tryLock(fd) && !hasNamespaces(dir.read()!)) return { [Symbol.dispose]: () => closeSync(fd) };
  closeSync(fd);
  throw new UsageError(`another 'kubun up' is starting the cluster in ${dir.path}; ${remedy("status")} shows when it is ready`);
}

/** After a start that failed before it had a node, `sudo kubun up` can still take the directory. */
async function abandon(dir: DataDir, isNew: boolean): Promise<void> {
  const cluster = dir.read();
  if (!cluster || nodeHomes(dir, cluster).length > 0) return;
  dir.write({ ...cluster, rootless: undefined });
  if (isNew && !existsSync(dir.file("log/kubun.log"))) await dir.purge();
}

/** Resolves with the exit code. The namespaces stay for as long as the cluster or its containers run. */
export async function upRootless(options: UpOptions, dir: DataDir, given: ReadonlySet<string>, argv: readonly string[]): Promise<number> {
  const stored = dir.read();
  const creates = !stored || !hasNamespaces(stored);
  if (creates) await prepare(options, dir, given);
  const lock = creates ? lockCreation(dir) : undefined;
  let code: number | undefined;
  try {
    if (lock) await createNamespaces(dir).finally(() => lock[Symbol.dispose]());
    const launch = inNamespaces(dir.read()!, selfCommand(...argv), process.cwd());
    const [program = "", ...args] = launch.argv;
    code = await runForwardingSignals(program, program, args, { ...process.env, ...launch.env });
    return code;
  } finally {
    const cluster = dir.read();
    // A command that was refused leaves them to the `up` that created them.
    if (cluster && cluster.pid === undefined && (creates || code !== USAGE_EXIT_CODE)) {
      await removeNamespaces(dir, cluster);
      await abandon(dir, stored === undefined);
    }
  }
}

// `kubun join --control-plane`. Once its data directory exists, the machine starts as it would with
// `up`.

import { readFileSync } from "node:fs";
import { UsageError } from "../../api/options/usage-error.ts";
import { adminApi, PROBE_TIMEOUT } from "../control-plane/machines/admin.ts";
import { fetchGeneration } from "../control-plane/machines/fence.ts";
import { MEMBERSHIP_FILE, readMembership } from "../control-plane/machines/membership.ts";
import { readMachineRecords } from "../control-plane/machines/records.ts";
import { PRE_RECOVERY_DIR } from "../control-plane/machines/recover.ts";
import { isOwnCa } from "../credentials/tokens/text.ts";
import { resolveContextOf } from "../facts/context.ts";
import { checkNodeArguments } from "../facts/node-arguments.ts";
import { diskProblems } from "../health/data-dir.ts";
import { enrollControlPlane, rejoinControlPlane } from "../join/control-plane.ts";
import { abandonJoin } from "../join/control-plane-leave.ts";
import { checkServer, discover } from "../join/discovery.ts";
import { type ClusterFile, roleOf } from "../model/cluster-file.ts";
import { type DataDir, isRunning } from "../model/data-dir.ts";
import { isError } from "../model/finding.ts";
import { nodeName } from "../model/node-layout.ts";
import { sudoUser } from "../model/owner.ts";
import { remedy } from "../model/remedy.ts";
import { interactiveStopOptions } from "../node/stop-pods.ts";
import { Checklist } from "../processes/checklist.ts";
import { deleteData } from "../purge.ts";
import { resolveSpec } from "../spec/resolve.ts";
import { takeDown } from "../take-down.ts";
import { dataDirInUseError, type JoinRequest } from "./join-worker.ts";
import { type Reporter, up } from "./up.ts";

/**
 * Throws a UsageError if the server's cluster no longer lists this machine, as after its removal.
 */
async function checkListed(dir: DataDir, stored: ClusterFile, server: string): Promise<void> {
  if (!readMembership(dir)?.peers) return;
  using api = adminApi(dir, stored, [server], PROBE_TIMEOUT);
  const records = await readMachineRecords(api).catch(() => undefined);
  if (records?.has(nodeName(stored, 0)) === false)
    throw new UsageError(
      `this machine was removed from the cluster at ${server}: run ${remedy("leave --force --keep-volumes")}, and join again`,
    );
}

/**
 * Handles `join` on a machine that has already joined. The URL and token may repeat the original
 * join, as after a reboot, or point to a newer generation of the cluster (after a restore or
 * recovery), which the machine then joins. Otherwise throws a UsageError.
 */
async function handleRejoin(
  { dir, server, token, nodeOptions }: JoinRequest,
  stored: ClusterFile,
): Promise<void> {
  const ca = readFileSync(dir.file("pki/ca.crt"), "utf8");
  if (token && !isOwnCa(token.caHash, ca, stored.formerCas))
    throw new UsageError(
      `this machine is a control plane of a cluster with another CA: run ${remedy("leave")} first`,
    );
  if (!server) return;
  const ownGeneration = stored.generation ?? 0;
  // A system service passes the original URL at every boot, even if that server is down.
  const { joinedBy = server, supersededBy } = readMembership(dir) ?? {};
  const generation = await (server === joinedBy
    ? fetchGeneration(server, ca).catch(() => undefined)
    : checkServer(server, ca, ownGeneration));
  if (generation === undefined || generation < ownGeneration)
    return void process.stderr.write(
      `warning: ${server} does not serve this cluster now; using the control plane machines that this one knows\n`,
    );
  if (generation === ownGeneration && !supersededBy) return checkListed(dir, stored, server);
  if (!token)
    throw new UsageError(
      `the cluster was restored or recovered at ${server}: add a --token from 'kubun token create --control-plane' there`,
    );
  const discovery = await discover(server, token);
  await checkNodeArguments(nodeOptions, discovery.settings);
  resolveSpec(stored, nodeOptions, resolveContextOf(dir, stored));
  // Its etcd member would wait forever for space to store the leader's data.
  const full = diskProblems(dir).find(isError);
  if (full) throw new UsageError(`${full.message} (${full.code}): ${full.remedy}`);
  await rejoinControlPlane(dir, stored, { server, token, discovery }, () =>
    takeDown(dir, interactiveStopOptions()),
  );
  process.stdout.write(
    `moving to the cluster at ${server}; this machine's earlier etcd data is in ${dir.file(PRE_RECOVERY_DIR)}\n`,
  );
}

/**
 * Removes everything that a failed first start created, above all the CA keys, unless etcd may
 * depend on this machine.
 */
async function rollBackJoin(dir: DataDir): Promise<void> {
  const cluster = dir.read();
  if (!cluster || !readMembership(dir)?.joining) return;
  await takeDown(dir, { gracePeriod: 0 });
  if (await abandonJoin(dir, cluster).catch(() => false)) await deleteData(dir, true);
  else
    process.stderr.write(
      `The join could not be undone: run the same line again to complete it, or ${remedy("leave")}.\n`,
    );
}

export async function joinControlPlane(join: JoinRequest, report: Reporter): Promise<number> {
  const { dir, server, token, nodeOptions } = join;
  const stored = dir.read();
  if (stored?.worker)
    throw new UsageError(`this machine is a worker node: run ${remedy("leave")} first`);
  if (stored && roleOf(stored) === "first" && !readMembership(dir)) throw dataDirInUseError(dir);
  if (stored && (readMembership(dir) || isRunning(stored))) {
    await handleRejoin(join, stored);
    if (roleOf(dir.read()) === "first") throw dataDirInUseError(dir);
    return up(dir, nodeOptions, { ...join, verbosity: join.verbosity || undefined }, report);
  }
  if (!server || !token)
    throw new UsageError(
      "a first join needs a URL and --token: 'kubun token create --control-plane' on a control plane machine prints the line",
    );
  const discovery = await discover(server, token);
  await checkNodeArguments(nodeOptions, discovery.settings);
  if (stored?.server)
    throw new UsageError(
      `${dir.file(MEMBERSHIP_FILE)} is missing: run ${remedy("leave --keep-volumes")}, and join again`,
    );
  // An earlier join was killed while it wrote the keys.
  if (stored) await dir.purge({ keepsVolumes: true });
  const checklist = new Checklist();
  await checklist
    .run("cluster keys", () =>
      enrollControlPlane(
        dir,
        { server, token, discovery },
        { runtime: "embedded", owner: sudoUser(), ...nodeOptions },
      ),
    )
    .finally(() => checklist.close());
  try {
    return await up(dir, {}, join, report);
  } finally {
    await rollBackJoin(dir);
  }
}

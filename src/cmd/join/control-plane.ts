// `kubun join --control-plane`. Once its data directory is made, such a machine runs as one of `up` does.
import { readFileSync } from "node:fs";
import { MEMBERSHIP_FILE, readMembership } from "../../cluster/control-plane/machines/membership.ts";
import { enrollControlPlane } from "../../cluster/join/control-plane.ts";
import { abandonJoin } from "../../cluster/join/control-plane-leave.ts";
import { discover } from "../../cluster/join/discovery.ts";
import type { WorkerChoices } from "../../cluster/join/enroll.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { type DataDir, isRunning } from "../../cluster/model/data-dir.ts";
import { sudoUser } from "../../cluster/model/owner.ts";
import { remedy, startRemedy } from "../../cluster/model/remedy.ts";
import { Checklist } from "../../cluster/progress/checklist.ts";
import { takeDown } from "../../cluster/take-down.ts";
import { caHashOf, type JoinToken } from "../../cluster/tokens/text.ts";
import { UsageError } from "../model/flags.ts";
import { checkArguments } from "./node-arguments.ts";

export interface ControlPlaneJoin {
  dir: DataDir;
  server: string | undefined;
  token: JoinToken | undefined;
  choices: WorkerChoices;
  detach: boolean;
  verbosity: number;
  /** Runs `up` with these flags. */
  upWith(argv: readonly string[]): Promise<number>;
}

/** For the same line again, after a reboot or an interrupted join. */
function checkUnchanged({ dir, token, choices }: ControlPlaneJoin, stored: ClusterFile): void {
  if (token && token.caHash !== caHashOf(readFileSync(dir.file("pki/ca.crt"), "utf8")))
    throw new UsageError(`this machine is a control plane of a cluster with another CA: run ${remedy("leave")} first`);
  const isChanged = ([key, value]: [string, unknown]) => JSON.stringify(value) !== JSON.stringify(stored[key as keyof WorkerChoices]);
  if (Object.entries(choices).some(isChanged))
    throw new UsageError(`this machine joined with other flags: change them with ${remedy("down")} and ${remedy("up FLAGS")}`);
}

/** Leaves nothing of a first start that failed, least of all the CA keys, unless etcd may depend on this machine. */
async function undo(dir: DataDir): Promise<void> {
  const cluster = dir.read();
  if (!cluster || !readMembership(dir)?.joining) return;
  await takeDown(dir, { gracePeriod: 0 });
  if (await abandonJoin(dir, cluster).catch(() => false)) await dir.purge();
  else process.stderr.write(`The join could not be undone: run the same line again to complete it, or ${remedy("leave")}.\n`);
}

export async function joinControlPlane(join: ControlPlaneJoin): Promise<number> {
  const { dir, server, token, choices, detach, verbosity, upWith } = join;
  // Without the token, which would stay visible in the list of processes.
  const up = () => upWith([`--data-dir=${dir.path}`, `--v=${verbosity}`, ...(detach ? ["--detach"] : [])]);
  const stored = dir.read();
  if (stored?.worker) throw new UsageError(`this machine is a worker node: run ${remedy("leave")} first`);
  if (stored && !stored.joinedControlPlane)
    throw new UsageError(`${dir.path} holds a cluster of its own, which ${startRemedy()} starts: choose another --data-dir`);
  if (stored && (readMembership(dir) || isRunning(stored))) {
    checkUnchanged(join, stored);
    return up();
  }
  if (!server || !token)
    throw new UsageError(
      "a first join needs a URL and --token: 'kubun token create --control-plane' on a control plane machine prints the line",
    );
  const found = await discover(server, token);
  await checkArguments(choices, found.settings);
  if (stored?.server) throw new UsageError(`${dir.file(MEMBERSHIP_FILE)} is missing: run ${remedy("down --purge")}, and join again`);
  // An earlier join was killed while it wrote the keys.
  if (stored) await dir.purge();
  const checklist = new Checklist();
  await checklist
    .run("cluster keys", () => enrollControlPlane(dir, server, token, found, { runtime: "embedded", owner: sudoUser(), ...choices }))
    .finally(() => checklist.close());
  try {
    return await up();
  } finally {
    await undo(dir);
  }
}

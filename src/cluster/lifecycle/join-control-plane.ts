// `kubun join --control-plane`. Once its data directory is made, such a machine runs as one of `up` does.
import { readFileSync } from "node:fs";
import { UsageError } from "../../api/options/usage-error.ts";
import { MEMBERSHIP_FILE, readMembership } from "../control-plane/machines/membership.ts";
import { enrollControlPlane } from "../join/control-plane.ts";
import { abandonJoin } from "../join/control-plane-leave.ts";
import { discover } from "../join/discovery.ts";
import { roleOf } from "../model/cluster-file.ts";
import { type DataDir, isRunning } from "../model/data-dir.ts";
import { sudoUser } from "../model/owner.ts";
import { remedy, startRemedy } from "../model/remedy.ts";
import { Checklist } from "../progress/checklist.ts";
import { takeDown } from "../take-down.ts";
import { caHashOf } from "../tokens/text.ts";
import type { Join } from "./join-worker.ts";
import { checkNodeArguments } from "./node-arguments.ts";
import type { Reporter } from "./up.ts";
import { up } from "./up.ts";

/** For the same line again, after a reboot or an interrupted join. */
function checkSameCA({ dir, token }: Join): void {
  if (token && token.caHash !== caHashOf(readFileSync(dir.file("pki/ca.crt"), "utf8")))
    throw new UsageError(`this machine is a control plane of a cluster with another CA: run ${remedy("leave")} first`);
}

/** Leaves nothing of a first start that failed, least of all the CA keys, unless etcd may depend on this machine. */
async function undo(dir: DataDir): Promise<void> {
  const cluster = dir.read();
  if (!cluster || !readMembership(dir)?.joining) return;
  await takeDown(dir, { gracePeriod: 0 });
  if (await abandonJoin(dir, cluster).catch(() => false)) await dir.purge();
  else process.stderr.write(`The join could not be undone: run the same line again to complete it, or ${remedy("leave")}.\n`);
}

export async function joinControlPlane(join: Join, report: Reporter): Promise<number> {
  const { dir, server, token, choices } = join;
  const stored = dir.read();
  if (stored?.worker) throw new UsageError(`this machine is a worker node: run ${remedy("leave")} first`);
  if (stored && roleOf(stored) === "first")
    throw new UsageError(`${dir.path} holds a cluster of its own, which ${startRemedy()} starts: choose another --data-dir`);
  if (stored && (readMembership(dir) || isRunning(stored))) {
    checkSameCA(join);
    return up(dir, choices, join, report);
  }
  if (!server || !token)
    throw new UsageError(
      "a first join needs a URL and --token: 'kubun token create --control-plane' on a control plane machine prints the line",
    );
  const found = await discover(server, token);
  await checkNodeArguments(choices, found.settings);
  if (stored?.server) throw new UsageError(`${dir.file(MEMBERSHIP_FILE)} is missing: run ${remedy("down --purge")}, and join again`);
  // An earlier join was killed while it wrote the keys.
  if (stored) await dir.purge();
  const checklist = new Checklist();
  await checklist
    .run("cluster keys", () => enrollControlPlane(dir, server, token, found, { runtime: "embedded", owner: sudoUser(), ...choices }))
    .finally(() => checklist.close());
  try {
    return await up(dir, {}, join, report);
  } finally {
    await undo(dir);
  }
}

// `kubun rotate`

import { existsSync } from "node:fs";
import { duration } from "../../api/options/option.ts";
import { settle } from "../../cluster/lifecycle/settle.ts";
import { remedy } from "../../cluster/model/remedy.ts";
import { checkMayChange } from "../../cluster/model/sudo.ts";
import { oldSecretsNote, wayBackFile } from "../../cluster/model/way-back.ts";
import { Rotation } from "../../cluster/rotation/coordinator.ts";
import { retry } from "../../platform/time/wait.ts";
import { clusterFlags, findCluster } from "../model/find-cluster.ts";
import { bool, command, UsageError } from "../model/flags.ts";
import { runningControlPlane } from "./machines/common.ts";

/**
 * How long to wait for the control plane, in milliseconds. It may still be restarting because of an
 * interrupted rotation.
 */
const START_TIMEOUT = 60_000;

const print = (line: string): void => void process.stdout.write(`${line}\n`);

export default command({
  name: "rotate",
  examples: [
    [
      "kubun rotate --name dev",
      "Replace the keys while containers keep running; repeat it if it is interrupted",
    ],
    ["kubun rotate --name dev --grace-period 0", "Do not wait for pods to read their new tokens"],
  ],
  flags: {
    ...clusterFlags,
    "grace-period": duration(
      60_000,
      "how long the old keys stay valid after running pods have received new tokens",
    ),
    "keep-external": bool(
      false,
      "go on although the cluster has credentials that kubun cannot replace, such as those of an external etcd",
    ),
  },
  async run(values) {
    if (values["grace-period"] < 0) throw new UsageError("--grace-period must not be negative");
    const { dir, cluster: stored } = await findCluster(values, { writes: true });
    checkMayChange(stored);
    await settle(dir, { kind: "rotate" });
    const timeout = stored.pid === undefined || stored.worker ? 0 : START_TIMEOUT;
    const { cluster, status } = await retry(() => runningControlPlane(values), {
      interval: 500,
      timeout,
    });
    const noQuorum = status.problems?.find(({ code }) => code === "QuorumLost");
    if (noQuorum) throw new UsageError(`${noQuorum.message}: ${noQuorum.remedy}`);
    const members = status.members?.map(({ name }) => name) ?? [];
    const options = {
      members,
      gracePeriod: values["grace-period"],
      keepsExternal: values["keep-external"],
      print,
    };
    print(`rotating the keys of the cluster ${cluster.name ?? `in ${dir.path}`}`);
    const external = await new Rotation(dir, cluster, options).run();
    print(`
The keys are replaced. Earlier client certificates, service account tokens and join tokens are refused.
- Replace your copies of the kubeconfig: ${remedy("kubeconfig")} prints the new one.
- Restart the pods that use the API: they trust the old CA until they read ca.crt again.
- Take a new backup: an earlier one restores the old keys.
- After a leak, also change the values of your Secrets.`);
    if (existsSync(wayBackFile(dir))) print(`- ${oldSecretsNote(wayBackFile(dir))}.`);
    for (const credential of external) print(`- Replace ${credential} yourself.`);
  },
});

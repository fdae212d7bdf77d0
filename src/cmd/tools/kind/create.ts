// `kind create cluster`

import { checkKubeconfig } from "../../../cluster/credentials/kubeconfig/kubeconfig.ts";
import { warningsIn } from "../../../cluster/doctor/rules.ts";
import { parseClusterName } from "../../../cluster/model/cluster-name.ts";
import { checkLinux } from "../../../cluster/model/needs-linux.ts";
import { specSettings } from "../../../cluster/model/spec.ts";
import { flagOf } from "../../../cluster/spec/changes.ts";
import { findKindCluster } from "../../../kind/clusters/clusters.ts";
import { planCreation, reserveName, startCluster } from "../../../kind/clusters/lifecycle.ts";
import { withFieldPath } from "../../../kind/config/field-error.ts";
import type { Translation } from "../../../kind/config/translate.ts";
import type { KindConfig } from "../../../kind/config/types.ts";
import { standardInput } from "../../../platform/runtime/stdin.ts";
import { shellQuote } from "../../../platform/shell-word.ts";
import { decodeText } from "../../../platform/text.ts";
import { readTextFile } from "../../../platform/text-file.ts";
import { CommandLock } from "../../model/cluster-lock.ts";
import { bool, duration, type FlagValues, optionalText } from "../../model/flags.ts";
import { deleteIfExists } from "./delete.ts";
import {
  clusterName,
  existingCluster,
  type globalFlags,
  kubeconfigFile,
  kubeconfigFlag,
  nameFlag,
  subcommand,
} from "./flags.ts";
import { exportKubeconfig } from "./kubeconfig.ts";
import { log } from "./log.ts";

const MAX_VERBOSITY = 10;
/** Milliseconds. The cluster works by then, and only some pods' statuses lag behind. */
const DEFAULT_WAIT = 15_000;

const flags = {
  name: nameFlag,
  config: optionalText("FILE", "kind's configuration file; - is standard input"),
  image: optionalText("IMAGE", "node image, whose tag selects the Kubernetes version"),
  kubeconfig: kubeconfigFlag,
  retain: bool(false, "keep the cluster's logs and data if it fails to start"),
  wait: duration(
    0,
    "how long to wait for every system pod; nodes, DNS and Services are always waited for",
  ),
};

async function readConfig(file: string): Promise<KindConfig> {
  const text =
    file === "-"
      ? decodeText(Buffer.concat(await Array.fromAsync(standardInput())))
      : readTextFile(file);
  return (await import("../../../kind/config/parse.ts")).parseKindConfig(text);
}

/**
 * Rewrites a message from `up` to use kind's field names, such as networking.podSubnet instead of
 * --pod-cidr.
 */
export function withKindFieldNames(message: string, places: Translation["fieldPaths"]): string {
  const byName = new Map(
    places
      .entries()
      .flatMap(([key, kindField]) =>
        [`--${flagOf(key)}`, specSettings[key].field].map((name) => [name, kindField]),
      ),
  );
  return message.replace(/--[\w-]+|\b[a-z]\w+\.\w+/g, (name) => byName.get(name) ?? name);
}

async function waitForDeletion(name: string): Promise<void> {
  const found = findKindCluster(name);
  if (found?.cluster.operation?.kind !== "delete") return;
  using lock = new CommandLock({ name: "kind create cluster", lock: "shared" });
  await lock.take(found.dir);
}

async function create(values: FlagValues<typeof flags & typeof globalFlags>): Promise<void> {
  checkLinux("a node");
  const config = values.config
    ? await withFieldPath(`--config ${values.config}`, () => readConfig(values.config!))
    : {};
  const name = withFieldPath("name", () => parseClusterName(clusterName(values.name, config.name)));
  const kubeconfig = kubeconfigFile(values.kubeconfig);
  if (kubeconfig) await checkKubeconfig(kubeconfig);
  await waitForDeletion(name);
  using _ = await reserveName(name);
  const plan = await planCreation(config, name, values.image);

  log(`Creating cluster "${name}" ...`);
  for (const warning of plan.warnings) log(`WARNING: ${warning}`);
  if (plan.usesSudo) log(" • Using sudo, because this cluster cannot run rootless here");
  try {
    const { stdout, stderr } = await startCluster(plan, {
      kubeconfig,
      verbosity: Math.min(values.verbosity, MAX_VERBOSITY),
    });
    log(
      (values.verbosity > 0 ? stdout : warningsIn(stdout)) +
        withKindFieldNames(stderr, plan.fieldPaths),
    );
  } catch (cause) {
    if (!values.retain)
      await deleteIfExists(name, kubeconfig).catch((error: Error) => log(error.message));
    const { message } = cause as Error;
    const hint =
      !values.retain && message.includes(plan.dataDir) ? "\n--retain keeps the log." : "";
    throw new Error(withKindFieldNames(message, plan.fieldPaths) + hint, { cause });
  }
  log(` ✓ Started Kubernetes ${plan.values.kubernetesVersion} with kubun`);
  const created = existingCluster(name);
  await exportKubeconfig(created, kubeconfig);
  await (await import("./wait.ts")).waitForSystemPods(created, values.wait || DEFAULT_WAIT);
  const file = values.kubeconfig ? ` --kubeconfig ${shellQuote(values.kubeconfig)}` : "";
  log(`You can now use your cluster with:\n\nkubectl cluster-info --context kind-${name}${file}`);
}

export const cluster = subcommand({
  description:
    "KUBUN_KUBERNETES_VERSION chooses the version where no image does, and in place of one that kubun lacks.",
  flags,
  run: (values) =>
    create(values).catch((cause: Error) =>
      Promise.reject(new Error(`failed to create cluster: ${cause.message}`, { cause })),
    ),
});

// Reads a manifest's arguments as the component's command would, with the paths and the values that
// its node and its cluster decide.

import { existsSync, mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { UsageError } from "../../api/options/usage-error.ts";
import { storageOptions } from "../../cluster/model/spec.ts";
import { apiServerDefinition } from "../../components/apiserver/definition.ts";
import { apiServerFlags } from "../../components/apiserver/flags.ts";
import { unusedInCluster } from "../../components/apiserver/upstream.ts";
import { controllerManagerDefinition } from "../../components/controller-manager/command-line.ts";
import { controllerManagerFlags } from "../../components/controller-manager/flags.ts";
import { type ComponentFlags, splitArgument } from "../../components/model/arguments.ts";
import {
  type ComponentDefinition,
  featuresIn,
  type ResolvedFlags,
  resolveFlags,
  syntaxOf,
} from "../../components/model/definition.ts";
import { versionOf } from "../../components/model/features.ts";
import { parseAllFlags } from "../../components/model/parse-flags.ts";
import {
  isRejected,
  locatePath,
  mapPaths,
  type PathUse,
  type SpecDir,
} from "../../components/model/paths.ts";
import { ignoredProcessFlags } from "../../components/model/process-flags.ts";
import { schedulerDefinition } from "../../components/scheduler/command-line.ts";
import { schedulerFlags } from "../../components/scheduler/flags.ts";
import { logger, setLoggerVerbosity } from "../../platform/log.ts";
import { flagOf } from "../kubeadm/command-line.ts";
import { fixedFlags, isFileOnlyFlag } from "../kubeadm/file-only-flags.ts";
import { kubeadmArguments } from "../kubeadm/flags.ts";
import { specArgumentsOf } from "../kubeadm/manifests.ts";
import type { ControlPlaneHost } from "../kubeadm/node.ts";
import type { ManifestArguments } from "./manifest-arguments.ts";

const components = {
  "kube-apiserver": {
    definition: {
      ...apiServerDefinition,
      unused: { ...apiServerDefinition.unused, ...unusedInCluster },
    },
    inSpec: apiServerFlags,
  },
  "kube-controller-manager": {
    definition: controllerManagerDefinition,
    inSpec: controllerManagerFlags,
  },
  "kube-scheduler": { definition: schedulerDefinition, inSpec: schedulerFlags },
} as const;

export type OpenedName = keyof typeof components;

export interface ManifestSource<N extends OpenedName = OpenedName> {
  name: N;
  args: ManifestArguments;
  host: ControlPlaneHost;
  dir: SpecDir;
}

const tableOf = (name: OpenedName): ComponentFlags => ({
  ...components[name].definition,
  managed: {},
});

/** The arguments of the ClusterSpec whose paths are the machine's. */
const machineArgumentsOf = ({ name, host }: ManifestSource): string[] =>
  specArgumentsOf(name, host.cluster).filter(
    (argument) => !isFileOnlyFlag(components[name].inSpec, flagOf(argument)),
  );

/** The files of the node that the arguments name, other than those of kubeadm's own arguments. */
export function inputFilesOf(source: ManifestSource): string[] {
  const { name, args } = source;
  const ofMachine = machineArgumentsOf(source);
  const added = args.rest.filter((each) => !args.isUsual(each) && !ofMachine.includes(each));
  const files: string[] = [];
  mapPaths(tableOf(name), added, (path, use) => {
    if (use === "input") files.push(args.pathOf(path));
    return path;
  });
  return files;
}

/** Replaces the paths of an argument by those at which this process finds the files. */
function locate(argument: string, source: ManifestSource): string[] {
  const { name, args, host, dir } = source;
  const [flag, value = ""] = splitArgument(argument);
  if (flag === "service-account-signing-endpoint" && value.startsWith("/"))
    return [`${flag}=${args.pathOf(value)}`];
  const inSpec = machineArgumentsOf(source).filter((each) => flagOf(each) === flag);
  const onMachine = (path: string, use: PathUse): string => locatePath(path, use, dir);
  if (inSpec.includes(argument)) return mapPaths(tableOf(name), [argument], onMachine);
  let isMissing = false;
  const located = mapPaths(tableOf(name), [argument], (path, use) => {
    const found = args.pathOf(path);
    // The kubelet makes the directory of a volume, but may not have got to it yet.
    if (use === "output") mkdirSync(dirname(found), { recursive: true });
    else isMissing ||= !existsSync(found);
    return found;
  });
  // A clone lacks the mounts of its source, and has a copy of each file that the spec names.
  const isFromSpec = isMissing && host.cluster.restoredFrom && inSpec.length > 0;
  // A mount shows the user's file, also after the cluster has rejected an edit of it.
  const usesCopy = inSpec.some((each) => isRejected(splitArgument(each)[1] ?? "", dir));
  return isFromSpec || usesCopy ? mapPaths(tableOf(name), inSpec, onMachine) : located;
}

/**
 * Returns the cluster's arguments for the flags that a manifest cannot change.
 * @throws UsageError if the manifest has another value
 */
function fixedArgumentsOf({ name, args, host }: ManifestSource): string[] {
  const reasons = fixedFlags[components[name].definition.name]!;
  const { storePrefix = "/registry" } = storageOptions(host.cluster);
  const fixed = [...kubeadmArguments(name, host), `etcd-prefix=${storePrefix}`].filter(
    (argument) => flagOf(argument) in reasons,
  );
  // The API server listens on each of the node's addresses anyway.
  const accepted = [...fixed, "bind-address=0.0.0.0", "bind-address=::"];
  const changed = args.rest.find((each) => flagOf(each) in reasons && !accepted.includes(each));
  if (changed)
    throw new UsageError(
      `--${changed} is not supported in a kind cluster: ${reasons[flagOf(changed)]}`,
    );
  return fixed;
}

/**
 * @param defaults arguments that come before the manifest's
 * @throws UsageError for a flag that is unknown, invalid or fixed
 */
export async function readManifestFlags<N extends OpenedName>(
  source: ManifestSource<N>,
  defaults: readonly string[] = [],
): Promise<ResolvedFlags<(typeof components)[N]["definition"]["flags"]>> {
  const { name, args, host } = source;
  const standalone = components[name].definition as ComponentDefinition<
    (typeof components)[N]["definition"]["flags"]
  >;
  const definition = { ...standalone, unused: { ...ignoredProcessFlags, ...standalone.unused } };
  const syntax = syntaxOf(definition);
  const fixed = fixedArgumentsOf(source);
  // The user cannot act on a warning about kubeadm's own arguments.
  const isImplied = (argument: string): boolean =>
    flagOf(argument) in definition.unused && args.isUsual(argument);
  const own = args.rest
    .filter((argument) => !isImplied(argument))
    .flatMap((argument) => locate(argument, source));
  const words = [...fixed, ...defaults, ...own]
    // Upstream takes any level.
    .map((argument) => argument.replace(/^v=[1-9]\d+$/, "v=10"))
    .map((argument) => `--${argument}`);
  const { values, given } = await parseAllFlags(syntax, words);
  const version = versionOf(host.cluster);
  if (!given.has("kubernetes-version")) values["kubernetes-version"] = version;
  const { kubernetesVersion, featureGates } = featuresIn({ values, given });
  if (kubernetesVersion !== version)
    throw new UsageError(
      `version ${kubernetesVersion} is not supported in a kind cluster of ${version}: use --kubernetes-version of 'kubun up'`,
    );
  values["feature-gates"] = { ...host.cluster.featureGates, ...featureGates };
  const log = logger(name);
  setLoggerVerbosity(name, given.has("v") ? (values.v as number) : undefined);
  for (const argument of args.rest) log.info(`FLAG: --${argument}`, undefined, 2);
  return resolveFlags(definition, { values, given });
}

/** Like `readManifestFlags`, outside the node, so without the added flags that name its files. */
export async function checkManifestFlags(source: ManifestSource): Promise<void> {
  const { name, args } = source;
  const namesPath = (argument: string): boolean => {
    let hasPath = false;
    mapPaths(tableOf(name), [argument], (path) => {
      hasPath = true;
      return path;
    });
    return hasPath;
  };
  args.drop((argument) => !args.isUsual(argument) && namesPath(argument));
  await readManifestFlags(source);
}

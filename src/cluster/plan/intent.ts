// What a request means for the cluster that it finds: the spec, and whether anything restarts.

import { UsageError } from "../../api/options/usage-error.ts";
import type { KubernetesVersion } from "../../api/version.ts";
import { versionOf } from "../../components/model/features.ts";
import { SpecError } from "../../components/model/spec-error.ts";
import { isWorker, type JoinNodeOptions, storedOptions, withSettings } from "../join/worker-dir.ts";
import { parseVersionVariable } from "../model/default-version.ts";
import { parseImageCacheVariable } from "../model/image-cache-settings.ts";
import { podCidrOf } from "../model/node-layout.ts";
import type { ResolvedSpec, SpecValues } from "../model/spec.ts";
import { checkUpgrade, versionToFollow } from "../model/upgrade.ts";
import { providerForStart } from "../providers/choose.ts";
import type { HostProvider } from "../providers/provider.ts";
import { changedKeys, nameOfSetting, RefusedChange } from "../spec/changes.ts";
import { type ResolveContext, resolveSpec } from "../spec/resolve.ts";
import type { Facts, Situation } from "./facts.ts";

export interface Intent {
  /** The requested settings, with what the environment and an upgrade add. */
  settings: SpecValues;
  /** With the CIDRs and the port that are wanted, which may not be free. */
  spec: ResolvedSpec;
  provider: HostProvider;
  upgrade: KubernetesVersion | undefined;
  /** Set if the cluster must first be stopped or deleted. */
  refusedChange: RefusedChange | undefined;
  /** The flags and files by which the request differs from what runs. */
  differences: string[];
  /** What becomes of the main process. */
  process: "keep" | "replace" | "start";
  entersNamespaces: boolean;
}

/** The facts, and what they mean. */
export type Start = Facts & Intent;

export const templateOf = (error: UsageError): string =>
  error instanceof SpecError ? error.template : error.message;

/** Returns a UsageError in place of throwing it. */
export function orRefusal<T>(decide: () => T): T | UsageError {
  try {
    return decide();
  } catch (error) {
    if (error instanceof UsageError) return error;
    throw error;
  }
}

const serves = ({ state }: ResolveContext): boolean => state === "running" || state === "detached";

/** A variable is no reason to restart a cluster that runs, or to upgrade one that exists. */
function fromEnvironment({ environment, request, stored, context }: Situation): SpecValues {
  const cacheSize = parseImageCacheVariable(environment.imageCacheSize);
  if (serves(context)) return {};
  const choosesVersion =
    !stored && request.role === "cluster" && !request.settings.kubernetesVersion;
  const kubernetesVersion = choosesVersion ? parseVersionVariable(environment.version) : undefined;
  return {
    ...cacheSize,
    ...(kubernetesVersion && { kubernetesVersion }),
    ...(environment.allowUnenforcedLimits === "1" && { allowUnenforcedLimits: true }),
  };
}

/** The version that was asked for, or else that of the other control plane machines. */
function upgradeOf({ request, stored, context, peers }: Situation): KubernetesVersion | undefined {
  const requested = request.settings.kubernetesVersion;
  if (!stored || requested === versionOf(stored)) return undefined;
  if (requested === undefined || requested === "latest")
    return serves(context) ? undefined : versionToFollow(versionOf(stored), peers.versions);
  checkUpgrade(versionOf(stored), requested, peers.versions);
  if (context.state === "running")
    throw new SpecError(
      `{kubernetesVersion} ${requested}: the cluster runs in the foreground or as a service: for a service, pass the flag to 'kubun install'; otherwise run 'kill ${stored.pid}' first, which leaves pods running`,
    );
  return requested;
}

/** @throws UsageError for invalid settings, and RefusedChange for those that `context` forbids */
function specOf(situation: Situation, settings: SpecValues, context: ResolveContext): ResolvedSpec {
  const { request, stored } = situation;
  // Only each of the separate components knows its other flags.
  if (request.role === "components") {
    const runtime = settings.controlPlaneOnly ? "none" : "embedded";
    const { allowUnenforcedLimits } = settings;
    return { nodes: 1, ...stored, runtime, allowUnenforcedLimits } as ResolvedSpec;
  }
  if (request.joins && !stored) {
    const own = storedOptions(settings as JoinNodeOptions);
    return { ...resolveSpec(undefined, {}, context), ...request.joins.settings, ...own };
  }
  if (request.joins && isWorker(stored)) {
    const saved = withSettings(stored, request.joins.settings);
    // A --node-ip that equals the node's address is no change.
    const { nodeIp } = settings;
    return resolveSpec(
      nodeIp === stored.worker.address ? { ...saved, nodeIp } : saved,
      settings,
      context,
    );
  }
  const spec = resolveSpec(stored, settings, context);
  // Throws if the pod CIDR has no room for the last node.
  podCidrOf(spec.podCidr, spec.nodes - 1);
  return spec;
}

/** Throws for a change that a restart of the components would not make. */
function checkTakesEffect(situation: Situation, spec: ResolvedSpec): void {
  const { request, stored, title, sudo, context } = situation;
  const stopFirst = (problem: string): RefusedChange =>
    new RefusedChange(`${problem}: run ${context.remedies?.stop} first`, "stop");
  if (request.owner && request.owner.uid !== (stored?.owner?.uid ?? 0))
    throw stopFirst(`--owner: ${title} runs for another user`);
  // The whole cluster would move into namespaces, from which a failed start cannot go back.
  if (sudo && stored?.runtime === "none" && spec.runtime !== "none")
    throw stopFirst(`{nodes.count}: ${title} runs without a node`);
}

/** A refused change gets the spec that the cluster would have once it is stopped. */
function resolve(
  situation: Situation,
  settings: SpecValues,
  context: ResolveContext,
): Pick<Intent, "spec" | "refusedChange"> {
  try {
    const spec = specOf(situation, settings, context);
    if (serves(context)) checkTakesEffect(situation, spec);
    return { spec, refusedChange: undefined };
  } catch (error) {
    const { role, handOver } = situation.request;
    if (!(error instanceof RefusedChange) || role !== "cluster" || handOver) throw error;
    const possible = error.prerequisite === "delete" ? {} : settings;
    const spec = specOf(situation, possible, { ...context, state: "stopped" });
    return { spec, refusedChange: error };
  }
}

function differencesOf(situation: Situation, spec: ResolvedSpec): string[] {
  const { request, stored, edits, runningVerbosity = 0 } = situation;
  const { verbosity = runningVerbosity } = request;
  return [
    // Resolving also fills in the node's name, if the record lacks it.
    ...changedKeys({ nodeName: spec.nodeName, ...stored! }, spec).map(nameOfSetting),
    ...edits.toReread,
    ...(verbosity === runningVerbosity ? [] : ["-v"]),
  ];
}

function processOf(
  situation: Situation,
  hasChanges: boolean,
  isUpgrade: boolean,
): Intent["process"] {
  const { request, stored, context, hasProcess } = situation;
  if (request.role === "cluster" && hasProcess && (isUpgrade || request.handOver === "now"))
    return "replace";
  if (!serves(context)) return "start";
  if (!request.joins) return hasChanges ? "replace" : "keep";
  if (!request.joins.isNewServer) return "keep";
  if (context.state === "detached") return "start";
  throw new UsageError(
    `the node runs in the foreground or as a service, with the server ${stored!.server}: for a service, pass the URL to 'kubun install join'; otherwise run 'kill ${stored!.pid}' first, which leaves pods running`,
  );
}

/** @throws UsageError for a request that no machine could carry out */
export function intentOf(situation: Situation): Intent {
  const { request, stored, context, namespaces, sudo, title } = situation;
  const upgrade = upgradeOf(situation);
  const settings = {
    ...fromEnvironment(situation),
    ...request.settings,
    ...(upgrade && { kubernetesVersion: upgrade }),
  };
  const isUp = serves(context) && !upgrade;
  // An upgrade leaves only the containers. A worker takes no change while it runs.
  const whileUp = request.joins ? "running" : context.state;
  const state = serves(context) ? (isUp ? whileUp : "containers") : context.state;
  const { spec, refusedChange } = resolve(situation, settings, { ...context, state });
  const differences =
    isUp && !request.joins && !refusedChange ? differencesOf(situation, spec) : [];
  if (differences.length > 0 && state === "running")
    throw new UsageError(
      `cannot apply ${differences.join(", ")}: ${title} runs in the foreground or as a service; restart it there`,
    );
  const provider = providerForStart(stored, spec, !sudo || request.role !== "cluster");
  return {
    settings,
    spec,
    provider,
    upgrade,
    refusedChange,
    differences,
    process: processOf(situation, differences.length > 0, upgrade !== undefined),
    entersNamespaces: namespaces !== "entered" && provider.access.needsNamespaces(stored, spec),
  };
}

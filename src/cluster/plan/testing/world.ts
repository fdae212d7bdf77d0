// A machine, a cluster and a request as plain data, from which the facts of a start follow.

import { FORMAT } from "../../../migrations/format.ts";
import type { ClusterFile } from "../../model/cluster-file.ts";
import type { ClusterSettings } from "../../model/cluster-settings.ts";
import type { SpecValues } from "../../model/spec.ts";
import { resolveSpec } from "../../spec/resolve.ts";
import type { Answers, Facts, Observations, ProbeName, Situation, StartRequest } from "../facts.ts";
import type { Start } from "../intent.ts";
import { type Plan, planStart, startOf } from "../plan.ts";
import { neededProbes } from "../probes.ts";

export interface World {
  request?: Partial<StartRequest>;
  flags?: SpecValues;
  environment?: Situation["environment"];
  /** The flags that have created the cluster. Without them, it is new. */
  saved?: SpecValues;
  record?: Partial<ClusterFile>;
  state?: Situation["context"]["state"];
  isUser?: boolean;
  situation?: Partial<Situation>;
  node?: Partial<Observations["node"]>;
  rootless?: Partial<Observations["rootless"]>;
  isolation?: Partial<Observations["isolation"]>;
  answers?: Partial<Answers>;
  refusals?: Facts["refusals"];
}

const PATH = "/data";
const SERVER = "https://192.0.2.1:6443";
const newCluster = { path: PATH, state: "stopped", nodeName: "one" } as const;

const { podCidr, serviceCidr, clusterDomain, kubernetesVersion } = resolveSpec(
  undefined,
  {},
  newCluster,
);

export const joinedSettings: ClusterSettings = {
  podCidr,
  serviceCidr,
  clusterDomain,
  kubernetesVersion,
  clusterId: "0123abcd",
  firstNode: "first",
};

export const joins = { server: SERVER, settings: joinedSettings };

/** Later worlds add to earlier ones. */
export function merge(...worlds: readonly World[]): World {
  const merged: Record<string, unknown> = {};
  for (const [key, value] of worlds.flatMap((world) => Object.entries(world)))
    merged[key] = typeof value === "object" ? { ...(merged[key] as object), ...value } : value;
  return merged;
}

function situationOf(world: World): Situation {
  const { saved, state = "stopped" } = world;
  const stored = saved && {
    ...resolveSpec(undefined, saved, newCluster),
    format: FORMAT,
    id: "0123abcd",
    createdAt: "",
    runDir: "/run/kubun/0123abcd",
    server: SERVER,
    ...(state !== "stopped" && { pid: 77 }),
    ...world.record,
  };
  const request = { role: "cluster" as const, settings: world.flags ?? {}, ...world.request };
  const isUp = stored !== undefined && (state === "detached" || state === "running");
  return {
    request,
    environment: world.environment ?? {},
    isLinux: true,
    sudo: world.isUser ? { advice: "Run:\n  SUDO", command: "SUDO" } : undefined,
    simulatedCommand: "SIMULATE",
    title: "the cluster dev",
    // As in a file, nothing is undefined.
    stored: stored && JSON.parse(JSON.stringify(stored)),
    context: {
      ...newCluster,
      state: !stored ? "stopped" : isUp && request.handOver ? "containers" : state,
      remedies: { stop: "STOP", recreate: "delete the cluster first" },
    },
    hasProcess: isUp,
    peers: { versions: {}, unresponsive: [] },
    edits: { ignored: undefined, requested: [], others: [], toReread: [] },
    hasOtherEtcd: false,
    hasWayBack: false,
    ...world.situation,
  };
}

const noPackages = { missingPackages: [], programProblems: [] };

/** What a sound machine answers, with the world's faults. */
function observationsOf(world: World, { spec, sudo }: Start): Partial<Answers> {
  return {
    rootless: {
      ...noPackages,
      user: "jo",
      kernel: "6.12.0",
      sysctls: [],
      subordinateIdCount: 65_536,
      cgroup: { version: 2, hasUserManager: true, controllers: ["cpu", "memory", "pids"] },
      hasBridgeNetfilter: true,
      hasTun: true,
      ...world.rootless,
    },
    isolation: { ...noPackages, ...world.isolation },
    ports: { listeners: [], savedRegistryPort: 0 },
    node: {
      ...noPackages,
      root: !sudo,
      clusterExists: world.saved !== undefined,
      supportsDiskImage: true,
      cgroups: { version: 2, controllers: ["cpu", "memory", "pids"] },
      bridgeNetfilter: "loaded",
      selinuxEnforcing: false,
      disk: { free: 2 ** 40 },
      hasEnforcedPolicies: false,
      ...world.node,
    },
    networks: { ...spec, networkNotes: [], portNotes: [] },
    ...world.answers,
  };
}

/** Answers the probes that the plan asks for. */
export function factsOf(world: World, looksAhead: boolean): Facts {
  const facts: Facts = { ...situationOf(world), answers: {}, refusals: {} };
  const start = startOf(facts);
  if ("code" in start) return facts;
  const observed = observationsOf(world, start);
  for (const name of neededProbes(start, looksAhead)) {
    const refusal =
      world.refusals?.[name] ?? (name === "change" ? start.refusedChange?.template : undefined);
    if (refusal) facts.refusals[name] = refusal;
    else Object.assign(facts.answers, { [name]: observed[name] ?? {} });
  }
  return facts;
}

/** The plan of a start. */
export const planIn = (...worlds: World[]): Plan => planStart(factsOf(merge(...worlds), false));

/** The plan of a dry run. */
export const previewIn = (...worlds: World[]): Plan => planStart(factsOf(merge(...worlds), true));

export function probesIn(world: World, looksAhead: boolean): ProbeName[] {
  const { answers, refusals } = factsOf(world, looksAhead);
  return [...Object.keys(answers), ...Object.keys(refusals)] as ProbeName[];
}

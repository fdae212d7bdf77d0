// In any world, a start does what its dry run has printed. test/e2e/lifecycle/plans.test.ts shows the
// same with the program.
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { versionOf } from "../../components/model/features.ts";
import { FORMAT } from "../../migrations/format.ts";
import { rounds } from "../../testing/seed.ts";
import { type Finding, isError } from "../model/finding.ts";
import { problem } from "../model/problems.ts";
import type { SpecValues } from "../model/spec.ts";
import type { Facts } from "./facts.ts";
import { type Action, planStart } from "./plan.ts";
import { probeNames } from "./probes.ts";
import { factsOf, merge, planIn, previewIn, type World } from "./testing/world.ts";

const some = <T>(max: number, ...items: T[]): fc.Arbitrary<T[]> =>
  fc.subarray(items, { maxLength: max });

const saved = some<SpecValues>(
  2,
  { kubernetesVersion: "1.36" },
  { nodes: 2 },
  { network: "calico" },
  { backupKeep: 3 },
  { registry: true, registryPort: 5000 },
  { allowUnenforcedLimits: true },
);

const flags = some<SpecValues>(
  2,
  { kubernetesVersion: "1.37" },
  { kubernetesVersion: "latest" },
  { nodes: 3 },
  { mtu: 1400 },
  { port: 7443 },
  { backupKeep: 5 },
  { backupKeep: undefined },
  { clusterDomain: "a.test" },
  { manifests: "manifests" },
  { allowUnenforcedPolicies: true },
);

const packages = {
  missingPackages: [{ name: "runc", why: "starts containers" }],
  installCommand: "apk add runc",
};

const circumstances = some<World>(
  3,
  { environment: { version: "1.35" } },
  { environment: { version: "1.32" } },
  { environment: { imageCacheSize: "10GB" } },
  { environment: { imageCacheSize: "1Gi", allowUnenforcedLimits: "1" } },
  { request: { verbosity: 2 } },
  { record: { format: FORMAT - 1 } },
  { situation: { peers: { versions: { a: "v1.37.0" }, unresponsive: [] } } },
  { node: { nftablesError: "no numgen" } },
  { node: { nftablesError: "no numgen" }, answers: { policies: { first: "a/b" } } },
  { node: { cgroups: { version: 2, controllers: ["cpu", "pids"] } } },
  { node: packages, isolation: packages, rootless: packages },
  { rootless: { hasTun: false }, isolation: { tunError: "EPERM" } },
  { answers: { restart: { problems: [problem("DiskFull", "/")] } } },
  {
    answers: {
      ports: { listeners: [{ port: 5000, scope: "all", inode: "1" }], savedRegistryPort: 0 },
    },
  },
  { answers: { "other machines": { exist: true } } },
);

const worlds = fc
  .record({
    saved: fc.option(saved, { freq: 4 }),
    shape: fc.constantFrom<SpecValues>({}, { controlPlaneOnly: true }, { isolateNodes: true }),
    state: fc.constantFrom("stopped", "containers", "detached", "running"),
    isUser: fc.boolean(),
    flags,
    circumstances,
    // Only the command in the namespaces can compare a change with the files of the nodes.
    refused: fc.option(fc.constantFrom(...probeNames.filter((name) => name !== "change")), {
      freq: 2,
    }),
  })
  .map(({ saved, shape, state, isUser, flags, circumstances, refused }): World => {
    const hasNamespaces =
      saved && state !== "stopped" && (shape.isolateNodes || (isUser && !shape.controlPlaneOnly));
    return merge(
      { state, isUser, flags: Object.assign({}, saved ? {} : shape, ...flags) },
      saved
        ? { saved: Object.assign({}, ...saved, shape, shape.controlPlaneOnly && { nodes: 1 }) }
        : {},
      hasNamespaces
        ? { situation: { namespaces: "usable" }, record: isUser ? { rootless: {} } : {} }
        : {},
      refused ? { refusals: { [refused]: `${refused} has refused` } } : {},
      ...circumstances,
    );
  })
  // A user's probes cannot see what only root of the namespaces can.
  .filter(
    ({ isUser, node, refusals }) =>
      !isUser || !(node?.nftablesError ?? node?.cgroups ?? refusals?.["pod network"]),
  );

const installed: World = {
  node: { missingPackages: [] },
  isolation: { missingPackages: [] },
  request: { hasInstalled: true },
};

/** As `up` does it: the plan is made again after an installation, and in the namespaces. */
function start(world: World): { done: Action[]; error?: Finding | undefined } {
  const { actions, findings } = planIn(world);
  const [first] = actions;
  if (first?.kind !== "install-packages" && first?.kind !== "enter-namespaces")
    return { done: actions, error: findings.find(isError) };
  const record = world.isUser ? { rootless: {} } : {};
  const inside: World = { isUser: false, record, situation: { namespaces: "entered" } };
  const rest = start(merge(world, first.kind === "install-packages" ? installed : inside));
  return { ...rest, done: [first, ...rest.done] };
}

test("a start does the actions of its dry run, and fails only with one of its findings", () => {
  const seen = new Set<string>();
  const property = fc.property(worlds, (world) => {
    const printed = previewIn(world);
    const { done, error } = start(world);
    if (error)
      expect(printed.findings.filter(isError).map(({ code }) => code)).toContain(error.code);
    if (!printed.findings.some(isError)) expect(done).toEqual(printed.actions);
    for (const { kind } of done) seen.add(kind);
  });
  fc.assert(property, { numRuns: rounds(400) });
  expect(seen.size).toBe(8);
});

test("no start converts or upgrades a cluster without saving it first, or upgrades it unasked", () => {
  const property = fc.property(worlds, (world) => {
    const facts = factsOf(world, false);
    const { stored, request, peers } = facts;
    const { spec, actions } = planStart(facts);
    const kinds = actions.map(({ kind }) => kind);
    if (!stored || !(kinds.includes("start") || kinds.includes("replace"))) return;
    const isUpgrade = versionOf(spec) !== versionOf(stored);
    expect(kinds.at(-2) === "save-way-back").toBe(isUpgrade || stored.format < FORMAT);
    if (isUpgrade && !peers.versions.a)
      expect(request.settings.kubernetesVersion).toBe(versionOf(spec));
  });
  fc.assert(property, { numRuns: rounds(200) });
});

test("the facts are plain data, which the plan does not change", () => {
  const property = fc.property(worlds, (world) => {
    const facts = factsOf(world, true);
    const copy: Facts = structuredClone(facts);
    expect(planStart(copy)).toEqual(planStart(facts));
    expect(facts).toEqual(factsOf(world, true));
  });
  fc.assert(property, { numRuns: rounds(50) });
});

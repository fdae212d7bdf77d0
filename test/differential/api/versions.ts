// Writes each kind through each of its served versions, and reads it through all of them.

import { kindRowKey } from "../../../src/api/kind-rows.ts";
import { resourceKinds } from "../../../src/api/kinds/mod.ts";
import { schemaForVersion } from "../../../src/api/schema.ts";
import { parseKubernetesVersion } from "../../../src/api/version.ts";
import { type RawResponse, types } from "../../../src/apiserver/testing/raw-requests.ts";
import { differencesOf } from "./compare.ts";
import { edited, type Json, type JsonObject, type Random, randomEdit } from "./edits.ts";
import { stringifyExact } from "./exact-json.ts";
import { samples } from "./samples.ts";
import type { Session } from "./session.ts";
import { type Target, targetOf } from "./targets.ts";

const target = { kind: "Service", name: "s" };
const scalingRules = {
  StabilizationWindowSeconds: 30,
  SelectPolicy: "Min",
  Policies: [{ Type: "Pods", Value: 1, PeriodSeconds: 15 }],
};

/** The JSON in which autoscaling/v1 carries the fields of v2. */
const autoscalerAnnotations: Readonly<Record<string, Json>> = {
  behavior: { ScaleUp: scalingRules, ScaleDown: scalingRules },
  metrics: [
    { type: "Resource", resource: { name: "memory", targetAverageValue: "1Gi" } },
    { type: "Pods", pods: { metricName: "m", targetAverageValue: "1" } },
    { type: "Object", object: { target, metricName: "m", targetValue: "2" } },
    { type: "External", external: { metricName: "m", targetValue: "3" } },
  ],
};

/** Drops some members, and rarely gives one the wrong type or another letter case. */
function damaged(value: Json, random: Random): Json {
  if (random.chance(0.015)) return random.pick(["x", 1, {}, [], null]);
  if (Array.isArray(value))
    return value.filter(() => random.chance(0.7)).map((item) => damaged(item, random));
  if (typeof value !== "object" || value === null) return value;
  const isKept = (key: string): boolean => random.chance(/^Sca|^S[te]/.test(key) ? 0.6 : 0.98);
  return Object.fromEntries(
    Object.entries(value)
      .filter(([key]) => isKept(key))
      .map(([key, member]) => [
        random.chance(0.05) ? key.toUpperCase() : key,
        damaged(member as Json, random),
      ]),
  );
}

export const nameOf = ({ apiVersion, kind }: Pick<Target, "apiVersion" | "kind">): string =>
  `${apiVersion}/${kind}`;

const contentOf = ({ text }: RawResponse): object => ({ ...JSON.parse(text), metadata: undefined });

function randomObject(session: Session, target: Target, name: string, random: Random): JsonObject {
  const { apiVersion, kind } = target;
  const annotations = Object.entries(apiVersion === "autoscaling/v1" ? autoscalerAnnotations : {})
    .filter(() => random.chance(0.7))
    .map(([key, value]) => [
      `autoscaling.alpha.kubernetes.io/${key}`,
      JSON.stringify(damaged(value, random)),
    ]);
  const sample = random.pick(target.samples);
  const metadata = {
    name,
    ...(sample.metadata as JsonObject),
    annotations: Object.fromEntries(annotations),
  };
  const base = { apiVersion, kind, ...sample, metadata };
  const version = parseKubernetesVersion(session.servers.versions.kubun);
  const schema = schemaForVersion(version, target.schema);
  const edits = Array.from({ length: random.below(3) }, () =>
    randomEdit(schema, base, random, (field) => field !== "status"),
  );
  return edited(base, edits);
}

/**
 * The versions in which the servers have each kind that can be stored. The two groups of Events
 * share their objects.
 * @throws if only one of the servers has a version
 */
export async function servedVersions(session: Session): Promise<Target[][]> {
  const names = new Set([...Object.keys(samples), ...resourceKinds.map(kindRowKey)]);
  const served: Target[] = [];
  for (const target of [...names].map(targetOf)) {
    // Upstream leaves these to the metrics server.
    if (target.apiVersion.startsWith("metrics.k8s.io/")) continue;
    const [ours, upstream] = await session.send({ method: "GET", path: `${target.path}?limit=1` });
    if ((ours!.code === 404) !== (upstream!.code === 404))
      throw new Error(
        `${nameOf(target)}: ${ours!.code} from kubun, ${upstream!.code} from upstream`,
      );
    if (upstream!.code === 200 && target.samples[0]) served.push(target);
  }
  return Object.values(Object.groupBy(served, ({ kind }) => kind)) as Target[][];
}

/**
 * Creates an object through each version, and patches it through any.
 * @returns the versions through which both servers accepted one
 */
export async function writeThroughEach(
  session: Session,
  versions: readonly Target[],
  random: Random,
): Promise<string[]> {
  const accepted: string[] = [];
  for (const [i, written] of versions.entries()) {
    const name = `${session.name}-${i}`;
    const readAll = async (): Promise<void> => {
      for (const read of versions)
        await session.compare(read.kind, { method: "GET", path: `${read.path}/${name}` });
    };
    // Only kubun's API server writes the status of some kinds, so their stored objects differ.
    const isDryRun = written.isCreateOnly || written.hasStatusController;
    session.hasDiverged = false;
    const responses = await session.compare(written.kind, {
      method: "POST",
      path: `${written.path}?fieldManager=test${isDryRun ? "&dryRun=All" : ""}`,
      body: randomObject(session, written, name, random),
    });
    if (responses.some(({ code }) => code !== 201)) continue;
    accepted.push(nameOf(written));
    if (isDryRun || session.hasDiverged) continue;
    await readAll();
    const patched = random.pick(versions);
    const type = random.pick([types.merge, types.apply]);
    const path = `${patched.path}/${name}`;
    const patch = {
      method: "PATCH",
      path: `${path}?fieldManager=other${type === types.apply ? "&force=true" : ""}`,
      type,
      body: randomObject(session, patched, name, random),
    };
    const [ours] = session.servers.both;
    const before = await ours.send({ method: "GET", path });
    const after = await ours.send({ ...patch, path: `${patch.path}&dryRun=All` });
    await session.compare(patched.kind, patch, differencesOf, {
      isUnchanged: Bun.deepEquals(contentOf(before), contentOf(after)),
      hasEmpty: stringifyExact(patch.body).includes("[]"),
    });
    if (!session.hasDiverged) await readAll();
  }
  return accepted;
}

// The rules between objects that upstream's client enforces on etcd.
import { randomUUID } from "node:crypto";
import type { KubeObject } from "../../../api/object.ts";
import { overlaps, parseNetwork } from "../../../api/rules/ip.ts";
import { badRequest, invalid, isAlreadyExists, isNotFound } from "../../../api/status.ts";
import type { ApiTransport } from "../../../client/transport.ts";
import type { CalicoPolicy } from "../../felix/convert/calico.ts";
import { builtinTiers } from "../../felix/graph/graph.ts";
import { allocationsOf } from "../../ipam/block.ts";
import { Ipam } from "../../ipam/mod.ts";
import { type IpamBlock, type IpPool, ipamBlocks, ipPools } from "../../ipam/model/resources.ts";
import { datastoreKinds, isTieredPolicy } from "../model/kinds.ts";
import { fieldError } from "../model/validation.ts";

const tiers = datastoreKinds.get("tiers")!;

/** Creates an object of a cluster-scoped kind, unless it exists. */
export async function ensureExists(
  api: ApiTransport,
  plural: string,
  name: string,
  spec: object,
): Promise<void> {
  await api
    .create(datastoreKinds.get(plural)!, { metadata: { name }, spec })
    .catch((error: unknown) => {
      if (!isAlreadyExists(error)) throw error;
    });
}

/** Creates the objects that upstream's Felix, CNI plugin and calicoctl wait for. */
export async function initialize(api: ApiTransport): Promise<void> {
  const clusterGUID = randomUUID().replaceAll("-", "");
  await ensureExists(api, "clusterinformations", "default", { clusterGUID, datastoreReady: true });
  await ensureExists(api, "kubecontrollersconfigurations", "default", {
    controllers: { node: {} },
  });
  await ensureExists(api, "felixconfigurations", "default", {});
  for (const { name, order, defaultAction } of builtinTiers.values())
    await ensureExists(api, "tiers", name, {
      order,
      defaultAction: defaultAction === "pass" ? "Pass" : "Deny",
    });
}

/** Rejects a policy that Felix would ignore for lack of its tier, and a pool that overlaps another. */
export async function checkReferences(api: ApiTransport, object: KubeObject): Promise<void> {
  const { kind = "", metadata } = object;
  const rejection = (field: string, message: string): Error =>
    invalid({ group: tiers.group, kind }, metadata.name!, [fieldError(field, message)]);
  const tier = isTieredPolicy(kind) && (object as CalicoPolicy).spec.tier;
  if (tier && !builtinTiers.has(tier))
    await api.get({ ...tiers, name: tier }).catch((error: unknown) => {
      throw isNotFound(error) ? rejection("spec.tier", `tier ${tier} does not exist`) : error;
    });
  if (kind !== "IPPool") return;
  const network = parseNetwork((object as IpPool).spec.cidr);
  for (const other of (await api.list<IpPool>(ipPools)).items)
    if (other.metadata.name !== metadata.name && overlaps(network, parseNetwork(other.spec.cidr)))
      throw rejection(
        "spec.cidr",
        `overlaps with IPPool ${other.metadata.name} (${other.spec.cidr})`,
      );
}

async function checkTierIsUnused(api: ApiTransport, name: string): Promise<void> {
  if (builtinTiers.has(name)) throw badRequest(`cannot delete the built-in tier ${name}`);
  for (const kind of datastoreKinds.values().filter(({ kind }) => isTieredPolicy(kind))) {
    const policy = (await api.list<CalicoPolicy>(kind)).items.find(
      ({ spec }) => spec.tier === name,
    );
    if (policy)
      throw badRequest(
        `cannot delete a non-empty tier: ${name} has the ${kind.kind} ${policy.metadata.name}`,
      );
  }
}

async function deleteObjectsOfNode(api: ApiTransport, node: string): Promise<void> {
  for (const plural of [
    "workloadendpoints",
    "hostendpoints",
    "bgppeers",
    "felixconfigurations",
    "bgpconfigurations",
  ]) {
    const kind = datastoreKinds.get(plural)!;
    const { items } = await api.list<KubeObject & { spec?: { node?: string } }>(kind);
    for (const {
      metadata: { name = "", namespace },
      spec,
    } of items) {
      const isOwn = plural.endsWith("configurations")
        ? name === `node.${node}`
        : spec?.node === node;
      if (isOwn) await api.delete({ ...kind, name, namespace });
    }
  }
  const ipam = new Ipam(api);
  for (const { spec } of (await api.list<IpamBlock>(ipamBlocks)).items) {
    const own = allocationsOf(spec).filter(({ attribute }) => attribute.secondary?.node === node);
    if (own.length > 0) await ipam.releaseAllocations(parseNetwork(spec.cidr), own);
  }
  await ipam.releaseNode(node);
}

/** A Node goes last, so that an interrupted deletion can be repeated. */
export async function prepareDeletion(
  api: ApiTransport,
  { kind, metadata }: KubeObject,
): Promise<void> {
  if (kind === "Tier") await checkTierIsUnused(api, metadata.name!);
  if (kind === "Node") await deleteObjectsOfNode(api, metadata.name!);
}

// Rewrites a custom resource's objects in its storage version, and then removes the other versions
// from the CRD's `status.storedVersions`. Until then, the API server refuses to retire them.
import type { CustomResourceDefinition } from "../../api/gen/apiextensions/v1.ts";
import type { APIResourceList } from "../../api/gen/meta/v1.ts";
import { apiVersion } from "../../api/object.ts";
import { ignoreNotFound } from "../../api/status.ts";
import { createHash } from "../../platform/hash.ts";
import type { Logger } from "../../platform/log.ts";
import { wait } from "../../platform/time/clock.ts";
import type { Client } from "../client.ts";
import { qualifiedResource } from "../failed-requests.ts";
import { Informer } from "../informer.ts";
import { builtin, type Collection } from "../resources.ts";
import { type Outcome, WorkQueue } from "../workqueue.ts";
import { forgottenFieldsOf } from "./forgotten-fields.ts";

/**
 * Milliseconds in which every API server has seen a changed CRD. One that has not would write the
 * old version. Upstream allows the same time before it establishes a CRD.
 */
const CRD_PROPAGATION = 5000;
const RETRY_PERIOD = 30_000;
const PAGE_SIZE = 200;

/** Whether the API server has begun to store this version, as far as its discovery tells. */
async function isStoredAs(
  { transport }: Client,
  of: Collection,
  version: string,
): Promise<boolean> {
  const { resources } = (await transport.raw(`/apis/${apiVersion(of)}`)) as APIResourceList;
  const hash = createHash("sha256").update(`${of.group}/${version}/${of.kind}`).digest();
  const expected = hash.subarray(0, 8).toString("base64");
  const found = resources.find(({ name }) => name === of.resource);
  return found !== undefined && (found.storageVersionHash ?? expected) === expected;
}

async function rewriteAll(
  { transport }: Client,
  of: Collection,
  signal: AbortSignal,
): Promise<void> {
  const target = { group: of.group, version: of.version, resource: of.resource };
  // All names come first, because a continue token expires after a few minutes.
  const objects: { name: string; namespace: string | undefined }[] = [];
  const failures: unknown[] = [];
  let next: string | undefined;
  do {
    const { items, metadata } = await transport.list(target, { limit: PAGE_SIZE, continue: next });
    for (const item of items) {
      // While the old version stays in storedVersions, it cannot be retired.
      const forgotten = forgottenFieldsOf(of, item);
      if (forgotten) throw new Error(forgotten);
      objects.push({ name: item.metadata.name!, namespace: item.metadata.namespace });
    }
    next = metadata.continue;
  } while (next && !signal.aborted);
  for (const object of objects) {
    if (signal.aborted) return;
    // The API server writes an unchanged object if its stored form differs.
    await transport
      .patch({ ...target, ...object }, "merge", {})
      .catch(ignoreNotFound)
      .catch((error) => failures.push(error));
  }
  if (failures.length > 0) throw failures[0];
}

/** Runs until the signal aborts. */
export async function migrateStorage(
  client: Client,
  of: Collection,
  { log, signal, isInProcess }: { log: Logger; signal: AbortSignal; isInProcess: boolean },
): Promise<void> {
  const { clock } = client.environment;
  const definitions = builtin("apiextensions.k8s.io/v1/CustomResourceDefinition");
  const name = qualifiedResource(of);
  await using informer = new Informer<CustomResourceDefinition>(client.transport, definitions, {
    fieldSelector: `metadata.name=${name}`,
    clock,
    log,
  });

  async function migrate(): Promise<Outcome> {
    const crd = informer.lister.get(name);
    const storage = crd?.spec.versions.find((version) => version.storage)?.name;
    if (!crd?.status?.storedVersions?.some((version) => version !== storage)) return;
    if (!(await isStoredAs(client, of, storage!))) return { requeueAfter: 200 };
    if (!isInProcess) await wait(clock, CRD_PROPAGATION, signal);
    // The queue's own backoff grows to many minutes.
    queue.addAfter(name, RETRY_PERIOD);
    await rewriteAll(client, of, signal);
    if (signal.aborted) return;
    // The precondition fails if the storage version has changed meanwhile.
    await client.transport.patch({ ...definitions, name, subresource: "status" }, "merge", {
      metadata: { resourceVersion: crd.metadata.resourceVersion },
      status: { storedVersions: [storage] },
    });
    log.info("Migrated every object to the storage version", { resource: name, version: storage });
  }

  const queue = new WorkQueue("storage-migration", migrate, {
    clock,
    log,
    activity: "Storage migration",
  });
  informer.on({ add: () => queue.add(name), update: () => queue.add(name) });
  informer.start();
  queue.start();
  await new Promise((resolve) => {
    if (signal.aborted) resolve(undefined);
    signal.addEventListener("abort", resolve, { once: true });
  });
  // A request in flight must not delay the release of the Lease.
  void queue.stop();
}

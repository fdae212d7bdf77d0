// Rewrites a custom resource's objects in its storage version, and then removes the other versions
// from the CRD's `status.storedVersions`. Until then, the API server refuses to retire them.
import type { CustomResourceDefinition } from "../../api/gen/apiextensions/v1.ts";
import type { APIResourceList } from "../../api/gen/meta/v1.ts";
import { ignoreNotFound } from "../../api/status.ts";
import { createHash } from "../../platform/hash.ts";
import type { Logger } from "../../platform/log.ts";
import { Backoff } from "../../platform/time/backoff.ts";
import { wait } from "../../platform/time/clock.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import type { Client } from "../client.ts";
import { versionsOf } from "../custom-resource.ts";
import { qualifiedResource } from "../failed-requests.ts";
import { builtin, type Collection } from "../resources.ts";
import { kindOfHook } from "./callers.ts";
import { forgottenFieldsOf } from "./forgotten-fields.ts";

/**
 * Milliseconds in which every API server has seen a changed CRD. One that has not would write the
 * old version. Upstream allows the same time before it establishes a CRD.
 */
const CRD_PROPAGATION = 5000;

/** Retries until it has succeeded, or the signal aborts. */
export async function migrateStorage(
  { transport, environment: { clock } }: Client,
  of: Collection,
  { log, signal, isInProcess }: { log: Logger; signal: AbortSignal; isInProcess: boolean },
): Promise<void> {
  const definition = { ...builtin(kindOfHook.convert), name: qualifiedResource(of) };
  const version = versionsOf(of).find(({ storage }) => storage)!.name;
  const hash = createHash("sha256").update(`${of.group}/${version}/${of.kind}`).digest();

  async function migrate(): Promise<boolean> {
    const { metadata, spec, status } = await transport.get<CustomResourceDefinition>(definition);
    if (!spec.versions.some(({ name, storage }) => storage && name === version)) return false;
    if (status?.storedVersions?.every((each) => each === version)) return true;
    // Discovery tells when the API server has begun to store that version.
    const list = (await transport.raw(`/apis/${of.group}/${of.version}`)) as APIResourceList;
    const found = list.resources.find(({ name }) => name === of.resource)?.storageVersionHash;
    if (found && found !== hash.subarray(0, 8).toString("base64")) return false;
    if (!isInProcess) await wait(clock, CRD_PROPAGATION, signal);
    const { items } = await transport.list(of);
    // While the old version stays in storedVersions, it cannot be retired.
    const forgotten = items.map((item) => forgottenFieldsOf(of, item)).find(Boolean);
    if (forgotten) throw new Error(forgotten);
    const failures: unknown[] = [];
    for (const { name = "", namespace } of items.map((item) => item.metadata)) {
      if (signal.aborted) return false;
      // The API server writes an unchanged object if its stored form differs.
      const rewritten = transport.patch({ ...of, name, namespace }, "merge", {});
      await rewritten.catch(ignoreNotFound).catch((error) => failures.push(error));
    }
    if (failures.length > 0) throw failures[0];
    // The precondition fails if the storage version has changed meanwhile.
    await transport.patch({ ...definition, subresource: "status" }, "merge", {
      metadata: { resourceVersion: metadata.resourceVersion },
      status: { storedVersions: [version] },
    });
    log.info("Migrated every object to the storage version", { version });
    return true;
  }

  const attempt = () =>
    migrate().catch((error) => void log.error("Storage migration failed", error));
  const interval = new Backoff({ initial: 200, max: 30_000 }).next;
  await pollUntil(attempt, { interval, signal, clock });
}

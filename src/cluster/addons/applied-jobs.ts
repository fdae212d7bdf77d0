// Remembers which Jobs of --manifests were applied, so that one that is gone does not run again.

import { hash } from "node:crypto";
import type { Job } from "../../api/gen/batch/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { ignoreNotFound } from "../../api/status.ts";
import { configMaps, resource } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { writeAtomic } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { tryReadJson } from "../model/state-dir.ts";

const log = logger("manifests");

/** Has the digests of Jobs with a TTL. It lasts as long as the other objects, also in a backup. */
const CONFIGMAP = "kubun-applied-jobs";

export const isJob = ({ apiVersion, kind }: KubeObject): boolean =>
  apiVersion === "batch/v1" && kind === "Job";
export const deletesItself = (object: KubeObject): boolean =>
  isJob(object) && (object as Partial<Job>).spec?.ttlSecondsAfterFinished !== undefined;
const keyOf = ({ metadata }: KubeObject): string => `${metadata?.namespace}/${metadata?.name}`;
const digestOf = (object: KubeObject): string => hash("sha256", stringifyJson(object));

export class AppliedJobs {
  readonly #file: string;
  readonly #api: ApiTransport;
  /** The digest of each Job's manifest, by its namespace and name. */
  readonly #digests: Record<string, string>;

  constructor(file: string, api: ApiTransport) {
    this.#file = file;
    this.#api = api;
    this.#digests = tryReadJson(file) ?? {};
  }

  /** Whether this Job was applied since the cluster was last down. */
  has(object: KubeObject): boolean {
    return isJob(object) && this.#digests[keyOf(object)] === digestOf(object);
  }

  /** Calls `apply`, except for a Job with a TTL that was ever applied as it is now. */
  async applyIfDue(object: KubeObject, apply: () => Promise<unknown>): Promise<void> {
    if (!deletesItself(object)) return this.#apply(object, apply);
    const records = resource(this.#api, configMaps, "kube-system");
    const key = `${object.metadata.namespace || "default"}_${object.metadata.name}`;
    const record = await records.get(CONFIGMAP).catch(ignoreNotFound);
    if (record?.data?.[key] === digestOf(object))
      return log.info(
        "Skipping a Job with a TTL that was applied before; edit it to run it again",
        {
          job: key.replace("_", "/"),
        },
      );
    // If only the ConfigMap could not be written, the retry must not run the Job.
    if (!this.has(object)) await this.#apply(object, apply);
    const data = { ...record?.data, [key]: digestOf(object) };
    if (record) await records.update({ ...record, data });
    else await records.create({ metadata: { name: CONFIGMAP }, data });
  }

  async #apply(object: KubeObject, apply: () => Promise<unknown>): Promise<void> {
    await apply();
    if (!isJob(object)) return;
    this.#digests[keyOf(object)] = digestOf(object);
    writeAtomic(this.#file, JSON.stringify(this.#digests), 0o600);
  }
}

// What every admission plugin is given, and may ask for.

import type { FeatureGates } from "../../../api/features/gates.ts";
import type { KubeObject } from "../../../api/object.ts";
import type { AdmissionMetrics } from "../../model/admission-metrics.ts";
import type { Allowed } from "../../model/request.ts";
import type { ApiServerSettings } from "../../model/settings.ts";
import type { AdmissionRequest, Resource } from "../../registry/registry.ts";
import type { Link } from "../../storage/chain.ts";
import type { WebhookAddress } from "../../webhooks/client.ts";
import type { PluginConfigurations } from "./configuration.ts";

/** What the cluster holds. */
export interface AdmissionSource {
  /** Which features are on. */
  readonly gates: FeatureGates;
  readonly metrics: AdmissionMetrics;
  /** The stored object, as fresh as a GET is. */
  get(group: string, resource: string, namespace: string | undefined, name: string): Promise<KubeObject | undefined>;
  /** All objects of a resource, or of a namespace's part of it, from the cache. */
  list(group: string, resource: string, namespace?: string): Iterable<KubeObject>;
  /** The resource whose objects are of a kind. */
  ofKind(apiVersion: string, kind: string): Resource | undefined;
  /** The other versions of a resource, which the same objects are served in. */
  others(resource: Resource): readonly Resource[];
  /**
   * Changes stored objects in the transaction of a write to `beside`; undefined changes nothing. Where
   * they lie in another store, the changes are stored at once.
   */
  along(
    beside: Resource,
    group: string,
    resource: string,
    objects: readonly KubeObject[],
    change: (current: KubeObject) => KubeObject | undefined,
  ): Promise<Link[]>;
  /** Makes a namespace, as a user would. One that somebody else has made meanwhile will do. */
  provide(namespace: string): Promise<void>;
  /** Asks a webhook. Rejects with upstream's words where it gives no answer. */
  ask(address: WebhookAddress, body: object, seconds: number): Promise<unknown>;
  /** Whether somebody may do something. */
  readonly allowed: Allowed;
}

export type Admitted = "again" | void;

/** One that has neither phase has nothing to do. Both throw a StatusError to refuse the request. */
export interface AdmissionPlugin {
  /**
   * The mutating phase: may change the object, or put another in its place.
   * "again" has all plugins look at it once more.
   */
  admit?(request: AdmissionRequest): Promise<Admitted> | Admitted;
  /** The validating phase: sees the object as it is to be stored. */
  validate?(request: AdmissionRequest): Promise<void> | void;
}

/** Makes a plugin once a server, with what it may ask for and what it was told. */
export type MakePlugin = (source: AdmissionSource, settings: ApiServerSettings, configured: PluginConfigurations) => AdmissionPlugin;

const isPod = (r: AdmissionRequest): boolean => r.kind.group === "" && r.kind.kind === "Pod" && !r.subresource;

export const isPodCreate = (r: AdmissionRequest): boolean => r.operation === "create" && isPod(r);
/** The creation of a pod, or a change of it that comes through none of its subresources. */
export const isPodWrite = (r: AdmissionRequest): boolean => (r.operation === "create" || r.operation === "update") && isPod(r);

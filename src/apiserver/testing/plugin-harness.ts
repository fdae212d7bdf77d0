// A cluster and requests for tests that call an admission plugin without a server.
import { FeatureGates } from "../../api/features/gates.ts";
import type { Kinds } from "../../api/gen/kinds.ts";
import { kindNamed } from "../../api/kinds/mod.ts";
import { apiVersion, type KubeObject } from "../../api/object.ts";
import { type Status, StatusError } from "../../api/status.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import type { KeyValue } from "../../client/etcd/store-client.ts";
import type {
  AdmissionPlugin,
  AdmissionPluginFactory,
  AdmissionSource,
} from "../admission/model/admission.ts";
import type { PluginConfigurations } from "../admission/model/configuration.ts";
import { AdmissionMetrics } from "../model/admission-metrics.ts";
import type { RequestContext } from "../model/request.ts";
import type { ApiServerSettings } from "../model/settings.ts";
import type { AdmissionRequest, Resource } from "../registry/registry.ts";
import { WriteAttempt } from "../registry/write-attempt.ts";
import { Entry } from "../storage/entry.ts";
import { objectKey } from "../storage/keys.ts";
import { WatchCache } from "../storage/watch-cache.ts";

export type KindName = keyof Kinds;

export interface RequestOptions
  extends Partial<Pick<AdmissionRequest, "operation" | "subresource">> {
  /** Makes the request an update, unless it names its operation. */
  readonly old?: object;
  readonly context?: Partial<RequestContext>;
}

export interface RecordedRequest extends AdmissionRequest {
  readonly warnings: readonly string[];
  readonly auditAnnotations: Readonly<Record<string, string>>;
}

export class PluginHarness {
  /** A test may replace its members before it creates a plugin. */
  readonly source: { -readonly [K in keyof AdmissionSource]: AdmissionSource[K] };
  readonly #resources = new Map<KindName, Resource>();

  constructor(gates: FeatureGates = new FeatureGates({}, DEFAULT_VERSION)) {
    const find = (matches: (info: Resource["info"]) => boolean): Resource | undefined =>
      [...this.#resources.values()].find(({ info }) => matches(info));
    const cacheOf = (group: string, plural: string): WatchCache | undefined =>
      find((info) => info.group === group && info.plural === plural)?.watchCache;
    const unexpected = (): never => {
      throw new Error("the test does not provide this part of the cluster");
    };
    this.source = {
      gates,
      metrics: new AdmissionMetrics(),
      get: async (group, plural, namespace, name) =>
        cacheOf(group, plural)?.get(objectKey(namespace, name))?.object,
      list(group, plural, namespace) {
        const cache = cacheOf(group, plural);
        const entries = namespace === undefined ? cache?.all() : cache?.inNamespace(namespace);
        return entries?.map(({ object }) => object) ?? [];
      },
      resourceForKind: (version, kind) =>
        find((info) => apiVersion(info) === version && info.kind === kind),
      equivalentResources: () => [],
      isSimulatedWebhook: () => false,
      updateInTxn: unexpected,
      ensureNamespace: unexpected,
      callWebhook: unexpected,
      allowed: unexpected,
      authorize: unexpected,
    };
  }

  /** A kind is served from its first use. */
  resource(kind: KindName): Resource {
    if (!this.#resources.has(kind)) {
      const resource = { info: kindNamed(kind), strategy: {}, watchCache: new WatchCache("/") };
      this.#resources.set(kind, resource as Resource);
    }
    return this.#resources.get(kind)!;
  }

  /** Replaces the objects of a kind. */
  store(kind: KindName, ...objects: object[]): this {
    const entries = (objects as KubeObject[]).map(
      (object) => new Entry(objectKey(object.metadata.namespace, object.metadata.name!), 1, object),
    );
    const load = this.resource(kind).watchCache.startLoad();
    for (const entry of entries) load.add(entry);
    load.commit(1);
    return this;
  }

  /** Adds an object that cannot be decrypted. */
  storeUndecryptable(kind: KindName, key: string): void {
    const value: Partial<KeyValue> = { key: Buffer.from(key), decryptionError: "no key" };
    this.resource(kind).watchCache.unreadable.set(key, value as KeyValue);
  }

  plugin(create: AdmissionPluginFactory, configured: PluginConfigurations = {}): AdmissionPlugin {
    return create(this.source, {} as ApiServerSettings, configured);
  }

  /** An audited request of the user "alice". */
  request(
    kind: KindName,
    object: object,
    { old, operation = old ? "update" : "create", subresource, context }: RequestOptions = {},
  ): RecordedRequest {
    const resource = this.resource(kind);
    const warnings: string[] = [];
    const auditAnnotations: Record<string, string> = {};
    // toEqual overlooks an undefined, so both record one as text.
    const audit = {
      hasLevel: () => false,
      annotate(key: string, value: string): void {
        auditAnnotations[key] ??= String(value);
      },
    };
    return {
      operation,
      subresource,
      kind: resource.info,
      resource,
      object: object as AdmissionRequest["object"],
      old: old as AdmissionRequest["old"],
      gates: this.source.gates,
      attempt: new WriteAttempt(),
      context: {
        user: { name: "alice", groups: [] },
        audit: audit as unknown as RequestContext["audit"],
        warn: (text) => void warnings.push(String(text)),
        ...context,
      },
      warnings,
      auditAnnotations,
    };
  }
}

/** The status with which `admit` refuses a request, or undefined if it does not. */
export async function refusalOf(admit: () => unknown): Promise<Status | undefined> {
  try {
    await admit();
    return undefined;
  } catch (error) {
    if (error instanceof StatusError) return error.status;
    throw error;
  }
}

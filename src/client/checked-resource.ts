// The Resource that programs get. kubun's own components use the plain one, which checks nothing.
import type { GroupVersionResource, KubeList, KubeObject } from "../api/object.ts";
import { checkArgument, checkOptions, checkSignal, type OptionRules } from "./check-arguments.ts";
import { Resource } from "./resources.ts";
import type {
  ApiTransport,
  DeleteOptions,
  ListOptions,
  PatchType,
  WatchEvent,
  WatchOptions,
  WriteOptions,
} from "./transport.ts";

const selectionTypes = {
  labelSelector: "string",
  fieldSelector: "string",
  shardSelector: "string",
  resourceVersion: "string",
  resourceVersionMatch: "string",
} as const;

const listRules: OptionRules<ListOptions> = {
  types: { ...selectionTypes, limit: "number", continue: "string" },
};

const watchRules: OptionRules<WatchOptions> = {
  types: {
    ...selectionTypes,
    allowWatchBookmarks: "boolean",
    sendInitialEvents: "boolean",
    timeoutSeconds: "number",
    opened: "function",
  },
};

const writeRules: OptionRules<WriteOptions> = {
  // Other clients spell a dry run as "All" or ["All"], and both work.
  types: {
    fieldManager: "string",
    force: "boolean",
    dryRun: ["boolean", "string", "array"],
    fieldValidation: "string",
  },
  critical: ["dryRun"],
};

type PatchOptions = WriteOptions & { subresource?: string };

const patchRules: OptionRules<PatchOptions> = {
  ...writeRules,
  types: { ...writeRules.types, subresource: "string" },
};

const deleteRules: OptionRules<DeleteOptions> = {
  types: {
    gracePeriodSeconds: "number",
    propagationPolicy: "string",
    preconditions: "object",
    dryRun: "array",
  },
  critical: ["propagationPolicy", "preconditions", "dryRun"],
};

const patchTypes: readonly PatchType[] = ["merge", "strategic", "json", "apply"];

/**
 * Checks its arguments. Without a namespace, it lists and watches all namespaces, and addresses
 * single objects in the default one.
 */
export class CheckedResource<T> extends Resource<T> {
  readonly #inNamespaceOf: (object?: object) => Resource<T>;

  constructor(
    transport: ApiTransport,
    of: GroupVersionResource & { item?: T },
    namespace: string | undefined,
    defaultNamespace: string,
  ) {
    super(transport, of, namespace);
    const isNamespaced = (of as { namespaced?: boolean }).namespaced === true;
    this.#inNamespaceOf = (object) => {
      const own = (object as Partial<KubeObject> | undefined)?.metadata?.namespace;
      return new Resource(
        transport,
        of,
        namespace ?? (isNamespaced ? own || defaultNamespace : undefined),
      );
    };
  }

  override async get(name: string): Promise<T> {
    checkArgument("get", "name", name, "string");
    return this.#inNamespaceOf().get(name);
  }

  override async list(options?: ListOptions): Promise<KubeList<T>> {
    checkOptions("list", options, listRules);
    return super.list(options);
  }

  override async create(object: T & object, options?: WriteOptions): Promise<T> {
    checkArgument("create", "object", object, "object");
    checkOptions("create", options, writeRules);
    return this.#inNamespaceOf(object).create(object, options);
  }

  override async update(object: T & KubeObject, options?: WriteOptions): Promise<T> {
    checkArgument("update", "metadata.name", object?.metadata?.name, "string");
    checkOptions("update", options, writeRules);
    return this.#inNamespaceOf(object).update(object, options);
  }

  override async updateStatus(object: T & KubeObject, options?: WriteOptions): Promise<T> {
    checkArgument("updateStatus", "metadata.name", object?.metadata?.name, "string");
    checkOptions("updateStatus", options, writeRules);
    return this.#inNamespaceOf(object).updateStatus(object, options);
  }

  override async patch(
    name: string,
    type: PatchType,
    patch: unknown,
    options?: PatchOptions,
  ): Promise<T> {
    checkArgument("patch", "name", name, "string");
    if (!patchTypes.includes(type))
      throw new TypeError(`patch: the second argument must be one of ${patchTypes.join(", ")}`);
    checkOptions("patch", options, patchRules);
    return this.#inNamespaceOf().patch(name, type, patch, options);
  }

  override async delete(name: string, options?: DeleteOptions): Promise<T> {
    // Without a name, the request would delete the whole collection.
    checkArgument("delete", "name", name, "string");
    checkOptions("delete", options, deleteRules);
    return this.#inNamespaceOf().delete(name, options);
  }

  override watch(options: WatchOptions, signal: AbortSignal): AsyncIterable<WatchEvent<T>> {
    checkOptions("watch", options, watchRules);
    checkSignal("watch", signal);
    return super.watch(options, signal);
  }
}

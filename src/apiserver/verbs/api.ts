// Authorizes and executes the API verbs on resources and their subresources. Both the HTTP handlers
// and the in-process DirectTransport call this class.

import { copy } from "../../api/equal.ts";
import { type Kind, patchTypesOf } from "../../api/kinds/model/kind.ts";
import type { KubeObject } from "../../api/object.ts";
import { valuesAddedByPatch } from "../../api/patch/json.ts";
import {
  badRequest,
  internalError,
  isForbidden,
  isNotFound,
  methodNotAllowed,
  notFound,
  type StatusError,
  unsupportedMediaType,
} from "../../api/status.ts";
import type { ListOptions, PatchType, Target, WatchOptions } from "../../client/transport.ts";
import { nodeNameOfUser } from "../auth/node-identity.ts";
import { forbiddenFor } from "../auth/rbac.ts";
import type { AuditContext } from "../model/audit.ts";
import type { MutableObject } from "../model/object.ts";
import type { Attributes, Decision, RequestContext, ResourceAttributes } from "../model/request.ts";
import { withSelectors } from "../model/selection.ts";
import { runAdmission } from "../registry/admit.ts";
import type { Body, RequestScope } from "../registry/body.ts";
import { interpretGetError, interpretListError } from "../registry/corrupt.ts";
import {
  type DeleteOptions,
  type DeleteResult,
  remove,
  removeCollection,
} from "../registry/delete.ts";
import { checkPreconditions } from "../registry/preconditions.ts";
import { get, type ListResult, list } from "../registry/read.ts";
import type { Registry, Resource, Subresource } from "../registry/registry.ts";
import { parseShard, type Shard } from "../registry/shards.ts";
import { withCachedParts } from "../registry/sharing.ts";
import { checkNamespace, nameMismatch } from "../registry/steps.ts";
import { decode, decodeStatusUpdate, patch } from "../registry/tasks.ts";
import {
  invalidUnsafeDeleteError,
  isUnsafeDelete,
  removeUnreadable,
} from "../registry/unsafe-delete.ts";
import { type Watcher, watch } from "../registry/watch.ts";
import { create, update } from "../registry/write.ts";
import type { Entry } from "../storage/entry.ts";
import { objectKey } from "../storage/keys.ts";
import { scale } from "../subresources/scale.ts";
import { readWholeObject } from "../subresources/subresource.ts";
import { lastAppliedManifest, replaceDefaultObject, type UserWrite } from "./default-objects.ts";
import { checkServed, unknownPath } from "./served.ts";
import type { VirtualResource } from "./virtual.ts";

export interface Authorizer {
  authorize(attributes: Attributes): Decision | Promise<Decision>;
}

export interface ApiOptions {
  registry: Registry;
  authorizer: Authorizer;
  /** Resources that are computed on request and never stored. */
  virtual: readonly VirtualResource[];
  /** Resolves when the newest CRDs of a group, or of all groups, are served. */
  whenServed(group?: string): Promise<void>;
}

type NamedTarget = Target & { name: string };

/**
 * A body, or a function that reads it: the body of a request that is not authorized is never
 * parsed.
 */
type LazyBody<T> = T | (() => Promise<T>);

/** Subresources that any kind can have. */
const commonSubresources: Readonly<Record<string, Subresource>> = {
  status: { read: readWholeObject },
  scale,
};

/** The result of a write. */
export interface WriteResult {
  entry: Entry;
  created: boolean;
}

export class Api {
  readonly registry: Registry;
  readonly #authorizer: Authorizer;
  readonly whenServed: ApiOptions["whenServed"];
  readonly #virtual: ReadonlyMap<string, readonly VirtualResource[]>;

  constructor(options: ApiOptions) {
    this.registry = options.registry;
    this.#authorizer = options.authorizer;
    this.whenServed = options.whenServed;
    const virtual = options.virtual.filter(
      ({ info }) => !this.registry.resources.disabled.has(info),
    );
    this.#virtual = Map.groupBy(virtual, ({ info }) => info.plural);
  }

  /**
   * Throws 403 unless the user may do this, and 404 or 405 if no path serves such a request.
   * Returns a promise, which the caller must await, if a webhook has to be asked.
   * @param authorizedTarget the narrower target to authorize, such as one name out of a list
   */
  authorize(
    context: RequestContext,
    verb: string,
    target: Target,
    authorizedTarget: ResourceAttributes = target,
  ): Promise<void> | void {
    const wait = this.#checkPermission(context, verb, authorizedTarget);
    if (wait) return wait.then(() => checkServed(this.kind(target), verb, target));
    checkServed(this.kind(target), verb, target);
  }

  /** Like `authorize`, for a further permission that a served request needs. */
  #checkPermission(
    { user, audit }: RequestContext,
    verb: string,
    target: ResourceAttributes,
  ): Promise<void> | void {
    // A name that only a selector gives does not put a list into that namespace.
    const isInside = isNamespaceRequest(target) && target.fieldSelector === undefined;
    const resource = isInside ? { ...target, namespace: target.name! } : target;
    return this.authorizeAttributes({ user, verb, resource, path: "" }, audit);
  }

  /**
   * Like `authorize`, but retries a node's denial after the cache has caught up: another API server
   * may have just bound a pod to it.
   */
  #authorizeWithRetry(
    context: RequestContext,
    verb: string,
    target: Target,
    authorizedTarget?: ResourceAttributes,
  ): Promise<void> | void {
    const retryWhenFresh = async (error: unknown) => {
      if (nodeNameOfUser(context.user) === undefined || !isForbidden(error)) throw error;
      await this.registry.resources.mustFind("", "v1", "pods").storage.waitUntilFresh();
      await this.authorize(context, verb, target, authorizedTarget);
    };
    try {
      const wait = this.authorize(context, verb, target, authorizedTarget);
      if (wait) return wait.catch(retryWhenFresh);
    } catch (error) {
      return retryWhenFresh(error);
    }
  }

  /**
   * Throws 403 unless the attributes are allowed. Returns a promise, which the caller must await,
   * if a webhook has to be asked.
   */
  authorizeAttributes(attributes: Attributes, audit?: AuditContext): Promise<void> | void {
    const enforce = ({ allowed, reason, error }: Decision) => {
      if (error) {
        audit?.annotate("authorization.k8s.io/reason", "internal error");
        throw internalError(error);
      }
      audit?.logDecision(allowed, reason);
      if (!allowed) throw forbiddenFor(attributes, reason);
    };
    const decision = this.#authorizer.authorize(attributes);
    return decision instanceof Promise ? decision.then(enforce) : enforce(decision);
  }

  /** The stored resource that a target names. Throws 404 if there is none. */
  resource(target: Target): Resource {
    const found = this.#find(target);
    if (!found) throw unknownPath();
    return found;
  }

  #find({ group, version, resource }: Target): Resource | undefined {
    const { resources } = this.registry;
    const found = resources.find(group, version, resource);
    return found && resources.disabled.has(found.info) ? undefined : found;
  }

  /** Whether the target, and its subresource if it names one, is served. */
  serves(target: Target): boolean {
    const info = this.kind(target);
    return (
      info !== undefined &&
      (target.subresource === undefined || info.subresources.includes(target.subresource))
    );
  }

  /** The kind that a target names, stored or virtual; undefined if there is none. */
  kind(target: Target): Kind | undefined {
    return (this.#find(target) ?? this.virtual(target))?.info;
  }

  virtual(target: Target): VirtualResource | undefined {
    return this.#virtual
      .get(target.resource)
      ?.find(({ info }) => info.group === target.group && info.version === target.version);
  }

  /** The subresource of a target. Throws 404 where the resource has none of that name. */
  subresource(resource: Resource, name: string): Subresource {
    const { info, strategy } = resource;
    const found = info.subresources.includes(name)
      ? (strategy.subresources?.[name] ?? commonSubresources[name])
      : undefined;
    if (!found) throw unknownPath();
    return found;
  }

  /**
   * Returns the kind of the request and response bodies for a target, such as Scale for
   * deployments/scale.
   */
  bodyKind(target: Target): Kind {
    const virtual = this.virtual(target);
    if (virtual) return virtual.info;
    const resource = this.resource(target);
    return (
      (target.subresource && this.subresource(resource, target.subresource).kind) || resource.info
    );
  }

  /** Returns the kind of the items in a list of this collection. */
  listKind(target: Target): Kind {
    return this.virtual(target)?.info ?? this.resource(target).info;
  }

  async get(
    context: RequestContext,
    target: NamedTarget,
    resourceVersion?: string,
  ): Promise<Entry> {
    const wait = this.#authorizeWithRetry(context, "get", target);
    if (wait) await wait;
    const virtual = this.virtual(target);
    if (virtual?.get) return virtual.get(target);
    if (virtual?.list) {
      const found = (await virtual.list({}, target)).entries.find((e) => e.key === target.name);
      if (!found) throw notFound({ group: target.group, resource: target.resource }, target.name);
      return found;
    }
    const resource = this.resource(target);
    if (!target.subresource)
      try {
        return await get(resource, target.namespace, target.name, resourceVersion);
      } catch (error) {
        throw interpretGetError(error, this.registry.gates);
      }
    const sub = this.subresource(resource, target.subresource);
    if (!sub.read) throw methodNotAllowed();
    const entry = await get(resource, target.namespace, target.name, resourceVersion);
    return sub.read(entry, resource);
  }

  async list(context: RequestContext, target: Target, options: ListOptions): Promise<ListResult> {
    const wait = this.#authorizeWithRetry(
      context,
      "list",
      target,
      withSelectors(target, "list", options),
    );
    if (wait) await wait;
    const virtual = this.virtual(target);
    if (virtual?.list) return virtual.list(options, target);
    const resource = this.resource(target);
    const shard = this.#shardOf(options);
    try {
      const found = await list(resource, target.namespace, options, target.name, shard);
      return shard ? { ...found, shardInfo: { selector: shard.selector } } : found;
    } catch (error) {
      throw interpretListError(error, resource, this.registry.gates);
    }
  }

  #shardOf({ shardSelector }: ListOptions | WatchOptions): Shard | undefined {
    return shardSelector && this.registry.gates.enabled("ShardedListAndWatch")
      ? parseShard(shardSelector)
      : undefined;
  }

  async watch(context: RequestContext, target: Target, options: WatchOptions): Promise<Watcher> {
    const wait = this.#authorizeWithRetry(
      context,
      "watch",
      target,
      context.authorizesWithoutSelector ? target : withSelectors(target, "watch", options),
    );
    if (wait) await wait;
    return watch(
      this.resource(target),
      target.namespace,
      options,
      target.name,
      this.#shardOf(options),
    );
  }

  async create(
    context: RequestContext,
    target: Target,
    lazyBody: LazyBody<Body>,
  ): Promise<WriteResult> {
    const wait = this.#authorizeWithRetry(context, "create", target);
    if (wait) await wait;
    const body = typeof lazyBody === "function" ? await lazyBody() : lazyBody;
    const virtual = this.virtual(target);
    if (virtual?.create) {
      const object = await decode(this.#scope(virtual.info, context), body);
      context.audit?.logRequestObject(virtual.info, object);
      checkNamespace(virtual, object, target.namespace);
      return { entry: await virtual.create(context, target, object), created: true };
    }
    const resource = this.resource(target);
    if (target.subresource) {
      const sub = this.subresource(resource, target.subresource);
      if (!sub.create || !target.name) throw methodNotAllowed();
      const kind = sub.kind ?? resource.info;
      const given = await decode(this.#scope(kind, context), body, sub.equivalentVersions);
      context.audit?.logRequestObject(kind, given);
      sub.defaults?.(given);
      // The name and namespace default to those in the path.
      given.metadata.name ||= target.name;
      checkNamespace(resource, given, target.namespace);
      const attributes = {
        operation: "create",
        resource,
        subresource: target.subresource,
        bodyKind: kind,
        context,
      } as const;
      const object = await runAdmission(
        this.registry,
        { ...attributes, object: given },
        (mutated) => sub.completed?.(mutated, this.registry) ?? mutated,
      );
      const inner = { ...context, skipAdmission: true };
      return {
        entry: await sub.create(this.registry, resource, inner, target as NamedTarget, object),
        created: true,
      };
    }
    const object = await decode(this.#scope(resource.info, context), body);
    context.audit?.logRequestObject(resource.info, object);
    // The request was authorized for the name in the path.
    if (target.name) checkAddress(resource, object, target as NamedTarget);
    try {
      return {
        entry: await create(this.registry, resource, context, target.namespace, object, {
          requestBody: body.value,
        }),
        created: true,
      };
    } catch (error) {
      return this.#replaceDefault(
        error,
        context,
        resource,
        { ...target, name: object.metadata.name ?? "" },
        body,
        "create",
      );
    }
  }

  async update(
    context: RequestContext,
    target: NamedTarget,
    lazyBody: LazyBody<Body>,
  ): Promise<WriteResult> {
    const wait = this.#authorizeWithRetry(context, "update", target);
    if (wait) await wait;
    const body = typeof lazyBody === "function" ? await lazyBody() : lazyBody;
    const resource = this.resource(target);
    const sub = target.subresource ? this.subresource(resource, target.subresource) : undefined;
    const info = sub?.kind ?? resource.info;
    const scope = this.#scope(info, context);
    const cached = resource.watchCache.get(objectKey(target.namespace, target.name));
    const object = await (target.subresource === "status" && !info.definition
      ? decodeStatusUpdate(scope, body, cached?.object)
      : decode(scope, withCachedParts(info, body, cached)));
    context.audit?.logRequestObject(info, object);
    checkAddress(resource, object, target);
    // 1.33 checks the UID before it notices that the object is missing.
    const uidFirst = (error: unknown): never => {
      const isMissing =
        isNotFound(error) && (error as StatusError).status.details?.name === target.name;
      if (isMissing && !this.registry.gates.has("NotFoundBeforePrecondition"))
        checkPreconditions("update", { ...target, resource, context }, object.metadata, undefined);
      throw error;
    };
    if (sub?.write)
      return sub
        .write(this.registry, resource, context, target, () => copy(object) as typeof object)
        .catch(uidFirst);
    let first = true;
    return update(
      this.registry,
      resource,
      context,
      target.namespace,
      target.name,
      () => {
        // The pipeline mutates the object, so a retry decodes it again.
        if (!first)
          return decode(
            this.#scope(resource.info, { ...context, fieldValidation: "Ignore" }),
            body,
          );
        first = false;
        return object;
      },
      {
        subresource: target.subresource,
        prepare: sub?.prepare,
        requestBody: body.value,
        authorizeCreate: resource.info.createOnUpdate
          ? () => this.#checkPermission(context, "create", target)
          : undefined,
      },
    ).catch((error: unknown) =>
      this.#replaceDefault(error, context, resource, target, body, "update").catch(uidFirst),
    );
  }

  async patch(
    context: RequestContext,
    target: NamedTarget,
    type: PatchType,
    lazyBody: LazyBody<Body>,
  ): Promise<WriteResult> {
    const wait = this.#authorizeWithRetry(context, "patch", target);
    if (wait) await wait;
    const body = typeof lazyBody === "function" ? await lazyBody() : lazyBody;
    context.audit?.logRequestBody(body.value);
    const resource = this.resource(target);
    if (type === "strategic" && resource.info.schema.customShape)
      throw unsupportedMediaType([...patchTypesOf(resource.info)]);
    const sub = target.subresource ? this.subresource(resource, target.subresource) : undefined;
    const info = sub?.kind ?? resource.info;
    const transform = async (current: KubeObject | undefined): Promise<MutableObject> => {
      const next = await patch(this.registry.resources, this.#scope(info, context), {
        type,
        current,
        body,
        subresource: target.subresource,
      });
      checkAddress(resource, next, target);
      return next;
    };
    if (sub?.write) return sub.write(this.registry, resource, context, target, transform, type);
    const values = type === "json" ? valuesAddedByPatch(body.value) : body.value;
    const options = {
      subresource: target.subresource,
      prepare: sub?.prepare,
      isPatch: true,
      isJsonPatch: type === "json",
      requestBody: values,
    };
    const applyOptions = type === "apply" && {
      authorizeCreate: () => this.#checkPermission(context, "create", target),
      skipManagedFields: true,
    };
    return update(this.registry, resource, context, target.namespace, target.name, transform, {
      ...options,
      ...applyOptions,
    }).catch((error: unknown) =>
      this.#replaceDefault(error, context, resource, target, body, type),
    );
  }

  /**
   * Handles the error of a write, which succeeds after all if only a default object was in its way.
   */
  async #replaceDefault(
    error: unknown,
    context: RequestContext,
    resource: Resource,
    target: NamedTarget,
    body: Body,
    type: UserWrite["type"],
  ): Promise<WriteResult> {
    if (target.subresource) throw error;
    const scope = this.#scope(resource.info, context);
    const write: UserWrite = {
      resource,
      context,
      namespace: target.namespace,
      name: target.name,
      type,
      authorize: (verb) => this.#checkPermission({ user: context.user }, verb, target),
      manifest: () => {
        if (type === "apply")
          return patch(this.registry.resources, scope, {
            type,
            current: undefined,
            body,
            subresource: undefined,
          });
        const whole = type === "create" || type === "update" ? body : lastAppliedManifest(body);
        return whole && decode(scope, whole);
      },
    };
    const entry = await replaceDefaultObject(this.registry, write, error);
    return { entry, created: type === "create" };
  }

  async delete(
    context: RequestContext,
    target: NamedTarget,
    lazyBody: LazyBody<DeleteOptions>,
  ): Promise<DeleteResult> {
    await this.authorize(context, "delete", target);
    const options = typeof lazyBody === "function" ? await lazyBody() : lazyBody;
    // Only a proxy serves this verb, and it has a handler of its own.
    if (target.subresource) throw methodNotAllowed();
    const resource = this.resource(target);
    if (!isUnsafeDelete(options, this.registry.gates))
      return remove(this.registry, resource, context, target.namespace, target.name, options);
    await this.#checkPermission(context, "unsafe-delete-ignore-read-errors", target);
    return removeUnreadable(resource, context, target.namespace, target.name, options);
  }

  async deleteCollection(
    context: RequestContext,
    target: Target,
    lazyBody: LazyBody<DeleteOptions>,
    selection: ListOptions,
  ) {
    const selected = withSelectors(target, "deletecollection", selection);
    await this.authorize(context, "deletecollection", target, selected);
    const options = typeof lazyBody === "function" ? await lazyBody() : lazyBody;
    const resource = this.resource(target);
    if (isUnsafeDelete(options, this.registry.gates))
      throw invalidUnsafeDeleteError([
        "is not allowed with DELETECOLLECTION, try again after removing the option",
      ]);
    return removeCollection(
      this.registry,
      resource,
      context,
      target.namespace,
      options,
      selection,
      this.#shardOf(selection),
    );
  }

  #scope(info: Kind, context: RequestContext): RequestScope {
    return { info, gates: this.registry.gates, context };
  }
}

/**
 * Throws 400 unless an update's object is the one in the path. The name is not taken from the path,
 * because a body without one may have been meant for another object.
 */
function checkAddress(resource: Resource, object: MutableObject, target: NamedTarget): void {
  checkNamespace(resource, object, target.namespace);
  const { name } = object.metadata;
  if (!name)
    throw badRequest(
      `the name of the object (${target.name} based on URL) was undeterminable: name must be provided`,
    );
  if (name !== target.name) throw nameMismatch(name, target.name);
}

/** Whether a request is for a Namespace itself, which a Role in that namespace can allow. */
const isNamespaceRequest = ({ group, resource, name }: Target) =>
  group === "" && resource === "namespaces" && name !== undefined;

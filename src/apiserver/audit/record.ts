// Collects a request's audit data, and emits an audit.k8s.io/v1 Event at each stage
// (k8s.io/apiserver/pkg/audit).
import { parseJsonStrict } from "../../api/codec/strict.ts";
import { apiVersion, type GroupVersionKind, type KubeObject } from "../../api/object.ts";
import { microTimestamp } from "../../api/rules/time.ts";
import type { Status } from "../../api/status.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { type AuditContext, type AuditLevel, auditLevels } from "../model/audit.ts";
import type { Attributes, UserInfo } from "../model/request.ts";
import type { AuditConfig, Stage } from "./policy.ts";

/** The data that is available when a request arrives. */
export interface AuditRequestInfo {
  readonly id: string;
  readonly attributes: Attributes;
  /** Path and query. */
  readonly uri: string;
  readonly userAgent: string;
  readonly sourceIPs: readonly string[];
  /** Authentication failed. */
  readonly isUnauthenticated?: boolean;
  /** From authentication. */
  readonly annotations?: Readonly<Record<string, string>> | undefined;
}

/** An audit event. `fields` is in output order, and excludes the bodies. */
export interface Event {
  readonly fields: Readonly<Record<string, unknown>>;
  /** The complete event, including the bodies, serialized as one line of JSON. */
  readonly json: string;
}

const MAX_USER_AGENT_LENGTH = 1024;

const userOf = ({ name, uid, groups, extra }: UserInfo) => ({
  ...(name && { username: name }),
  ...(uid && { uid }),
  ...(groups.length && { groups }),
  ...(extra && Object.keys(extra).length && { extra }),
});

type Part = { metadata?: { managedFields?: unknown } } | undefined;

/** Removes managedFields from an object, list or table. */
function withoutManagedFields(json: string): string {
  const value = parseJsonStrict(json).value as {
    items?: Part[];
    rows?: { object?: Part }[];
  } & NonNullable<Part>;
  for (const part of [value, ...(value.items ?? []), ...(value.rows ?? []).map((r) => r.object)])
    delete part?.metadata?.managedFields;
  return stringifyJson(value);
}

export class AuditRecord implements AuditContext {
  /** For a blocking webhook: whether it has accepted the latest event. The response waits for it. */
  delivery: Promise<boolean> | undefined;
  /** Whether a strict webhook has failed to take the first event. */
  isRejected = false;
  readonly #requestInfo: AuditRequestInfo;
  readonly #config: AuditConfig;
  readonly #write: (event: Event) => boolean;
  readonly #receivedAt = Date.now();
  readonly #annotations = new Map<string, string>();
  #impersonated: UserInfo | undefined;
  #constraint: string | undefined;
  #object: Partial<Record<"namespace" | "name" | "uid" | "resourceVersion", string | undefined>> =
    {};
  #status: Partial<Status> | undefined;
  #request: string | undefined;
  #response: string | undefined;
  #responseStarted = false;
  #isComplete = false;

  /** @param write returns whether the event was recorded */
  constructor(received: AuditRequestInfo, config: AuditConfig, write: (event: Event) => boolean) {
    this.#requestInfo = received;
    this.#config = config;
    this.#write = write;
    for (const [key, value] of Object.entries(received.annotations ?? {}))
      this.annotate(key, value);
  }

  get id(): string {
    return this.#requestInfo.id;
  }

  /** An unauthenticated request is audited only at ResponseStarted. */
  get isUnauthenticated(): boolean {
    return this.#requestInfo.isUnauthenticated === true;
  }

  hasLevel(level: AuditLevel): boolean {
    return auditLevels.indexOf(this.#config.level) >= auditLevels.indexOf(level);
  }

  annotate(key: string, value: string): void {
    if (!this.#annotations.has(key)) this.#annotations.set(key, value);
  }

  logDecision(allowed: boolean, reason: string): void {
    const key = "authorization.k8s.io/decision";
    if (this.#annotations.get(key) === "allow") return;
    this.#annotations.set(key, allowed ? "allow" : "forbid");
    this.#annotations.set("authorization.k8s.io/reason", reason);
  }

  logImpersonatedUser(user: UserInfo, constraint?: string): void {
    this.#constraint = constraint;
    this.#impersonated = user;
  }

  logRequestObject(info: GroupVersionKind, object: KubeObject): void {
    const { namespace, name, uid, resourceVersion } = object.metadata ?? {};
    this.#object = { namespace, name, uid, resourceVersion };
    // Serialize the object now, because admission mutates it later.
    if (this.hasLevel("Request"))
      this.#request = this.#bodyOf(
        stringifyJson({ ...object, kind: info.kind, apiVersion: apiVersion(info) }),
      );
  }

  logRequestBody(body: unknown): void {
    if (this.hasLevel("Request")) this.#request = stringifyJson(body);
  }

  logResponseStatus({ status, message, reason, details, code }: Status): void {
    this.#status = { status, message, reason, details, code };
  }

  logResponseObject(json: string): void {
    if (this.hasLevel("RequestResponse")) this.#response = this.#bodyOf(json);
  }

  #bodyOf(json: string): string {
    return this.#config.omitManagedFields ? withoutManagedFields(json) : json;
  }

  /** Records the response code. */
  logResponseCode(code: number): void {
    this.#status = { ...this.#status, code };
  }

  /**
   * Emits a stage's event, and returns whether that succeeded. Ignores a repeated ResponseStarted,
   * and stages after the last.
   */
  emitStage(stage: Stage): boolean {
    if (this.#isComplete || (stage === "ResponseStarted" && this.#responseStarted)) return true;
    this.#responseStarted ||= stage === "ResponseStarted";
    this.#isComplete = stage === "ResponseComplete" || stage === "Panic" || this.isUnauthenticated;
    return this.#config.omitStages.includes(stage) || this.#write(this.#event(stage));
  }

  #event(stage: Stage): Event {
    const { id, attributes, uri, userAgent, sourceIPs, isUnauthenticated } = this.#requestInfo;
    const agent =
      userAgent.length > MAX_USER_AGENT_LENGTH
        ? `${userAgent.slice(0, MAX_USER_AGENT_LENGTH)}...TRUNCATED`
        : userAgent;
    const annotations = Object.fromEntries(
      [...this.#annotations].sort(([a], [b]) => (a < b ? -1 : 1)),
    );
    const fieldsBeforeBodies = {
      kind: "Event",
      apiVersion: "audit.k8s.io/v1",
      level: this.#config.level,
      auditID: id,
      stage,
      requestURI: uri,
      verb: attributes.verb,
      user: isUnauthenticated ? {} : userOf(attributes.user),
      ...(this.#impersonated && { impersonatedUser: userOf(this.#impersonated) }),
      ...(this.#constraint && {
        authenticationMetadata: { impersonationConstraint: this.#constraint },
      }),
      ...(sourceIPs.length > 0 && { sourceIPs }),
      ...(agent && { userAgent: agent }),
      ...(attributes.resource && { objectRef: this.#reference(attributes.resource) }),
      ...(this.#status && { responseStatus: { metadata: {}, ...this.#status } }),
    };
    const fieldsAfterBodies = {
      requestReceivedTimestamp: microTimestamp(this.#receivedAt),
      stageTimestamp: microTimestamp(stage === "RequestReceived" ? this.#receivedAt : Date.now()),
      ...(this.#annotations.size > 0 && { annotations }),
    };
    const bodies = [
      ...(this.#request === undefined ? [] : [`"requestObject":${this.#request}`]),
      ...(this.#response === undefined ? [] : [`"responseObject":${this.#response}`]),
    ];
    const json = `${[stringifyJson(fieldsBeforeBodies).slice(0, -1), ...bodies, stringifyJson(fieldsAfterBodies).slice(1)].join(",")}\n`;
    return { fields: { ...fieldsBeforeBodies, ...fieldsAfterBodies }, json };
  }

  /** The objectRef. Fields that the path lacks come from the object. */
  #reference({
    group,
    version,
    resource,
    subresource,
    namespace,
    name,
  }: NonNullable<Attributes["resource"]>) {
    const object = this.#object;
    const all = {
      resource,
      namespace: namespace || object.namespace,
      name: name || object.name,
      uid: object.uid,
      apiGroup: group,
      apiVersion: version,
      resourceVersion: object.resourceVersion,
      subresource,
    };
    return Object.fromEntries(Object.entries(all).filter(([, value]) => value));
  }
}

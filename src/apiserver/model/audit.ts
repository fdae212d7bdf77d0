// The interface through which verbs and admission add to a request's audit event.
import type { GroupVersionKind, KubeObject } from "../../api/object.ts";
import type { Status } from "../../api/status.ts";

/** The audit levels, in increasing detail. */
export const auditLevels = ["None", "Metadata", "Request", "RequestResponse"] as const;
export type AuditLevel = (typeof auditLevels)[number];

/** An audited request. */
export interface AuditContext {
  /** Whether the request is audited at this level or above. */
  hasLevel(level: AuditLevel): boolean;
  /** Adds an annotation, unless the key is already set. */
  annotate(key: string, value: string): void;
  /** Records the authorization decision. Further checks of an allowed request are not recorded. */
  logDecision(allowed: boolean, reason: string): void;
  /** Records the decoded request object. */
  logRequestObject(kind: GroupVersionKind, object: KubeObject): void;
  /** Records another request body: a patch or options. */
  logRequestBody(body: unknown): void;
  /** Records a Status response. */
  logResponseStatus(status: Status): void;
  /** Records the response body, as JSON. */
  logResponseObject(json: string): void;
}

// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as authenticationV1 from "../authentication/v1.ts";
import type * as metaV1 from "../meta/v1.ts";

export type PatchType = "JSONPatch" | (string & {});

export type Operation = "CREATE" | "UPDATE" | "DELETE" | "CONNECT" | (string & {});

/** The message that the API server exchanges with an admission webhook. */
export interface AdmissionReview {
  apiVersion?: string;
  kind?: string;
  /** Filled in by the API server. */
  request?: AdmissionRequest;
  /** Filled in by the webhook. */
  response?: AdmissionResponse;
}

/** The write that a webhook is asked about. */
export interface AdmissionRequest {
  /** Identifies this call. The response must repeat it. */
  uid: string;
  /** The kind of the object as it is sent to the webhook. */
  kind: metaV1.GroupVersionKind;
  /** The resource as the webhook's rule matched it. */
  resource: metaV1.GroupVersionResource;
  /** The subresource as the webhook's rule matched it, if any. */
  subResource?: string;
  /** The kind that the client sent, before any conversion. */
  requestKind?: metaV1.GroupVersionKind;
  /** The resource that the client addressed, before any conversion. */
  requestResource?: metaV1.GroupVersionResource;
  /** The subresource that the client addressed, if any. */
  requestSubResource?: string;
  /** The object's name. Empty for a create that uses generateName. */
  name?: string;
  /** The object's namespace, if it has one. */
  namespace?: string;
  /** CREATE, UPDATE, DELETE or CONNECT. */
  operation: Operation;
  /** The user who made the request. */
  userInfo: authenticationV1.UserInfo;
  /** The new object. Null for DELETE. */
  object?: unknown;
  /** The stored object, for UPDATE and DELETE. */
  oldObject?: unknown;
  /** True if nothing will be stored, so the webhook must avoid side effects. */
  dryRun?: boolean;
  /** The request's CreateOptions, UpdateOptions or DeleteOptions. */
  options?: unknown;
}

/** A webhook's decision. */
export interface AdmissionResponse {
  /** The uid of the request. */
  uid: string;
  /** Whether the request may go on. */
  allowed: boolean;
  /** The code and message that the client gets if the request is denied. */
  status?: metaV1.Status;
  /** Changes to the object, as a base64-encoded JSON Patch. */
  patch?: string;
  /** JSONPatch, if there is a patch. */
  patchType?: PatchType;
  /** Added to the audit event, each key prefixed with the webhook's name. */
  auditAnnotations?: Record<string, string>;
  /** Messages that the client gets as Warning headers. */
  warnings?: string[];
}

// The options of each verb, out of a request's query or the body of a DELETE,
// and what upstream refuses of them (k8s.io/apimachinery/pkg/apis/meta/v1/validation
// and .../internalversion/validation): 400 for what can't be read, 422 for what
// can't be meant.
import { DecodeError, decodeJson } from "../../api/codec/json.ts";
import { messageSchema } from "../../api/schema.ts";
import { badRequest, invalid } from "../../api/status.ts";
import { Errors } from "../../api/validation/errors.ts";
import type { ListOptions, PatchType, WatchOptions } from "../../client/transport.ts";
import type { RequestContext } from "../model/request.ts";
import type { Body } from "../registry/body.ts";
import { checkDryRun, type DeleteOptions } from "../registry/delete.ts";

/** As Go's URL conversion has it: whatever is there and does not say no. */
const isTrue = (value: string | null): boolean => value !== null && value !== "0" && value.toLowerCase() !== "false";

function integer(q: URLSearchParams, name: string): number | undefined {
  const text = q.get(name);
  if (text === null || text === "") return undefined;
  if (!/^[+-]?\d+$/.test(text)) throw badRequest(`strconv.ParseInt: parsing ${JSON.stringify(text)}: invalid syntax`);
  return Number(text);
}

const optional = <K extends string, V>(key: K, value: V | undefined | null) =>
  value === undefined || value === null ? {} : ({ [key]: value } as Record<K, V>);

function refuse(kind: string, errors: Errors): void {
  if (errors.list.length) throw invalid({ group: "meta.k8s.io", kind }, "", errors.list);
}

export const wantsWatch = (q: URLSearchParams): boolean => isTrue(q.get("watch"));

const EXACT = "Exact";
const NOT_OLDER = "NotOlderThan";
const MATCH_FIELD = "resourceVersionMatch";

/** What a list and a watch are asked alike. */
function selection(q: URLSearchParams): Pick<ListOptions, "labelSelector" | "fieldSelector" | "shardSelector" | "resourceVersion"> {
  return {
    ...optional("labelSelector", q.get("labelSelector")),
    ...optional("fieldSelector", q.get("fieldSelector")),
    ...optional("shardSelector", q.get("shardSelector")),
    ...optional("resourceVersion", q.get("resourceVersion")),
  };
}

export function listOptions(q: URLSearchParams): ListOptions {
  if (q.size === 0) return {};
  const errors = new Errors();
  const match = q.get(MATCH_FIELD);
  if (match) {
    if (!q.get("resourceVersion")) errors.forbidden(MATCH_FIELD, "resourceVersionMatch is forbidden unless resourceVersion is provided");
    if (q.get("continue")) errors.forbidden(MATCH_FIELD, "resourceVersionMatch is forbidden when continue is provided");
    if (match !== EXACT && match !== NOT_OLDER) errors.notSupported(MATCH_FIELD, match, [EXACT, NOT_OLDER, ""]);
    if (match === EXACT && q.get("resourceVersion") === "0")
      errors.forbidden(MATCH_FIELD, 'resourceVersionMatch "exact" is forbidden for resourceVersion "0"');
  }
  if (q.has("sendInitialEvents")) errors.forbidden("sendInitialEvents", "sendInitialEvents is forbidden for list");
  refuse("ListOptions", errors);
  integer(q, "timeoutSeconds");
  return {
    ...selection(q),
    ...optional("resourceVersionMatch", (match || undefined) as ListOptions["resourceVersionMatch"]),
    ...optional("limit", Math.max(integer(q, "limit") ?? 0, 0) || undefined),
    ...optional("continue", q.get("continue")),
  };
}

export function watchOptions(q: URLSearchParams): WatchOptions {
  const errors = new Errors();
  const match = q.get(MATCH_FIELD);
  const initial = q.get("sendInitialEvents");
  if (initial !== null && match !== NOT_OLDER)
    errors.forbidden(MATCH_FIELD, `sendInitialEvents requires setting resourceVersionMatch to ${NOT_OLDER}`);
  if (match) {
    if (initial === null) errors.forbidden(MATCH_FIELD, "resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided");
    if (match !== NOT_OLDER) errors.notSupported(MATCH_FIELD, match, [NOT_OLDER]);
    if (q.get("continue")) errors.forbidden(MATCH_FIELD, "resourceVersionMatch is forbidden when continue is provided");
  }
  refuse("ListOptions", errors);
  integer(q, "limit");
  return {
    ...selection(q),
    ...optional("resourceVersionMatch", (match || undefined) as WatchOptions["resourceVersionMatch"]),
    ...optional("timeoutSeconds", integer(q, "timeoutSeconds")),
    ...(isTrue(q.get("allowWatchBookmarks")) ? { allowWatchBookmarks: true } : {}),
    ...(initial === null ? {} : { sendInitialEvents: isTrue(initial) }),
  };
}

const validations = ["", "Ignore", "Strict", "Warn"];
const LONGEST_MANAGER = 128;
/** What Go's unicode.IsPrint takes: of blanks the ordinary one alone. */
const UNPRINTABLE = /[^\p{L}\p{M}\p{N}\p{P}\p{S} ]/u;

function checkManager(manager: string, errors: Errors): void {
  if (Buffer.byteLength(manager) > LONGEST_MANAGER) errors.tooLong("fieldManager", LONGEST_MANAGER);
  let at = 0;
  for (const c of manager) {
    if (UNPRINTABLE.test(c)) {
      const code = `U+${c.codePointAt(0)!.toString(16).toUpperCase().padStart(4, "0")}`;
      errors.invalid("fieldManager", manager, `invalid character ${code} (at position ${at})`);
    }
    at += Buffer.byteLength(c);
  }
}

type WriteOptions = Pick<RequestContext, "dryRun" | "fieldManager" | "fieldValidation" | "force">;

/**
 * CreateOptions, UpdateOptions or PatchOptions.
 * @param patch of a PATCH
 * @param userAgent names the manager of the fields where the request does not; an apply has to
 */
export function writeOptions(
  kind: "CreateOptions" | "UpdateOptions" | "PatchOptions",
  q: URLSearchParams,
  userAgent: string,
  patch?: PatchType,
): WriteOptions {
  const errors = new Errors();
  const manager = q.get("fieldManager") ?? "";
  const dryRun = q.getAll("dryRun");
  const validation = q.get("fieldValidation") ?? "";
  if (patch === "apply" && !manager) errors.required("fieldManager", "is required for apply patch");
  if (patch && patch !== "apply" && q.has("force")) errors.forbidden("force", "may not be specified for non-apply patch");
  if (manager) checkManager(manager, errors);
  checkDryRun(dryRun, errors);
  if (!validations.includes(validation)) errors.notSupported("fieldValidation", validation, validations);
  refuse(kind, errors);
  return {
    dryRun: dryRun.length > 0,
    fieldManager: manager || agentName(userAgent) || "unknown",
    fieldValidation: (validation || "Warn") as WriteOptions["fieldValidation"],
    ...(patch === "apply" ? { force: isTrue(q.get("force")) } : {}),
  };
}

/** kubectl names itself "kubectl/v1.32.0 (linux/amd64) …"; what stands before the slash owns the fields. */
function agentName(userAgent: string): string {
  let name = "";
  for (const c of userAgent.split("/", 1)[0]!)
    if (!UNPRINTABLE.test(c)) {
      if (Buffer.byteLength(name + c) > LONGEST_MANAGER) break;
      name += c;
    }
  return name;
}

const deleteOptionsSchema = messageSchema("k8s.io.apimachinery.pkg.apis.meta.v1.DeleteOptions");

/** DeleteOptions come in the body, or in the query of a DELETE without one; dryRun is heeded in either. */
export function deleteOptions(q: URLSearchParams, body?: Body): DeleteOptions {
  const options = body ? decodeDeleteOptions(body) : queryDeleteOptions(q);
  const dryRun = [...q.getAll("dryRun"), ...(options.dryRun ?? [])];
  return dryRun.length ? { ...options, dryRun } : options;
}

function queryDeleteOptions(q: URLSearchParams): DeleteOptions {
  const orphan = q.get("orphanDependents");
  const unsafe = q.get("ignoreStoreReadErrorWithClusterBreakingPotential");
  return {
    ...optional("gracePeriodSeconds", integer(q, "gracePeriodSeconds")),
    ...optional("propagationPolicy", q.get("propagationPolicy")),
    ...(orphan === null ? {} : { orphanDependents: isTrue(orphan) }),
    ...(unsafe === null ? {} : { ignoreStoreReadErrorWithClusterBreakingPotential: isTrue(unsafe) }),
  };
}

function decodeDeleteOptions({ value, duplicates }: Body): DeleteOptions {
  if (typeof value !== "object" || value === null || Array.isArray(value)) throw badRequest("the body of a DELETE must be a DeleteOptions");
  const { kind, apiVersion } = value as { kind?: unknown; apiVersion?: unknown };
  // Every group and version has the kind; another one was meant for another request.
  if (kind !== undefined && kind !== "" && kind !== "DeleteOptions")
    throw badRequest(
      `no kind ${JSON.stringify(kind)} is registered for version ${JSON.stringify(apiVersion ?? "")}: the body of a DELETE must be a DeleteOptions`,
    );
  try {
    return decodeJson(deleteOptionsSchema, value, { duplicates }).object as DeleteOptions;
  } catch (error) {
    if (error instanceof DecodeError) throw badRequest(`the body of a DELETE must be a DeleteOptions: ${error.message}`);
    throw error;
  }
}

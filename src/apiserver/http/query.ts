// Parses and validates each verb's options (k8s.io/apimachinery/pkg/apis/meta/v1/validation and
// .../internalversion/validation). Malformed options get 400, and invalid ones 422.

import { DecodeError, decodeJson } from "../../api/codec/json.ts";
import { decodeParameters } from "../../api/codec/query.ts";
import type { FeatureGates } from "../../api/features/gates.ts";
import { parseFieldSelector, parseLabelSelector } from "../../api/rules/selectors.ts";
import { messageSchema } from "../../api/schema.ts";
import { badRequest, invalid } from "../../api/status.ts";
import { ErrorList } from "../../api/validation/errors.ts";
import type { ListOptions, PatchType, WatchOptions } from "../../client/transport.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { Buffer } from "../../platform/buffer.ts";
import type { RequestContext } from "../model/request.ts";
import type { Body } from "../registry/body.ts";
import { checkDryRun, type DeleteOptions } from "../registry/delete.ts";
import { parseSelector } from "../registry/select.ts";

function throwIfInvalid(kind: string, errors: ErrorList): void {
  if (errors.list.length) throw invalid({ group: "meta.k8s.io", kind }, "", errors.list);
}

export const wantsWatch = (q: URLSearchParams): boolean =>
  decodeParameters(q, ["watch"]).watch === true;

const EXACT = "Exact";
const NOT_OLDER = "NotOlderThan";
const MATCH_FIELD = "resourceVersionMatch";

const selection = ["labelSelector", "fieldSelector", "shardSelector", "resourceVersion"] as const;
const listing = [
  "allowWatchBookmarks",
  MATCH_FIELD,
  "timeoutSeconds",
  "limit",
  "continue",
  "sendInitialEvents",
] as const;

/**
 * A malformed selector takes precedence, because upstream parses selectors before it validates the
 * options.
 */
function throwIfInvalidList(q: URLSearchParams, errors: ErrorList): void {
  if (errors.list.length === 0) return;
  const { labelSelector = "", fieldSelector = "" } = decodeParameters(q, selection);
  parseSelector(parseLabelSelector, labelSelector);
  parseSelector(parseFieldSelector, fieldSelector);
  throwIfInvalid("ListOptions", errors);
}

export function listOptions(q: URLSearchParams): ListOptions {
  if (q.size === 0) return {};
  const errors = new ErrorList();
  const selected = decodeParameters(q, selection);
  const {
    resourceVersionMatch: match,
    continue: token,
    limit = 0,
    sendInitialEvents,
  } = decodeParameters(q, listing);
  if (match) {
    if (!selected.resourceVersion)
      errors.forbidden(
        MATCH_FIELD,
        "resourceVersionMatch is forbidden unless resourceVersion is provided",
      );
    if (token)
      errors.forbidden(MATCH_FIELD, "resourceVersionMatch is forbidden when continue is provided");
    if (match !== EXACT && match !== NOT_OLDER)
      errors.notSupported(MATCH_FIELD, match, [EXACT, NOT_OLDER, ""], true);
    if (match === EXACT && selected.resourceVersion === "0")
      errors.forbidden(
        MATCH_FIELD,
        'resourceVersionMatch "exact" is forbidden for resourceVersion "0"',
      );
  }
  if (sendInitialEvents !== undefined)
    errors.forbidden("sendInitialEvents", "sendInitialEvents is forbidden for list");
  throwIfInvalidList(q, errors);
  return {
    ...selected,
    ...(match && { resourceVersionMatch: match as ListOptions["resourceVersionMatch"] }),
    ...(limit > 0 && { limit }),
    ...(token && { continue: token }),
  };
}

export function watchOptions(q: URLSearchParams, gates: FeatureGates): WatchOptions {
  const errors = new ErrorList();
  const {
    resourceVersionMatch: match,
    continue: token,
    limit: _,
    ...options
  } = decodeParameters(q, listing);
  const hasInitial = options.sendInitialEvents !== undefined;
  if (hasInitial && match !== NOT_OLDER)
    errors.forbidden(
      MATCH_FIELD,
      `sendInitialEvents requires setting resourceVersionMatch to ${NOT_OLDER}`,
    );
  if (hasInitial && !gates.enabled("WatchList"))
    errors.forbidden(
      "sendInitialEvents",
      "sendInitialEvents is forbidden for watch unless the WatchList feature gate is enabled",
    );
  if (match) {
    if (!hasInitial)
      errors.forbidden(
        MATCH_FIELD,
        "resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided",
      );
    if (match !== NOT_OLDER) errors.notSupported(MATCH_FIELD, match, [NOT_OLDER]);
    if (token)
      errors.forbidden(MATCH_FIELD, "resourceVersionMatch is forbidden when continue is provided");
  }
  throwIfInvalidList(q, errors);
  return {
    ...decodeParameters(q, selection),
    ...options,
    ...(match && { resourceVersionMatch: NOT_OLDER }),
  };
}

const validations = ["", "Ignore", "Strict", "Warn"];
const MAX_MANAGER_LENGTH = 128;
/** The complement of Go's unicode.IsPrint, whose only whitespace is the ASCII space. */
const UNPRINTABLE = /[^\p{L}\p{M}\p{N}\p{P}\p{S} ]/u;

function checkManager(manager: string, errors: ErrorList): void {
  if (Buffer.byteLength(manager) > MAX_MANAGER_LENGTH)
    errors.tooLong("fieldManager", MAX_MANAGER_LENGTH);
  let at = 0;
  for (const c of manager) {
    if (UNPRINTABLE.test(c)) {
      const code = `U+${c.codePointAt(0)!.toString(16).toUpperCase().padStart(4, "0")}`;
      errors.invalid("fieldManager", manager, `invalid character ${code} (at position ${at})`);
    }
    at += Buffer.byteLength(c);
  }
}

type WriteOptions = Pick<
  RequestContext,
  "dryRun" | "fieldManager" | "fieldValidation" | "sentOptions" | "force"
>;

/**
 * Parses CreateOptions, UpdateOptions or PatchOptions.
 * @param userAgent supplies the default field manager, except for an apply
 */
export function writeOptions(
  kind: "CreateOptions" | "UpdateOptions" | "PatchOptions",
  q: URLSearchParams,
  userAgent: string,
  patch?: PatchType,
): WriteOptions {
  const errors = new ErrorList();
  const options = decodeParameters(q, ["fieldManager", "dryRun", "fieldValidation", "force"]);
  const {
    fieldManager: manager = "",
    dryRun = [],
    fieldValidation: validation = "",
    force,
  } = options;
  if (patch === "apply" && !manager) errors.required("fieldManager", "is required for apply patch");
  if (patch && patch !== "apply" && force !== undefined)
    errors.forbidden("force", "may not be specified for non-apply patch");
  if (manager) checkManager(manager, errors);
  checkDryRun(dryRun, errors);
  if (!validations.includes(validation))
    errors.notSupported("fieldValidation", validation, validations);
  throwIfInvalid(kind, errors);
  return {
    dryRun: dryRun.length > 0,
    fieldManager: manager || agentName(userAgent) || "unknown",
    fieldValidation: (validation || "Warn") as WriteOptions["fieldValidation"],
    sentOptions: { fieldManager: manager, fieldValidation: validation },
    ...(patch === "apply" ? { force: force === true } : {}),
  };
}

/** The default field manager is the User-Agent up to the first slash, such as "kubectl". */
function agentName(userAgent: string): string {
  let name = "";
  for (const c of userAgent.split("/", 1)[0]!)
    if (!UNPRINTABLE.test(c)) {
      if (Buffer.byteLength(name + c) > MAX_MANAGER_LENGTH) break;
      name += c;
    }
  return name;
}

const deleteOptionsSchema = messageSchema("k8s.io.apimachinery.pkg.apis.meta.v1.DeleteOptions");

/** Reads DeleteOptions from the body, or else from the query. dryRun is honored in both. */
export function deleteOptions(q: URLSearchParams, body?: Body): DeleteOptions {
  const options = body ? decodeDeleteOptions(body) : queryDeleteOptions(q);
  const dryRun = [...q.getAll("dryRun"), ...(options.dryRun ?? [])];
  return dryRun.length ? { ...options, dryRun } : options;
}

function queryDeleteOptions(q: URLSearchParams): DeleteOptions {
  const { uid, resourceVersion, ...options } = decodeParameters(q, [
    "gracePeriodSeconds",
    "propagationPolicy",
    "orphanDependents",
    "ignoreStoreReadErrorWithClusterBreakingPotential",
    "uid",
    "resourceVersion",
  ]);
  return uid || resourceVersion
    ? {
        ...options,
        preconditions: { ...(uid && { uid }), ...(resourceVersion && { resourceVersion }) },
      }
    : options;
}

function decodeDeleteOptions({ value, duplicates }: Body): DeleteOptions {
  // Go decodes null, and so an empty YAML document, as a value without fields.
  if (value === null || value === undefined) return {};
  if (typeof value !== "object" || Array.isArray(value))
    throw badRequest("the body of a DELETE must be a DeleteOptions");
  const { kind, apiVersion } = value as { kind?: unknown; apiVersion?: unknown };
  // DeleteOptions exists in every group and version, so only the kind is checked.
  if ((kind ?? "") !== "" && kind !== "DeleteOptions")
    throw badRequest(
      `no kind ${stringifyJson(kind)} is registered for version ${stringifyJson(apiVersion ?? "")}: the body of a DELETE must be a DeleteOptions`,
    );
  try {
    return decodeJson(deleteOptionsSchema, value, { duplicates }).object as DeleteOptions;
  } catch (error) {
    if (error instanceof DecodeError)
      throw badRequest(`the body of a DELETE must be a DeleteOptions: ${error.message}`);
    throw error;
  }
}

// Answers AdmissionReviews with an operator's `validate` and `default`.
import { deepEqual, isObject } from "../../api/equal.ts";
import type { AdmissionResponse, AdmissionReview } from "../../api/gen/admission/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { Buffer } from "../../platform/buffer.ts";
import { logger } from "../../platform/log.ts";
import type { Client } from "../client.ts";
import type { Webhook } from "../installation.ts";
import type { Stored } from "../object-types.ts";
import { editable } from "../results.ts";
import type { AdmissionTools, Operator } from "./definition.ts";
import { missingPermissionOf } from "./permissions.ts";

type Verdict = Omit<AdmissionResponse, "uid">;

/** The JSON patch from one value to another. */
function patchBetween(before: unknown, after: unknown, path = ""): object[] {
  if (deepEqual(before, after)) return [];
  if (after === undefined) return [{ op: "remove", path }];
  if (!isObject(before) || !isObject(after)) return [{ op: "add", path, value: after }];
  return Object.keys({ ...before, ...after }).flatMap((name) => {
    const escaped = name.replaceAll("~", "~0").replaceAll("/", "~1");
    return patchBetween(before[name], after[name], `${path}/${escaped}`);
  });
}

/**
 * Whether an update changes only what controllers keep in order. An object that is older than a
 * rule must still be able to lose its finalizers, and to move to a new version.
 */
function isBookkeeping(object: KubeObject, old: KubeObject | undefined): boolean {
  const ignored = { finalizers: [], ownerReferences: [], managedFields: [], resourceVersion: "" };
  const content = (each: KubeObject): object => ({
    ...each,
    metadata: { ...each.metadata, ...ignored },
  });
  return old !== undefined && deepEqual(content(object), content(old));
}

async function validated(
  operator: Operator<KubeObject>,
  object: KubeObject,
  tools: AdmissionTools<KubeObject>,
): Promise<Verdict> {
  const result = await operator.validate!(object, tools);
  const problems = [result ?? []].flat().filter((problem) => problem !== "");
  if (problems.length === 0) return { allowed: true };
  if (!problems.every((problem) => typeof problem === "string"))
    throw new TypeError("it must return nothing to accept the object, or strings that say why not");
  return {
    allowed: false,
    status: { metadata: {}, code: 403, reason: "Forbidden", message: problems.join("; ") },
  };
}

async function defaulted(
  operator: Operator<KubeObject>,
  object: KubeObject,
  tools: AdmissionTools<KubeObject>,
): Promise<Verdict> {
  const edited = editable(object);
  const result: unknown = await operator.default!(edited, tools);
  if (isObject(result) && "metadata" in result && !Object.is(result, edited))
    throw new TypeError("it must change its argument, and not return a copy");
  const patch = patchBetween(object, edited);
  if (patch.length === 0) return { allowed: true };
  const encoded = Buffer.from(stringifyJson(patch)).toString("base64");
  return { allowed: true, patchType: "JSONPatch", patch: encoded };
}

export const admissionWebhook =
  (client: Client, operator: Operator<KubeObject>, hook: "validate" | "default"): Webhook =>
  async (review): Promise<AdmissionReview> => {
    const request = (review as AdmissionReview).request!;
    const object = request.object as KubeObject;
    const old = (request.oldObject ?? undefined) as Stored<KubeObject> | undefined;
    const warnings: string[] = [];
    const tools: AdmissionTools<KubeObject> = {
      client,
      old,
      user: request.userInfo,
      warn: (message) => void warnings.push(message),
    };
    let verdict: Verdict = { allowed: true };
    try {
      if (!isBookkeeping(object, old))
        verdict = await (hook === "validate" ? validated : defaulted)(operator, object, tools);
    } catch (error) {
      logger(client.name).error(`Failed to run ${hook}; denying the request`, error, {
        kind: operator.of.kind,
        name: object.metadata.name,
      });
      const cause = missingPermissionOf(error, client, operator) ?? error;
      verdict = {
        allowed: false,
        status: { metadata: {}, code: 500, message: `${hook} failed: ${cause}` },
      };
    }
    const response = { uid: request.uid, ...verdict, warnings };
    return { apiVersion: "admission.k8s.io/v1", kind: "AdmissionReview", response };
  };

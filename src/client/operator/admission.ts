// Answers an operator's AdmissionReviews.
import { deepEqual, isObject } from "../../api/equal.ts";
import type {
  AdmissionRequest,
  AdmissionResponse,
  AdmissionReview,
} from "../../api/gen/admission/v1.ts";
import { apiVersion, type KubeObject } from "../../api/object.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { Buffer } from "../../platform/buffer.ts";
import { logger } from "../../platform/log.ts";
import type { Client } from "../client.ts";
import { versionsOf } from "../custom-resource.ts";
import type { Webhook } from "../installation.ts";
import type { Stored } from "../object-types.ts";
import { editable } from "../results.ts";
import { applyProblemOf, withoutDroppedFields } from "./applied.ts";
import { convertedTo } from "./conversion.ts";
import type { AdmissionTools, Operator } from "./definition.ts";
import type { Hook } from "./layout.ts";
import { withEmptied } from "./partial-objects.ts";
import { missingPermissionOf } from "./permissions.ts";
import { settled, writeProblemOf } from "./protection.ts";
import { removalProblemOf } from "./removal.ts";
import { type Write, writeOf } from "./scale.ts";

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

function changeTo(object: KubeObject, edited: unknown): Verdict {
  const patch = patchBetween(object, edited);
  if (patch.length === 0) return { allowed: true };
  const encoded = Buffer.from(stringifyJson(patch)).toString("base64");
  return { allowed: true, patchType: "JSONPatch", patch: encoded };
}

const verdictFor = (problem: string | undefined): Verdict =>
  problem
    ? { allowed: false, status: { metadata: {}, code: 403, reason: "Forbidden", message: problem } }
    : { allowed: true };

async function validated(
  operator: Operator<KubeObject>,
  object: KubeObject,
  tools: AdmissionTools<KubeObject>,
): Promise<Verdict> {
  const result = await operator.validate!(object, tools);
  const problems = [result ?? []].flat().filter((problem) => problem !== "");
  if (!problems.every((problem) => typeof problem === "string"))
    throw new TypeError("it must return nothing to accept the object, or strings that say why not");
  return verdictFor(problems.join("; "));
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
  return changeTo(object, edited);
}

/**
 * Whether an update changes only what controllers keep in order. An object that is older than a
 * rule must still be able to lose its finalizers, and to move to a new version.
 */
function isBookkeeping({ object, old }: Write): boolean {
  const ignored = { finalizers: [], ownerReferences: [], managedFields: [], resourceVersion: "" };
  const content = (each: KubeObject): object => ({
    ...each,
    metadata: { ...each.metadata, ...ignored },
  });
  return old !== undefined && deepEqual(content(object), content(old));
}

async function verdictOf(
  client: Client,
  operator: Operator<KubeObject>,
  hook: Hook,
  request: AdmissionRequest,
  warn: (message: string) => void,
): Promise<Verdict> {
  const { of } = operator;
  if (hook === "remove") return verdictFor(await removalProblemOf(client, of));
  const write = await writeOf(client, of, request);
  if (hook === "protect") return verdictFor(writeProblemOf(of, write));
  if (hook === "apply") {
    const { schema } = versionsOf(of).find(({ name }) => name === request.resource.version)!;
    const part = request.subResource === "status" ? "status" : "spec";
    const { fieldManager } = (request.options ?? {}) as { fieldManager?: string };
    // Where only hidden fields remain, an apply leaves a null, which the schema would refuse.
    const filled = { ...write, object: withEmptied(write.object, schema) };
    const object = withoutDroppedFields(of, filled, part, fieldManager);
    const result = applyProblemOf(write, part) ?? settled(of, { ...write, object });
    return typeof result === "string" ? verdictFor(result) : changeTo(write.object, result);
  }
  if (isBookkeeping(write)) return { allowed: true };
  const inOwnVersion = (object: KubeObject): KubeObject =>
    request.resource.version === of.version ? object : convertedTo(of, object, apiVersion(of));
  const old = (write.old && inOwnVersion(write.old)) as Stored<KubeObject> | undefined;
  const tools: AdmissionTools<KubeObject> = { client, old, user: request.userInfo, warn };
  return await (hook === "validate" ? validated : defaulted)(
    operator,
    inOwnVersion(write.object),
    tools,
  );
}

export const admissionWebhook =
  (client: Client, operator: Operator<KubeObject>, hook: Hook): Webhook =>
  async (review): Promise<AdmissionReview> => {
    const request = (review as AdmissionReview).request!;
    const warnings: string[] = [];
    let verdict: Verdict;
    try {
      verdict = await verdictOf(
        client,
        operator,
        hook,
        request,
        (message) => void warnings.push(message),
      );
    } catch (error) {
      logger(client.name).error(`Failed to run ${hook}; denying the request`, error, {
        kind: operator.of.kind,
        name: request.name,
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

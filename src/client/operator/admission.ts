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
import { applyProblemOf } from "./applied.ts";
import { convertedTo } from "./conversion.ts";
import type { AdmissionTools, Operator } from "./definition.ts";
import { type Hook, standInOf } from "./layout.ts";
import { withEmptied } from "./partial-objects.ts";
import { missingPermissionOf } from "./permissions.ts";
import { isBookkeeping, lossProblemOf } from "./protection.ts";
import { removalProblemOf } from "./removal.ts";
import { writeOf } from "./scale.ts";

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
  if (hook === "protect") return verdictFor(lossProblemOf(of, write));
  if (hook === "apply") {
    const problem = applyProblemOf(write, request.subResource === "status" ? "status" : "spec");
    const { schema } = versionsOf(of).find(({ name }) => name === request.resource.version)!;
    // Where only hidden fields remain, it leaves a null, which the schema would refuse.
    return problem
      ? verdictFor(problem)
      : changeTo(write.object, withEmptied(write.object, schema));
  }
  // The hook "protect" refuses a stand-in, and knows why.
  if (isBookkeeping(write) || (versionsOf(of).length > 1 && standInOf(write.object)))
    return { allowed: true };
  const inOwnVersion = (object: KubeObject): KubeObject =>
    request.resource.version === of.version ? object : convertedTo(of, object, apiVersion(of));
  const isOldKnown = write.old && standInOf(write.old) !== "Failed";
  const old = (isOldKnown ? inOwnVersion(write.old!) : undefined) as Stored<KubeObject> | undefined;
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

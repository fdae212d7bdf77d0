// Calls a CRD's conversion webhook, and verifies its response.

import { deepEqual } from "../../../api/equal.ts";
import type {
  ConversionReview,
  CustomResourceDefinition,
  WebhookConversion,
} from "../../../api/gen/apiextensions/v1.ts";
import { type KubeObject, parseApiVersion } from "../../../api/object.ts";
import { unknownError } from "../../../api/status.ts";
import { ErrorList } from "../../../api/validation/errors.ts";
import { validateAnnotations, validateLabels } from "../../../api/validation/meta.ts";
import { stringifyJson } from "../../../platform/bigint-json.ts";
import { randomUUID } from "../../../platform/uuid.ts";

/** Sends a ConversionReview to the webhook, and resolves with the response. */
export type SendReview = (webhook: WebhookConversion, review: ConversionReview) => Promise<unknown>;

const versions: readonly string[] = ["v1", "v1beta1"];

export class Converter {
  readonly #webhook: WebhookConversion;
  readonly #sendReview: SendReview;

  constructor({ spec }: CustomResourceDefinition, sendReview: SendReview) {
    this.#webhook = spec.conversion!.webhook!;
    this.#sendReview = sendReview;
  }

  /**
   * Converts objects, preserving their order. Rejects if the webhook fails or its response is
   * invalid.
   */
  async convert(objects: readonly KubeObject[], desiredAPIVersion: string): Promise<KubeObject[]> {
    if (objects.length === 0) return [];
    const { apiVersion = "", kind = "" } = objects[0]!;
    const what = `conversion webhook for ${apiVersion}, Kind=${kind}`;
    const fail = (why: string): never => {
      throw unknownError(`${what} ${why}`);
    };
    const review = this.#webhook.conversionReviewVersions.find((v) => versions.includes(v));
    if (!review) throw unknownError("no supported conversion review versions");
    const version = `apiextensions.k8s.io/${review}`;
    const uid = randomUUID();
    const request = {
      kind: "ConversionReview",
      apiVersion: version,
      request: { uid, desiredAPIVersion, objects: [...objects] },
    };
    const answer = await this.#sendReview(this.#webhook, request).catch((error: Error) =>
      fail(`failed: ${error.message}`),
    );
    const converted = convertedIn(answer as ConversionReview, version, uid);
    if (typeof converted === "string") return fail(`failed: ${converted}`);
    if (converted.length !== objects.length)
      return fail(`returned ${converted.length} objects, expected ${objects.length}`);
    return converted.map((object, i) => {
      const reject = (why: string) =>
        fail(
          `returned invalid ${objects.length > 1 ? `converted object at index ${i}` : "object"}: ${why}`,
        );
      return verifyConverted(objects[i]!, object as KubeObject, desiredAPIVersion, reject);
    });
  }
}

/** A response's converted objects, or an error message. */
function convertedIn(
  answer: ConversionReview | null,
  version: string,
  uid: string,
): unknown[] | string {
  const { apiVersion = "", kind = "", response } = answer ?? {};
  const formatGvk = (v: string, k: string) => `${v}, Kind=${k}`;
  // A v1beta1 response need not have a kind and apiVersion.
  const strict = version.endsWith("/v1");
  if (strict && (apiVersion !== version || kind !== "ConversionReview"))
    return `expected webhook response of ${formatGvk(version, "ConversionReview")}, got ${formatGvk(apiVersion, kind)}`;
  if (!response) return "no response provided";
  if (strict && response.uid !== uid)
    return `expected response.uid=${JSON.stringify(uid)}, got ${stringifyJson(response.uid ?? "")}`;
  const { status = "", message } = response.result ?? {};
  if (status !== "Success")
    return message || `response.result.status was '${status}', not 'Success'`;
  return response.convertedObjects ?? [];
}

type Reject = (why: string) => never;

/**
 * Validates a converted object and restores its original metadata. A webhook may change only labels
 * and annotations.
 */
function verifyConverted(
  original: KubeObject,
  converted: KubeObject,
  apiVersion: string,
  reject: Reject,
): KubeObject {
  if (converted?.apiVersion !== apiVersion) {
    const formatGroupVersion = (text = "") =>
      text === "" ? "" : `${parseApiVersion(text).group}/${parseApiVersion(text).version}`;
    return reject(
      `invalid groupVersion (expected ${formatGroupVersion(apiVersion)}, received ${formatGroupVersion(converted?.apiVersion)})`,
    );
  }
  const requireSame = (what: string, before = "", after = "") => {
    if (before !== after) reject(`must have the same ${what}: ${before} != ${after}`);
  };
  requireSame("kind", original.kind, converted.kind);
  const { metadata } = converted;
  if (metadata === undefined) return reject("missing metadata in converted object");
  requireSame("name", original.metadata.name, metadata.name);
  requireSame("namespace", original.metadata.namespace, metadata.namespace);
  requireSame("UID", original.metadata.uid, metadata.uid);
  const next = { ...original.metadata };
  for (const [field, check] of [
    ["labels", validateLabels],
    ["annotations", validateAnnotations],
  ] as const) {
    const map = metadata[field];
    if (!map) {
      delete next[field];
      continue;
    }
    for (const [key, value] of Object.entries(map))
      if (typeof value !== "string")
        reject(
          `metadata.${field}[${key}] must be a string, but is ${typeof value} in converted object`,
        );
    const errors = new ErrorList();
    if (!deepEqual(map, original.metadata[field])) check(map, `metadata.${field}`, errors);
    const [first] = errors.list;
    if (first) reject(`${first.field}: ${first.message}`);
    next[field] = map;
  }
  return { ...converted, metadata: next };
}

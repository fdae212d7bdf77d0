// Webhooks whose real calls keep failing. A dry run misses those of other resources and namespaces,
// and those whose failures are ignored.
import type { KubeObject } from "../../api/object.ts";
import { WEBHOOK_FAILURES_PATH, type WebhookFailure } from "../../api/rules/webhook-failures.ts";
import { isNotFound } from "../../api/status.ts";
import type { HttpTransport } from "../../client/http.ts";
import { builtin } from "../../client/resources.ts";
import { type Problem, problem } from "../model/problems.ts";
import { find, fromCache } from "./probes.ts";

/** Whether the webhook is still configured as it was when it failed. */
async function isCurrent(api: HttpTransport, failure: WebhookFailure): Promise<boolean> {
  const { kind, name, uid, generation } = failure;
  const target =
    kind === "CustomResourceDefinition"
      ? builtin(`apiextensions.k8s.io/v1/${kind}`)
      : builtin(`admissionregistration.k8s.io/v1/${kind}`);
  const found = await find<KubeObject>(api, { ...target, name }, fromCache);
  return found?.metadata.uid === uid && found?.metadata.generation === generation;
}

/** Returns the `known` problems, and one for each failing webhook that they do not cover. */
export async function withWebhookFailures(
  api: HttpTransport,
  known: readonly Problem[],
): Promise<Problem[]> {
  const failures = await api.raw(WEBHOOK_FAILURES_PATH).catch((error: unknown) => {
    // The API server is not kubun's.
    if (isNotFound(error)) return [];
    throw error;
  });
  const problems = (failures as WebhookFailure[]).map(async (failure) => {
    const { kind, name, webhook, count, error } = failure;
    const isKnown = known.some(({ subject }) => subject.split(" or ").includes(`${kind} ${name}`));
    if (isKnown || !(await isCurrent(api, failure))) return [];
    const subject = webhook ? `webhook ${webhook}` : "conversion webhook";
    const why = `its last ${count} calls failed: ${error}`;
    return [problem("WebhookFailing", `${subject} of ${kind} ${name}`, why)];
  });
  return [...known, ...(await Promise.all(problems)).flat()];
}

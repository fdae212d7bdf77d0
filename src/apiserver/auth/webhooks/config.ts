// Parses and validates the AuthorizationConfiguration file passed to --authorization-config
// (k8s.io/apiserver/pkg/apis/apiserver).

import { parseDuration } from "../../../api/codec/time.ts";
import type { Shape } from "../../../api/config/shape.ts";
import { dns1123Subdomain } from "../../../api/names.ts";
import { aggregateMessages } from "../../../api/status.ts";
import { ErrorList } from "../../../api/validation/errors.ts";
import { type ConfigKind, readConfig } from "../../model/config-file.ts";

export interface WebhookConfig {
  readonly timeout: string;
  /** Absent or zero means the default. */
  readonly authorizedTTL?: string;
  readonly unauthorizedTTL?: string;
  readonly cacheAuthorizedRequests?: boolean;
  readonly cacheUnauthorizedRequests?: boolean;
  readonly subjectAccessReviewVersion: string;
  readonly matchConditionSubjectAccessReviewVersion?: string;
  /** The decision if the webhook fails. */
  readonly failurePolicy: "NoOpinion" | "Deny";
  readonly connectionInfo: { readonly type: string; readonly kubeConfigFile?: string };
  readonly matchConditions?: readonly { readonly expression: string }[];
}

export interface AuthorizerConfig {
  readonly type: string;
  readonly name: string;
  readonly webhook?: WebhookConfig;
}

const webhook: Shape = {
  timeout: "duration",
  authorizedTTL: "duration",
  unauthorizedTTL: "duration",
  cacheAuthorizedRequests: "boolean",
  cacheUnauthorizedRequests: "boolean",
  subjectAccessReviewVersion: "string",
  matchConditionSubjectAccessReviewVersion: "string",
  failurePolicy: "string",
  connectionInfo: { type: "string", kubeConfigFile: "string" },
  matchConditions: [{ expression: "string" }],
};

const kind: ConfigKind = {
  kind: "AuthorizationConfiguration",
  group: "apiserver.config.k8s.io",
  versions: ["v1", "v1beta1", "v1alpha1"],
  fields: { authorizers: [{ type: "string", name: "string", webhook }] },
};

/** Nanoseconds. */
const MAX_TIMEOUT = 30e9;

const types = ["AlwaysAllow", "AlwaysDeny", "Node", "RBAC", "Webhook"];

/** Parses and validates the file. Throws an Error that lists all problems. */
export function parseAuthorizationConfig(text: string): readonly AuthorizerConfig[] {
  const { authorizers = [] } = readConfig<{ authorizers?: readonly AuthorizerConfig[] }>(
    text,
    kind,
  );
  const errors = new ErrorList();
  if (authorizers.length === 0)
    errors.required("authorizers", "at least one authorization mode must be defined");
  for (const [i, a] of authorizers.entries()) {
    const at = `authorizers[${i}]`;
    const before = authorizers.slice(0, i);
    if (!a.type) errors.required(`${at}.type`);
    else if (!types.includes(a.type)) errors.notSupported(`${at}.type`, a.type, types);
    else if (a.type !== "Webhook" && before.some((b) => b.type === a.type))
      errors.duplicate(`${at}.type`, a.type);
    if (!a.name) errors.required(`${at}.name`);
    else if (before.some((b) => b.name === a.name)) errors.duplicate(`${at}.name`, a.name);
    else errors.invalidEach(`${at}.name`, a.name, dns1123Subdomain(a.name));
    if (a.type !== "Webhook" && a.webhook)
      errors.invalid(`${at}.webhook`, "non-null", "may only be specified when type=Webhook");
    else if (a.type === "Webhook" && !a.webhook)
      errors.required(`${at}.webhook`, "required when type=Webhook");
    else if (a.webhook) checkWebhook(a.webhook, at, errors);
  }
  const messages = errors.list.map(({ field, message }) => `${field}: ${message}`);
  if (messages.length > 0) throw new Error(aggregateMessages(messages));
  return authorizers;
}

function checkWebhook(c: WebhookConfig, at: string, errors: ErrorList): void {
  const timeout = parseDuration(c.timeout ?? "0s");
  if (timeout === 0) errors.required(`${at}.timeout`);
  else if (timeout > MAX_TIMEOUT)
    errors.invalid(`${at}.timeout`, c.timeout, "must be > 0s and <= 30s");
  const choices = [
    ["subjectAccessReviewVersion", ["v1", "v1beta1"]],
    ["failurePolicy", ["NoOpinion", "Deny"]],
  ] as const;
  for (const [key, allowed] of choices)
    if (!c[key]) errors.required(`${at}.${key}`);
    else if (!(allowed as readonly string[]).includes(c[key]))
      errors.notSupported(`${at}.${key}`, c[key], allowed, true);
  const {
    matchConditionSubjectAccessReviewVersion: version,
    matchConditions = [],
    connectionInfo: { type, kubeConfigFile } = {},
  } = c;
  const field = `${at}.matchConditionSubjectAccessReviewVersion`;
  if (!version && matchConditions.length)
    errors.required(field, "required if match conditions are specified");
  if (version && version !== "v1") errors.notSupported(field, version, ["v1"]);
  if (!type) errors.required(`${at}.connectionInfo.type`);
  else if (type !== "KubeConfigFile")
    errors.notSupported(`${at}.connectionInfo.type`, type, ["KubeConfigFile"]);
  else if (!kubeConfigFile) errors.required(`${at}.connectionInfo.kubeConfigFile`);
  else if (!kubeConfigFile.startsWith("/"))
    errors.invalid(
      `${at}.connectionInfo.kubeConfigFile`,
      kubeConfigFile,
      "must be an absolute path",
    );
}

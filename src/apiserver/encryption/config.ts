// Parses the EncryptionConfiguration file passed to --encryption-provider-config, and validates it
// with upstream's rules (k8s.io/apiserver/pkg/apis/apiserver/validation).

import { parseDuration } from "../../api/codec/time.ts";
import type { Shape } from "../../api/config/shape.ts";
import { aggregateMessages } from "../../api/status.ts";
import { ErrorList } from "../../api/validation/errors.ts";
import { type ConfigKind, readConfig } from "../model/config-file.ts";

export interface Key {
  readonly name: string;
  /** Base64. */
  readonly secret: string;
}

export interface KmsConfig {
  readonly apiVersion: string;
  readonly name: string;
  /** "unix:///run/kms.sock" */
  readonly endpoint: string;
  readonly cachesize?: number;
  readonly timeout?: string;
}

export interface Provider {
  readonly aesgcm?: { readonly keys: readonly Key[] };
  readonly aescbc?: { readonly keys: readonly Key[] };
  readonly secretbox?: { readonly keys: readonly Key[] };
  readonly identity?: object;
  readonly kms?: KmsConfig;
}

export interface ResourceRule {
  /** "secrets", "widgets.example.com", "*.apps", "*." for the core group, "*.*". */
  readonly resources: readonly string[];
  /** The first provider encrypts. All providers can decrypt. */
  readonly providers: readonly Provider[];
}

export interface EncryptionConfig {
  readonly resources: readonly ResourceRule[];
}

const keys: Shape = { keys: [{ name: "string", secret: "string" }] };
const provider: Shape = {
  aesgcm: keys,
  aescbc: keys,
  secretbox: keys,
  identity: {},
  kms: {
    apiVersion: "string",
    name: "string",
    endpoint: "string",
    cachesize: "number",
    timeout: "duration",
  },
};
const kind: ConfigKind = {
  kind: "EncryptionConfiguration",
  group: "apiserver.config.k8s.io",
  versions: ["v1"],
  aliases: [{ apiVersion: "v1", kind: "EncryptionConfig" }],
  fields: { resources: [{ resources: ["string"], providers: [provider] }] },
};

export interface GroupResource {
  readonly group: string;
  readonly resource: string;
}

/** Splits "widgets.example.com" at its first dot. */
export function parseGroupResource(text: string): GroupResource {
  const dot = text.indexOf(".");
  return dot < 0
    ? { group: "", resource: text }
    : { group: text.slice(dot + 1), resource: text.slice(0, dot) };
}

const BASE64 = /^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/;

const keyLengths: Readonly<Record<string, readonly number[]>> = {
  aesgcm: [16, 24, 32],
  aescbc: [16, 24, 32],
  secretbox: [32],
};

/** Parses and validates the file. Throws an Error that lists all problems. */
export function parseEncryptionConfig(text: string): EncryptionConfig {
  const config = readConfig<EncryptionConfig>(text, kind);
  const errors = new ErrorList();
  if (!config.resources?.length) errors.required("resources", "at least one resources is required");
  const kmsNames = new Set<string>();
  for (const [i, { resources = [], providers = [] }] of (config.resources ?? []).entries()) {
    const at = `resources[${i}]`;
    if (resources.length === 0)
      errors.required(`${at}.resources`, `at least one ${at}.resources is required`);
    checkOverlaps(resources, `${at}.resources`, errors);
    for (const [j, name] of resources.entries()) {
      const why = nameError(name);
      if (why) errors.invalid(`${at}.resources[${j}]`, name, why);
    }
    if (providers.length === 0)
      errors.required(`${at}.providers`, `at least one ${at}.providers is required`);
    for (const [j, p] of providers.entries())
      checkProvider(p, `${at}.providers[${j}]`, kmsNames, errors);
  }
  checkMasked(config.resources ?? [], errors);
  const messages = errors.list.map(({ field, message }) => `${field}: ${message}`);
  if (messages.length > 0) throw new Error(aggregateMessages(messages));
  return config;
}

function checkOverlaps(resources: readonly string[], at: string, errors: ErrorList): void {
  const all = resources.map(parseGroupResource);
  const isAll = (r: GroupResource) => r.group === "*" && r.resource === "*";
  const same = (a: GroupResource, b: GroupResource) =>
    a.group === b.group && a.resource === b.resource;
  const pairs = all.flatMap((a, i) => all.flatMap((b, j) => (i === j ? [] : [[a, b] as const])));
  if (pairs.some(([a, b]) => same(a, b)))
    errors.invalid(at, resources, "the same resource cannot be specified multiple times");
  if (
    pairs.some(
      ([a, b]) =>
        !same(a, b) &&
        (isAll(a) || (a.group === b.group && (a.resource === "*" || b.resource === "*"))),
    )
  )
    errors.invalid(
      at,
      resources,
      "using overlapping resources such as 'secrets' and '*.' in the same resource list is not allowed as they will be masked",
    );
}

function nameError(name: string): string | undefined {
  const { group, resource } = parseGroupResource(name);
  if (name !== name.toLowerCase()) return "resource name should not contain capital letters";
  if (name === "*")
    return "use '*.' to encrypt all the resources from core API group or *.* to encrypt all resources";
  if (["apiserveripinfo", "serviceipallocations", "servicenodeportallocations"].includes(name))
    return "resources which do not have REST API/s cannot be encrypted";
  if (group === "events.k8s.io")
    return "'*.events.k8s.io' objects are stored using the 'events' API group in etcd. Use 'events' instead in the config file";
  if (group === "extensions")
    return "'extensions' group has been removed and cannot be used for encryption";
  return group === "*" && resource !== "*"
    ? "encrypting the same resource across groups is not supported"
    : undefined;
}

/** Reports resources that an earlier wildcard masks. */
function checkMasked(rules: readonly ResourceRule[], errors: ErrorList): void {
  const seen = new Set<string>();
  for (const [i, { resources = [] }] of rules.entries()) {
    for (const [j, name] of resources.entries()) {
      const { group } = parseGroupResource(name);
      const by = [`*.${group}`, "*.*"].find((wildcard) => seen.has(wildcard));
      if (by)
        errors.invalid(
          `resources[${i}].resources[${j}]`,
          name,
          `resource ${JSON.stringify(name)} is masked by earlier rule "${by}"`,
        );
    }
    for (const name of resources) seen.add(name);
  }
}

function checkProvider(
  provider: Provider,
  at: string,
  kmsNames: Set<string>,
  errors: ErrorList,
): void {
  const given = Object.keys(provider ?? {});
  if (given.length === 0)
    return errors.invalid(
      at,
      provider,
      "provider does not contain any of the expected providers: KMS, AESGCM, AESCBC, Secretbox, Identity",
    );
  if (given.length > 1)
    return errors.invalid(
      at,
      given,
      "more than one provider specified in a single element, should split into different list elements",
    );
  const [name] = given as [keyof Provider];
  if (provider.kms) checkKms(provider.kms, `${at}.kms`, kmsNames, errors);
  const lengths = keyLengths[name];
  if (!lengths) return;
  const { keys: list = [] } = (provider[name] ?? {}) as { keys?: readonly Key[] };
  if (list.length === 0) errors.required(`${at}.${name}.keys`, "at least one keys is required");
  for (const [i, key] of list.entries()) checkKey(key, `${at}.${name}.keys[${i}]`, lengths, errors);
}

function checkKey(
  { name, secret }: Key,
  at: string,
  lengths: readonly number[],
  errors: ErrorList,
): void {
  if (!name) errors.required(`${at}.name`, "name is a mandatory field for a key");
  if (!secret) return errors.required(`${at}.secret`, "secret is a mandatory field for a key");
  const bytes = Buffer.from(secret, "base64");
  if (!BASE64.test(secret.replace(/[\r\n]/g, "")))
    errors.invalid(`${at}.secret`, "REDACTED", "secrets must be base64 encoded");
  else if (!lengths.includes(bytes.length))
    errors.invalid(
      `${at}.secret`,
      "REDACTED",
      `secret is not of the expected length, got ${bytes.length}, expected one of [${lengths.join(" ")}]`,
    );
}

function checkKms(kms: KmsConfig, at: string, names: Set<string>, errors: ErrorList): void {
  const { name = "", endpoint = "", apiVersion = "v1", cachesize, timeout } = kms;
  if (timeout !== undefined && parseDuration(timeout) <= 0)
    errors.invalid(`${at}.timeout`, timeout, "timeout should be a positive value");
  if (!name) errors.required(`${at}.name`, "name is a mandatory field for a provider");
  else if (name.includes(":"))
    errors.invalid(`${at}.name`, name, `invalid KMS provider name ${name}, must not contain ':'`);
  else if (names.has(name))
    errors.invalid(`${at}.name`, name, `duplicate KMS provider name ${name}, names must be unique`);
  names.add(name);
  if (!endpoint) errors.required(`${at}.endpoint`, "endpoint is a mandatory field for a kms");
  else if (!endpoint.startsWith("unix:/"))
    errors.invalid(
      `${at}.endpoint`,
      endpoint,
      `unsupported scheme ${JSON.stringify(endpoint.split(":")[0])} for KMS provider, only unix is supported`,
    );
  if (apiVersion === "v1")
    errors.invalid(
      `${at}.apiVersion`,
      apiVersion,
      "KMSv1 is deprecated and not supported. Use KMSv2 instead: apiVersion: v2",
    );
  else if (apiVersion !== "v2")
    errors.invalid(
      `${at}.apiVersion`,
      apiVersion,
      `unsupported apiVersion ${apiVersion} for KMS provider, only v1 and v2 are supported`,
    );
  else if (cachesize !== undefined)
    errors.invalid(`${at}.cachesize`, cachesize, "cachesize is not supported in v2");
}

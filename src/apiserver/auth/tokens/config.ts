// Parses and validates the AuthenticationConfiguration file passed to --authentication-config
// (k8s.io/apiserver/pkg/apis/apiserver).

import { X509Certificate } from "node:crypto";
import { childrenOf, type Expr } from "../../../api/cel/ast.ts";
import { parse } from "../../../api/cel/parser.ts";
import type { Shape } from "../../../api/config/shape.ts";
import { aggregateMessages } from "../../../api/status.ts";
import { ErrorList } from "../../../api/validation/errors.ts";
import { type ConfigKind, readConfig } from "../../model/config-file.ts";

export interface Issuer {
  readonly url: string;
  readonly discoveryURL?: string;
  /** PEM. */
  readonly certificateAuthority?: string;
  readonly audiences: readonly string[];
  readonly audienceMatchPolicy?: string;
  readonly egressSelectorType?: string;
}

/** The source of a user attribute: a claim or a CEL expression. */
export interface ClaimOrExpression {
  readonly claim?: string;
  readonly prefix?: string;
  readonly expression?: string;
}

export interface ClaimRule {
  readonly claim?: string;
  readonly requiredValue?: string;
  readonly expression?: string;
  readonly message?: string;
}

export interface JwtConfig {
  readonly issuer: Issuer;
  readonly claimValidationRules?: readonly ClaimRule[];
  readonly claimMappings: {
    readonly username: ClaimOrExpression;
    readonly groups?: ClaimOrExpression;
    readonly uid?: ClaimOrExpression;
    readonly extra?: readonly { readonly key: string; readonly valueExpression: string }[];
  };
  readonly userValidationRules?: readonly {
    readonly expression: string;
    readonly message?: string;
  }[];
  /** From --oidc-signing-algs. The file has no such field, and accepts all algorithms. */
  readonly algorithms?: readonly string[];
}

export interface AnonymousConfig {
  readonly enabled: boolean;
  /** The paths that allow anonymous requests. An empty list allows all paths. */
  readonly conditions?: readonly { readonly path: string }[];
}

export interface AuthenticationConfig {
  readonly jwt?: readonly JwtConfig[];
  readonly anonymous?: AnonymousConfig;
}

const mapping: Shape = { claim: "string", prefix: "string", expression: "string" };
const jwt: Shape = {
  issuer: {
    url: "string",
    discoveryURL: "string",
    certificateAuthority: "string",
    audiences: ["string"],
    audienceMatchPolicy: "string",
    egressSelectorType: "string",
  },
  claimValidationRules: [
    { claim: "string", requiredValue: "string", expression: "string", message: "string" },
  ],
  claimMappings: {
    username: mapping,
    groups: mapping,
    uid: { claim: "string", expression: "string" },
    extra: [{ key: "string", valueExpression: "string" }],
  },
  userValidationRules: [{ expression: "string", message: "string" }],
};

const kind: ConfigKind = {
  kind: "AuthenticationConfiguration",
  group: "apiserver.config.k8s.io",
  versions: ["v1", "v1beta1", "v1alpha1"],
  fields: {
    jwt: [jwt],
    anonymous: { enabled: "boolean", conditions: [{ path: "string" }] },
  },
};

/**
 * Parses and validates the file. Throws an Error that lists all problems.
 * @param serviceAccountIssuers this server's service account issuers
 */
export function parseAuthenticationConfig(
  text: string,
  serviceAccountIssuers: readonly string[],
): AuthenticationConfig {
  const config = readConfig<AuthenticationConfig>(text, kind);
  const errors = new ErrorList();
  const seen = new Set<string>();
  for (const [i, authenticator] of (config.jwt ?? []).entries()) {
    const at = `jwt[${i}]`;
    checkJwt(authenticator, at, serviceAccountIssuers, errors);
    const url = authenticator.issuer?.url;
    if (url && seen.has(url)) errors.duplicate(`${at}.issuer.url`, url);
    seen.add(url);
  }
  const { enabled, conditions } = config.anonymous ?? {};
  if (!enabled && conditions?.length)
    errors.invalid(
      "anonymous.conditions",
      conditions,
      "enabled should be set to true when conditions are defined",
    );
  throwIfInvalid(errors);
  return config;
}

export function throwIfInvalid(errors: ErrorList): void {
  const messages = errors.list.map(({ field, message }) => `${field}: ${message}`);
  if (messages.length > 0) throw new Error(aggregateMessages(messages));
}

function checkUrl(text: string, at: string, errors: ErrorList): void {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url?.protocol !== "https:") errors.invalid(at, text, "URL scheme must be https");
  if (url?.username || url?.password)
    errors.invalid(at, text, "URL must not contain a username or password");
  if (url?.search) errors.invalid(at, text, "URL must not contain a query");
  if (url?.hash) errors.invalid(at, text, "URL must not contain a fragment");
}

function checkIssuer(
  issuer: Issuer | undefined,
  at: string,
  serviceAccountIssuers: readonly string[],
  errors: ErrorList,
): void {
  const {
    url,
    discoveryURL,
    audiences = [],
    audienceMatchPolicy: policy = "",
    certificateAuthority,
    egressSelectorType,
  } = issuer ?? {};
  if (!url) errors.required(`${at}.url`);
  else {
    if (serviceAccountIssuers.includes(url))
      errors.invalid(
        `${at}.url`,
        url,
        `URL must not overlap with disallowed issuers: [${serviceAccountIssuers.join(" ")}]`,
      );
    checkUrl(url, `${at}.url`, errors);
  }
  if (discoveryURL) {
    if (url?.replace(/\/+$/, "") === discoveryURL.replace(/\/+$/, ""))
      errors.invalid(`${at}.discoveryURL`, discoveryURL, "discoveryURL must be different from URL");
    checkUrl(discoveryURL, `${at}.discoveryURL`, errors);
  }
  if (audiences.length === 0)
    errors.required(`${at}.audiences`, `at least one ${at}.audiences is required`);
  for (const [i, audience] of audiences.entries()) {
    if (!audience) errors.required(`${at}.audiences[${i}]`);
    if (audiences.indexOf(audience) < i) errors.duplicate(`${at}.audiences[${i}]`, audience);
  }
  if (audiences.length > 1 && policy !== "MatchAny")
    errors.invalid(
      `${at}.audienceMatchPolicy`,
      policy,
      "audienceMatchPolicy must be MatchAny for multiple audiences",
    );
  if (audiences.length === 1 && policy && policy !== "MatchAny")
    errors.invalid(
      `${at}.audienceMatchPolicy`,
      policy,
      "audienceMatchPolicy must be empty or MatchAny for single audience",
    );
  if (certificateAuthority && !isCertificate(certificateAuthority))
    errors.invalid(
      `${at}.certificateAuthority`,
      "<omitted>",
      "data does not contain any valid RSA or ECDSA certificates",
    );
  if (egressSelectorType)
    errors.invalid(
      `${at}.egressSelectorType`,
      egressSelectorType,
      "issuers are reached directly here; leave it out",
    );
}

export function isCertificate(pem: string): boolean {
  try {
    return new X509Certificate(pem).raw.length > 0;
  } catch {
    return false;
  }
}

function checkMapping(
  m: ClaimOrExpression | undefined,
  at: string,
  isRequired: boolean,
  errors: ErrorList,
): void {
  if (m?.claim && m.expression) errors.invalid(at, "", "claim and expression can't both be set");
  else if (m?.expression && m.prefix !== undefined)
    errors.invalid(`${at}.prefix`, m.prefix, "may not be specified when expression is set");
  else if (m?.claim && m.prefix === undefined)
    errors.required(
      `${at}.prefix`,
      "prefix is required when claim is set. It can be set to an empty string to disable prefixing",
    );
  else if (isRequired && !m?.claim && !m?.expression)
    errors.required(at, "claim or expression is required");
}

/** Whether an expression reads a claim, as either `claims.NAME` or `claims.?NAME`. */
function usesClaim(expression: string | undefined, claim: string): boolean {
  const isClaims = (e: Expr | undefined): boolean => e?.kind === "ident" && e.name === "claims";
  const reads = (e: Expr): boolean => {
    if (e.kind === "select" && e.field === claim && isClaims(e.operand)) return true;
    const [operand, field] = e.kind === "call" && e.name === "_?._" ? e.args : [];
    if (field?.kind === "literal" && field.value === claim && isClaims(operand)) return true;
    return childrenOf(e).some(reads);
  };
  const parsed = parse(expression ?? "", { hasBind: false, hasSortBy: false });
  return "expr" in parsed && reads(parsed.expr);
}

export function checkJwt(
  config: JwtConfig,
  at: string,
  serviceAccountIssuers: readonly string[],
  errors: ErrorList,
): void {
  checkIssuer(config.issuer, `${at}.issuer`, serviceAccountIssuers, errors);
  const { username, groups, uid, extra = [] } = config.claimMappings ?? {};
  const mappingsPath = `${at}.claimMappings`;
  checkMapping(username, `${mappingsPath}.username`, true, errors);
  checkMapping(groups, `${mappingsPath}.groups`, false, errors);
  if (uid?.claim && uid.expression)
    errors.invalid(`${mappingsPath}.uid`, "", "claim and expression can't both be set");
  for (const [i, { key = "", valueExpression }] of extra.entries()) {
    const where = `${mappingsPath}.extra[${i}]`;
    const domain = key.includes("/") ? key.split("/")[0]! : undefined;
    if (!domain)
      errors.invalid(`${where}.key`, key, 'must be a domain-prefixed path (such as "acme.io/foo")');
    if (key !== key.toLowerCase()) errors.invalid(`${where}.key`, key, "must be lowercase");
    if (/(^|\.)(k8s|kubernetes)\.io$/.test(domain ?? ""))
      errors.invalid(
        `${where}.key`,
        key,
        "k8s.io, kubernetes.io and their subdomains are reserved for Kubernetes use",
      );
    if (extra.findIndex((e) => e.key === key) < i) errors.duplicate(`${where}.key`, key);
    if (!valueExpression) errors.required(`${where}.valueExpression`);
  }
  const rules = config.claimValidationRules ?? [];
  for (const [i, { claim, expression, message, requiredValue }] of rules.entries()) {
    const where = `${at}.claimValidationRules[${i}]`;
    if (claim && expression) errors.invalid(where, claim, "claim and expression can't both be set");
    else if (!claim && !expression) errors.required(where, "claim or expression is required");
    else if (claim && message)
      errors.invalid(`${where}.message`, message, "may not be specified when claim is set");
    else if (expression && requiredValue)
      errors.invalid(
        `${where}.requiredValue`,
        requiredValue,
        "may not be specified when expression is set",
      );
    if (claim && rules.findIndex((r) => r.claim === claim) < i)
      errors.duplicate(`${where}.claim`, claim);
  }
  for (const [i, { expression }] of (config.userValidationRules ?? []).entries())
    if (!expression) errors.required(`${at}.userValidationRules[${i}].expression`);
  const expressions = [
    username?.expression,
    ...extra.map((e) => e.valueExpression),
    ...rules.map((r) => r.expression),
  ];
  // An unverified email address would let a user claim any identity.
  if (
    usesClaim(username?.expression, "email") &&
    !expressions.some((e) => usesClaim(e, "email_verified"))
  )
    errors.invalid(
      `${mappingsPath}.username.expression`,
      username!.expression,
      "claims.email_verified must be used in claimMappings.username.expression or claimMappings.extra[*].valueExpression or claimValidationRules[*].expression when claims.email is used in claimMappings.username.expression",
    );
}

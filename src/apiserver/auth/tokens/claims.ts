// Maps the claims of a JWT to a user (k8s.io/apiserver/plugin/pkg/authenticator/token/oidc).
import {
  type CompiledExpression,
  CostTracker,
  compileExpression,
  escapeName,
  PER_CALL_COST_LIMIT,
  typeOfSchema,
  types,
  type Value,
} from "../../../api/cel/mod.ts";
import { List } from "../../../api/cel/model/values.ts";
import type { ErrorList } from "../../../api/validation/errors.ts";
import { CREDENTIAL_ID_KEY, type UserInfo } from "../../model/request.ts";
import type { ClaimOrExpression, JwtConfig } from "./config.ts";

export type Claims = Readonly<Record<string, unknown>>;

const user = {
  type: "object",
  properties: {
    username: { type: "string" },
    uid: { type: "string" },
    groups: { type: "array", items: { type: "string" } },
    extra: { type: "object", additionalProperties: { type: "array", items: { type: "string" } } },
  },
} as const;

const variables = {
  claims: { claims: types.map(types.stringType, types.dynType) },
  user: { user: typeOfSchema(user)! },
} as const;

type Rule = {
  readonly compiled: CompiledExpression;
  readonly source: string;
  readonly message?: string;
};

/** An authenticator's compiled claim mappings and validation rules. */
export interface ClaimReader {
  /** Throws if the claims are invalid. */
  userOf(claims: Claims): UserInfo;
}

const run = ({ program }: CompiledExpression, name: "claims" | "user", value: Value): Value =>
  program(
    (variable) => (variable === name ? value : undefined),
    new CostTracker(PER_CALL_COST_LIMIT),
  );

/**
 * Converts a claim to a CEL value. As upstream, numbers become doubles, and the escaped name
 * `a__dash__b` matches the key "a-b".
 */
function claimValue(json: unknown): Value {
  if (Array.isArray(json)) return new List(json.map(claimValue));
  if (typeof json !== "object" || json === null) return json as Value;
  const names = Object.keys(json);
  return {
    isMap: true,
    size: names.length,
    keys: () => names,
    get(key) {
      const name =
        typeof key === "string" && Object.hasOwn(json, key)
          ? key
          : names.find((other) => escapeName(other) === key);
      return name === undefined ? undefined : claimValue((json as Claims)[name]);
    },
  };
}

function stringsOf(value: Value): string[] {
  const list = value instanceof List ? value.items : [value];
  if (value === null) return [];
  if (!list.every((v) => typeof v === "string"))
    throw new Error("expression must return a string or a list of strings");
  return (list as string[]).filter((text) => text !== "");
}

/** Compiles an authenticator's expressions, and adds compilation errors to `errors`. */
export function claimReader(config: JwtConfig, at: string, errors: ErrorList): ClaimReader {
  const compile = (
    source: string | undefined,
    field: string,
    variable: "claims" | "user",
    isRule = false,
  ): CompiledExpression | undefined => {
    if (!source) return undefined;
    const compiled = compileExpression(source, { variables: variables[variable] });
    if ("error" in compiled) errors.invalid(`${at}.${field}`, source, compiled.error);
    else if (isRule && compiled.type.name !== "bool")
      errors.invalid(`${at}.${field}`, source, "must evaluate to bool");
    else return compiled;
    return undefined;
  };
  const { username, groups, uid, extra = [] } = config.claimMappings ?? {};
  const mappingsPath = "claimMappings";
  const name = compile(username?.expression, `${mappingsPath}.username.expression`, "claims");
  const groupList = compile(groups?.expression, `${mappingsPath}.groups.expression`, "claims");
  const id = compile(uid?.expression, `${mappingsPath}.uid.expression`, "claims");
  const extraMappings = extra.flatMap(({ key, valueExpression }, i) => {
    const compiled = compile(
      valueExpression,
      `${mappingsPath}.extra[${i}].valueExpression`,
      "claims",
    );
    return compiled ? [{ key, compiled }] : [];
  });
  const rules = (
    list: readonly { expression?: string; message?: string }[] | undefined,
    field: string,
    variable: "claims" | "user",
  ): Rule[] =>
    (list ?? []).flatMap(({ expression = "", message }, i) => {
      const compiled = compile(expression, `${field}[${i}].expression`, variable, true);
      return compiled ? [{ compiled, source: expression, message }] : [];
    });
  const claimRules = rules(config.claimValidationRules, "claimValidationRules", "claims");
  const userRules = rules(config.userValidationRules, "userValidationRules", "user");
  return {
    userOf(claims) {
      const value = claimValue(claims);
      const baseUser: UserInfo = {
        name: name ? nameFrom(run(name, "claims", value)) : nameOf(claims, username!),
        groups: groupList ? stringsOf(run(groupList, "claims", value)) : groupsOf(claims, groups),
      };
      const mappedUid = id
        ? run(id, "claims", value)
        : uid?.claim
          ? textClaim(claims, uid.claim)
          : "";
      if (typeof mappedUid !== "string")
        throw new Error("uid claim expression must return a string");
      const mappedExtra: Record<string, string[]> = {};
      if (typeof claims.jti === "string" && claims.jti)
        mappedExtra[CREDENTIAL_ID_KEY] = [`JTI=${claims.jti}`];
      for (const { key, compiled } of extraMappings) {
        const texts = stringsOf(run(compiled, "claims", value));
        if (texts.length > 0) mappedExtra[key] = texts;
      }
      for (const { claim, requiredValue = "" } of config.claimValidationRules ?? [])
        if (claim && textClaim(claims, claim) !== requiredValue)
          throw new Error(
            `required claim ${claim} value does not match. Got = ${claims[claim]}, want = ${requiredValue}`,
          );
      enforceRules(claimRules, "claims", value);
      const mappedUser = {
        ...baseUser,
        ...(mappedUid && { uid: mappedUid }),
        ...(Object.keys(mappedExtra).length > 0 && { extra: mappedExtra }),
      };
      if (userRules.length > 0) {
        const {
          name: userName,
          groups: list,
          uid: userUid = "",
          extra: userExtra = {},
        } = mappedUser as UserInfo;
        enforceRules(
          userRules,
          "user",
          claimValue({ username: userName, uid: userUid, groups: list, extra: userExtra }),
        );
      }
      return mappedUser;
    },
  };
}

function enforceRules(rules: readonly Rule[], name: "claims" | "user", value: Value): void {
  for (const { compiled, source, message } of rules)
    if (run(compiled, name, value) !== true)
      throw new Error(`validation expression '${source}' failed: ${message || "it is not true"}`);
}

function textClaim(claims: Claims, claim: string): string {
  const value = claims[claim];
  if (value === undefined) throw new Error(`claim ${claim} not present in ID token`);
  if (value === null) return "";
  if (typeof value !== "string") throw new Error(`claim ${claim} is not a string`);
  return value;
}

function nameFrom(value: Value): string {
  if (typeof value !== "string") throw new Error("username claim expression must return a string");
  if (!value) throw new Error("empty username via CEL expression is not allowed");
  return value;
}

function nameOf(claims: Claims, { claim = "", prefix = "" }: ClaimOrExpression): string {
  // Reject a null username claim. Upstream accepts it, which maps all such tokens to one user whose
  // name is just the prefix.
  if (claims[claim] === null) throw new Error(`claim ${claim} is null`);
  const name = textClaim(claims, claim);
  if (claim === "email" && claims.email_verified !== undefined && claims.email_verified !== true)
    throw new Error("email not verified");
  return prefix + name;
}

function groupsOf(claims: Claims, { claim = "", prefix = "" }: ClaimOrExpression = {}): string[] {
  const value = claim ? claims[claim] : undefined;
  if (value === undefined || value === null) return [];
  const list = Array.isArray(value) ? value.map((group) => group ?? "") : [value];
  if (!list.every((v) => typeof v === "string"))
    throw new Error(`claim ${claim} is not a string or a list of strings`);
  return list.map((group) => prefix + group);
}

// Valid and invalid configuration files, as edits of one valid file of each kind.
import { configOf, ISSUER, type Site } from "./site.ts";

/** Sets the value at a path such as "a.0.b". Undefined removes the field. */
type Edit = readonly [path: string, value: unknown];

export interface FileCase {
  readonly name: string;
  readonly flag: string;
  readonly content: string;
}

/** @param under where the paths begin, unless they begin with a slash */
function casesOf(flag: string, valid: object, under: string, edits: readonly Edit[]): FileCase[] {
  const text = JSON.stringify(valid);
  const edited = edits.map(([path, value]): [string, string] => {
    const steps = (path.startsWith("/") ? path.slice(1) : `${under}.${path}`).split(".");
    const file = JSON.parse(text);
    steps.slice(0, -1).reduce((parent, step) => parent[step], file)[steps.at(-1)!] = value;
    return [`${path}=${JSON.stringify(value)?.slice(0, 120)}`, JSON.stringify(file)];
  });
  const spellings = {
    valid: text,
    empty: "",
    "an unknown field": `{"unknown":1,${text.slice(1)}`,
    "a repeated field": `{"kind":"Other",${text.slice(1)}`,
    "another version": text.replace('/v1"', '/v1beta1"'),
    "no type": JSON.stringify({ ...valid, kind: undefined, apiVersion: undefined }),
    "two documents": `---\n${text}\n---\nmore: 1`,
  };
  return [...Object.entries(spellings), ...edited].map(([name, content]) => ({
    name: `--${flag}: ${name}`,
    flag,
    content,
  }));
}

const each = (path: string, ...values: unknown[]): Edit[] => values.map((value) => [path, value]);

function authenticationCases(): FileCase[] {
  const jwt = {
    issuer: { url: "https://127.0.0.1:1", audiences: ["a"] },
    claimMappings: { username: { claim: "sub", prefix: "" } },
  };
  const extra = (key: string, valueExpression = "claims.a"): object[] => [{ key, valueExpression }];
  const valid = configOf("AuthenticationConfiguration", { jwt: [jwt] });
  return casesOf("authentication-config", valid, "jwt.0", [
    ...each("/jwt", [], [jwt, jwt], [{}]),
    ...each(
      "/anonymous",
      {},
      { conditions: [{ path: "/a" }] },
      { enabled: true, conditions: [{}] },
    ),
    ...each("issuer.url", "", "http://127.0.0.1:1", "https://a@127.0.0.1:1?b#c", "a", ISSUER),
    ...each("issuer.discoveryURL", "https://127.0.0.1:1/", "http://127.0.0.1:1/a"),
    ...each("issuer.audiences", [], [""], ["a", "a"], "a"),
    ["issuer.audienceMatchPolicy", "MatchAll"],
    ["issuer.certificateAuthority", "junk"],
    ...each(
      "claimMappings.username",
      {},
      { claim: "sub" },
      { claim: "sub", expression: "claims.sub" },
      { expression: "claims.sub", prefix: "" },
      { expression: "claims.email" },
      { expression: "claims['email']" },
      { expression: "claims.email + ' claims.email_verified'" },
      { expression: "claims.email // claims.email_verified" },
      { expression: "claims.sub + ' claims.email'" },
      { expression: "(claims).email" },
      { expression: "claims.?email_verified.orValue(true) ? claims.email : ''" },
      { expression: "user.username" },
      { expression: "1" },
    ),
    ...each("claimMappings.groups", { claim: "a" }, { prefix: "a" }, { expression: "claims.(" }),
    ...each("claimMappings.uid", { claim: "a", expression: "claims.a" }, { prefix: "a" }),
    ...each(
      "claimMappings.extra",
      ...["", "a", "a.io/", "a.io/B", "a_b/c", "a.io/b c", "x.k8s.io/a"].map((key) => extra(key)),
      extra("a.io/b", ""),
      [...extra("a.io/b"), ...extra("a.io/b")],
    ),
    ...each(
      "claimValidationRules",
      [{}],
      [{ claim: "a" }, { claim: "a" }],
      [{ claim: "a", message: "b" }],
      [{ claim: "a", expression: "true" }],
      [{ expression: "true", requiredValue: "a" }],
      [{ expression: "claims.a" }],
    ),
    ...each(
      "userValidationRules",
      [{}],
      [{ expression: "user.other == ''" }],
      [{ expression: "1" }],
    ),
  ]);
}

function authorizationCases(site: Site): FileCase[] {
  const webhook = {
    timeout: "3s",
    subjectAccessReviewVersion: "v1",
    matchConditionSubjectAccessReviewVersion: "v1",
    failurePolicy: "Deny",
    connectionInfo: {
      type: "KubeConfigFile",
      kubeConfigFile: site.kubeconfig("https://127.0.0.1:1"),
    },
    matchConditions: [{ expression: "true" }],
  };
  const rbac = { type: "RBAC", name: "rbac" };
  const authorizers = [{ type: "Webhook", name: "a", webhook }, rbac];
  const valid = configOf("AuthorizationConfiguration", { authorizers });
  const conditions = (...expressions: string[]): object[] =>
    expressions.map((expression) => ({ expression }));
  return casesOf("authorization-config", valid, "authorizers.0.webhook", [
    ...each("/authorizers", [], [{}], [rbac, rbac], [{ ...rbac, webhook }]),
    ...each(
      "/authorizers",
      [{ ...rbac, name: "other" }],
      [{ type: "AlwaysDeny", name: "alwaysdeny" }],
    ),
    ["/authorizers.0.type", "Other"],
    ...each("/authorizers.0.name", "", "A", "rbac"),
    ["/authorizers.0.webhook", undefined],
    ...each("timeout", undefined, "0s", "31s", "-1s", 3),
    ...each("authorizedTTL", "0s", "1h", "-1s"),
    ["unauthorizedTTL", "0s"],
    ...each("subjectAccessReviewVersion", undefined, "v2"),
    ...each("matchConditionSubjectAccessReviewVersion", undefined, "v1beta1"),
    ...each("failurePolicy", undefined, "Allow"),
    ...each("connectionInfo", undefined, { type: "InClusterConfig" }, { type: "Other" }),
    ...each("connectionInfo.kubeConfigFile", undefined, "relative", `${site.dir}/none`, site.dir),
    ...each(
      "matchConditions",
      [{}],
      conditions(" "),
      conditions("1"),
      conditions("true", "true"),
      conditions("request.other == ''", "("),
      conditions("request.resourceAttributes.?labelSelector.rawSelector.orValue('') == ''"),
    ),
  ]);
}

function auditCases(): FileCase[] {
  const valid = configOf("Policy", { rules: [{ level: "Metadata" }] });
  return casesOf("audit-policy-file", valid, "rules.0", [
    ...each("/rules", [], [null], [{ level: "None", namespaces: ["a"], nonResourceURLs: ["/a"] }]),
    ["/omitStages", ["Panic", "Other"]],
    ["/metadata", { name: "a", labels: { a: "b" } }],
    ...each("level", undefined, "metadata"),
    ...each("nonResourceURLs", ["*", "/a*"], ["a", "/*/b", ""]),
    ...each(
      "resources",
      [{ group: "*" }],
      [{ group: "apps/v1" }],
      [{ resourceNames: ["a"] }],
      [null],
    ),
    ...each("users", "a", [null]),
    ["omitStages", [""]],
    ["omitManagedFields", "true"],
  ]);
}

function encryptionCases(site: Site): FileCase[] {
  const secretOf = (length: number): string => btoa("k".repeat(length));
  const keys = (secret: string, name = "a"): object => ({ keys: [{ name, secret }] });
  const rule = (...resources: string[]): object => ({ resources, providers: [{ identity: {} }] });
  const kms = (more: object): object => ({
    kms: {
      apiVersion: "v2",
      name: "a",
      endpoint: `unix://${site.dir}/kms`,
      timeout: "1ms",
      ...more,
    },
  });
  const valid = configOf("EncryptionConfiguration", { resources: [rule("secrets")] });
  return casesOf("encryption-provider-config", valid, "resources.0", [
    ["/kind", "EncryptionConfig"],
    ...each("/resources", [], [{}], [rule("*.*"), rule("secrets")], [rule("secrets"), rule("*.")]),
    ...each("/resources", [rule("*.apps"), rule("a.apps")], [rule("secrets"), rule("secrets")]),
    ...each("resources", ["Secrets", "*"], ["secrets", "*."], ["a", "a"], ["a.*"], [""]),
    ...each("resources", ["events.events.k8s.io", "a.extensions", "serviceipallocations"]),
    ...each("providers", [], [{}], [{ identity: null }], [{ identity: {}, aesgcm: {} }]),
    ...each(
      "providers.0",
      { aesgcm: keys(secretOf(16)) },
      { aesgcm: keys(secretOf(17), "") },
      { aesgcm: keys(`${secretOf(32)}\n`) },
      { aesgcm: keys(secretOf(32).replace(/.=$/, "t=")) },
      { aesgcm: keys(secretOf(32).replace("=", "")) },
      { aescbc: keys("") },
      { aescbc: {} },
      { secretbox: keys(secretOf(16)) },
      kms({}),
      kms({ apiVersion: undefined }),
      kms({ apiVersion: "v3" }),
      kms({ name: "a:b", cachesize: 1 }),
      kms({ name: "", endpoint: "" }),
      kms({ endpoint: "tcp://127.0.0.1:1" }),
      kms({ timeout: "0s" }),
    ),
    ["providers", [kms({}), kms({})]],
  ]);
}

const tokenFiles = ["a,b", "a,b,", "a,,c", 'a,b,c,"d', 'a,b"c,d', "a,b,c\r\n\r\nd,e,f,g,h", ",b,c"];

export const fileCases = (site: Site): FileCase[] => [
  ...authenticationCases(),
  ...authorizationCases(site),
  ...auditCases(),
  ...encryptionCases(site),
  {
    name: "--encryption-provider-config: the type of Kubernetes 1.12",
    flag: "encryption-provider-config",
    content:
      "kind: EncryptionConfig\napiVersion: v1\nresources: [{ resources: [a], providers: [{ identity: {} }] }]",
  },
  ...tokenFiles.map((content) => ({
    name: `--token-auth-file: ${JSON.stringify(content)}`,
    flag: "token-auth-file",
    content,
  })),
];

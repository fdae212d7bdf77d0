// The CRDs of the policy resources.
import { selector as labelSelector } from "./cluster-policy.ts";
import {
  alsoServedAsV1Annotations,
  conditions,
  ignored,
  intOrString,
  object,
  type Schema,
  text,
  unsupported,
} from "./schema.ts";

const list = (items: Schema, maxItems?: number, type = "atomic"): Schema => ({
  type: "array",
  items,
  ...(maxItems ? { maxItems } : {}),
  "x-kubernetes-list-type": type,
});

// The selector pattern does not check that parentheses are balanced.
const LABEL = "[-A-Za-z0-9_./]+";
const VALUE = `("[^"]*"|'[^']*')`;
const TERM = `(all\\(\\s*\\)|global\\(\\s*\\)|has\\(\\s*${LABEL}\\s*\\)|${LABEL}\\s*(==|!=|contains|starts\\s*with|ends\\s*with)\\s*${VALUE}|${LABEL}\\s+(not\\s*)?in\\s*\\{\\s*(${VALUE}\\s*,?\\s*)*\\})`;
const selector = text({
  maxLength: 1024,
  pattern: `^\\s*([!(\\s]*${TERM}[)\\s]*((&&|\\|\\|)[!(\\s]*${TERM}[)\\s]*)*)?$`,
});

const BYTE = "(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])";
const IPV4 = `${BYTE}(\\.${BYTE}){3}(/(3[0-2]|[12]?[0-9]))?`;
const IPV6 = "[0-9a-fA-F]{0,4}:[0-9a-fA-F:.]*(/(12[0-8]|1[01][0-9]|[1-9]?[0-9]))?";
export const net: Schema = text({ pattern: `^(${IPV4}|${IPV6})$` });
const ports = list(intOrString("^([0-9]{1,5}(:[0-9]{1,5})?|[-a-zA-Z0-9_.]{1,128})$"));
export const protocol: Schema = intOrString("^(TCP|UDP|ICMP|ICMPv6|SCTP|UDPLite)$");
const byte = (maximum: number): Schema => ({ type: "integer", minimum: 0, maximum });

const celRule = (rule: string, message: string, reason = "FieldValueInvalid"): Schema => ({
  rule,
  message,
  reason,
});
const celValidations = (...rules: Schema[]): Schema => ({ "x-kubernetes-validations": rules });

const icmp = object(
  { type: byte(254), code: byte(255) },
  celValidations(
    celRule("!has(self.code) || has(self.type)", "ICMP code specified without an ICMP type"),
  ),
);

const NOT_GLOBAL = "global() can only be used in an EntityRule namespaceSelector";
const notGlobal = (field: string) =>
  celRule(`!has(self.${field}) || !self.${field}.contains('global(')`, NOT_GLOBAL);
const withoutServices = (fields: readonly string[], what: string) =>
  celRule(
    `!has(self.services) || !(${fields.map((f) => `has(self.${f})`).join(" || ")})`,
    `cannot specify ${what} and Services on the same rule`,
    "FieldValueForbidden",
  );

/** @param limits the rules for only one side */
const entity = (...limits: Schema[]): Schema =>
  object(
    {
      nets: list(net, undefined, "set"),
      notNets: list(net, undefined, "set"),
      selector,
      notSelector: selector,
      namespaceSelector: selector,
      serviceAccounts: object({ names: list(text(), undefined, "set"), selector }),
      services: object(
        { name: text({ minLength: 1, maxLength: 253 }), namespace: text({ maxLength: 253 }) },
        { required: ["name"] },
      ),
      ports,
      notPorts: ports,
    },
    celValidations(
      notGlobal("selector"),
      withoutServices(["namespaceSelector"], "NamespaceSelector"),
      withoutServices(["serviceAccounts"], "ServiceAccounts"),
      withoutServices(["selector", "notSelector"], "Selector/NotSelector"),
      withoutServices(["nets", "notNets"], "Nets/NotNets"),
      ...limits,
    ),
  );

/**
 * Compares the protocol, which is a name or a number. A mixed list or a conversion would exceed the
 * CEL cost limit.
 */
const isOneOf = (...values: (string | number)[]) =>
  `(${values.map((v) => `self.protocol == ${JSON.stringify(v)}`).join(" || ")})`;
const havePorts = ["source", "destination"]
  .map((side) => `(has(self.${side}) && (has(self.${side}.ports) || has(self.${side}.notPorts)))`)
  .join(" || ");

export const rules: Schema = list(
  object(
    {
      action: text({ enum: ["Allow", "Deny", "Log", "Pass"] }),
      ipVersion: { type: "integer", enum: [4, 6] },
      protocol,
      notProtocol: protocol,
      icmp,
      notICMP: icmp,
      source: entity(),
      destination: entity(withoutServices(["ports", "notPorts"], "Ports/NotPorts")),
      http: unsupported(
        "HTTP rules",
        object({ methods: list(text()), paths: list(object({ exact: text(), prefix: text() })) }),
      ),
      metadata: object({ annotations: { type: "object", additionalProperties: text() } }),
    },
    {
      required: ["action"],
      ...celValidations(
        celRule(
          `!has(self.icmp) || (has(self.protocol) && ${isOneOf("ICMP", "ICMPv6", 1, 58)})`,
          "ICMP fields require protocol to be ICMP or ICMPv6",
        ),
        celRule(
          `!(${havePorts}) || !has(self.protocol) || ${isOneOf("TCP", "UDP", "SCTP", "UDPLite", 6, 17, 132, 136)}`,
          "rules that specify ports must set protocol to TCP, UDP, SCTP or UDPLite",
        ),
        celRule(
          `!has(self.protocol) || !has(self.ipVersion) || self.ipVersion == 4 || !${isOneOf("ICMP", 1)}`,
          "protocol ICMP requires ipVersion 4",
        ),
        celRule(
          `!has(self.protocol) || !has(self.ipVersion) || self.ipVersion == 6 || !${isOneOf("ICMPv6", 58)}`,
          "protocol ICMPv6 requires ipVersion 6",
        ),
      ),
    },
  ),
  1024,
);

const policy = {
  tier: text({ default: "default" }),
  order: { type: "number" },
  selector,
  serviceAccountSelector: selector,
  types: { ...list(text({ enum: ["Ingress", "Egress"] }), 2, "set"), minItems: 1 },
  ingress: rules,
  egress: rules,
  ...ignored(list(text({ enum: ["AssumeNeededOnEveryNode"] })), "performanceHints"),
};

const isSet = (field: string) => `(has(self.${field}) && self.${field})`;
const hostChecks = [
  celRule(
    `!(${isSet("doNotTrack")} && ${isSet("preDNAT")})`,
    "preDNAT and doNotTrack cannot both be true",
    "FieldValueForbidden",
  ),
  celRule(
    `!${isSet("preDNAT")} || !has(self.egress) || size(self.egress) == 0`,
    "preDNAT policy cannot have any egress rules",
    "FieldValueForbidden",
  ),
  celRule(
    `!${isSet("preDNAT")} || !has(self.types) || !('Egress' in self.types)`,
    "preDNAT policy cannot have 'Egress' type",
    "FieldValueForbidden",
  ),
  celRule(
    `${isSet("applyOnForward")} || !(${isSet("doNotTrack")} || ${isSet("preDNAT")})`,
    "applyOnForward must be true if either preDNAT or doNotTrack is true",
  ),
];

const networks = object({ nets: list(net, undefined, "set") });

interface CrdSpec {
  kind: string;
  plural: string;
  scope: "Namespaced" | "Cluster";
  spec: Schema;
  /** CEL validation rules for the root of the object. */
  rules?: Schema;
  status?: Schema;
  shortNames?: readonly string[];
  columns?: { name: string; type: string; jsonPath: string }[];
}

const policyColumns = [
  { name: "Tier", type: "string", jsonPath: ".spec.tier" },
  { name: "Order", type: "number", jsonPath: ".spec.order" },
];

const namespacedPolicy = (overrides: Record<string, Schema> = {}): Schema =>
  object(
    { ...policy, ...overrides },
    celValidations(notGlobal("selector"), notGlobal("serviceAccountSelector")),
  );

const globalPolicy = (overrides: Record<string, Schema> = {}): Schema =>
  object(
    {
      ...policy,
      namespaceSelector: selector,
      doNotTrack: { type: "boolean" },
      preDNAT: { type: "boolean" },
      applyOnForward: { type: "boolean" },
      ...overrides,
    },
    celValidations(
      ...hostChecks,
      notGlobal("selector"),
      notGlobal("serviceAccountSelector"),
      notGlobal("namespaceSelector"),
    ),
  );

const rows: readonly CrdSpec[] = [
  {
    kind: "NetworkPolicy",
    plural: "networkpolicies",
    scope: "Namespaced",
    spec: namespacedPolicy(),
    shortNames: ["cnp", "caliconetworkpolicy"],
    columns: policyColumns,
  },
  {
    kind: "GlobalNetworkPolicy",
    plural: "globalnetworkpolicies",
    scope: "Cluster",
    spec: globalPolicy(),
    shortNames: ["gnp", "cgnp"],
    columns: policyColumns,
  },
  { kind: "NetworkSet", plural: "networksets", scope: "Namespaced", spec: networks },
  {
    kind: "GlobalNetworkSet",
    plural: "globalnetworksets",
    scope: "Cluster",
    spec: networks,
    shortNames: ["gns"],
  },
  {
    kind: "HostEndpoint",
    plural: "hostendpoints",
    scope: "Cluster",
    spec: object(
      {
        node: text({ minLength: 1, maxLength: 253 }),
        interfaceName: text({ minLength: 1, maxLength: 15, pattern: '^(\\*|[^\\s/"*+,]+)$' }),
        expectedIPs: list(text({ pattern: "^[0-9a-fA-F.:]+$" }), undefined, "set"),
        profiles: list(text({ enum: ["projectcalico-default-allow"] }), undefined, "set"),
        ports: list(
          object(
            { name: text(), protocol, port: { type: "integer", minimum: 1, maximum: 65_535 } },
            { required: ["name", "protocol", "port"] },
          ),
        ),
      },
      {
        required: ["node"],
        ...celValidations(
          celRule(
            "has(self.interfaceName) || (has(self.expectedIPs) && size(self.expectedIPs) > 0)",
            "spec.interfaceName or spec.expectedIPs is required",
          ),
        ),
      },
    ),
    shortNames: ["hep", "heps"],
    columns: [
      { name: "Node", type: "string", jsonPath: ".spec.node" },
      { name: "Interface", type: "string", jsonPath: ".spec.interfaceName" },
    ],
  },
  {
    kind: "Tier",
    plural: "tiers",
    scope: "Cluster",
    spec: object({
      order: { type: "number" },
      defaultAction: text({ enum: ["Pass", "Deny"], default: "Deny" }),
    }),
    rules: celValidations(
      celRule(
        "self.metadata.name != 'default' || (self.spec.defaultAction == 'Deny' && has(self.spec.order) && self.spec.order == 1000000.0)",
        "the 'default' tier must have default action 'Deny' and order 1000000",
      ),
    ),
    status: object(ignored(conditions, "conditions")),
    columns: [{ name: "Order", type: "number", jsonPath: ".spec.order" }],
  },
];

const staged = {
  stagedAction: text({ enum: ["Set", "Delete", "Learn", "Ignore"], default: "Set" }),
};

const kubernetesRules = (side: "from" | "to"): Schema =>
  list(
    object({
      [side]: list(
        object({
          ipBlock: object({ cidr: net, except: list(net) }, { required: ["cidr"] }),
          namespaceSelector: labelSelector,
          podSelector: labelSelector,
        }),
      ),
      ports: list(
        object({
          protocol: text({ enum: ["TCP", "UDP", "SCTP"] }),
          port: intOrString("^[-a-z0-9]{1,15}$"),
          endPort: { type: "integer", minimum: 1, maximum: 65_535 },
        }),
      ),
    }),
  );

const stagedRows: readonly CrdSpec[] = [
  {
    kind: "StagedNetworkPolicy",
    plural: "stagednetworkpolicies",
    scope: "Namespaced",
    spec: namespacedPolicy(staged),
    shortNames: ["snp", "scnp"],
    columns: policyColumns,
  },
  {
    kind: "StagedGlobalNetworkPolicy",
    plural: "stagedglobalnetworkpolicies",
    scope: "Cluster",
    spec: globalPolicy(staged),
    shortNames: ["sgnp"],
    columns: policyColumns,
  },
  {
    kind: "StagedKubernetesNetworkPolicy",
    plural: "stagedkubernetesnetworkpolicies",
    scope: "Namespaced",
    spec: object({
      ...staged,
      podSelector: labelSelector,
      policyTypes: list(text({ enum: ["Ingress", "Egress"] }), 2),
      ingress: kubernetesRules("from"),
      egress: kubernetesRules("to"),
    }),
    shortNames: ["sknp"],
  },
];

export const GROUP = "projectcalico.org";
export const VERSION = "v3";

const definitionOf = ({
  kind,
  plural,
  scope,
  spec,
  rules,
  status,
  shortNames,
  columns = [],
}: CrdSpec) => ({
  apiVersion: "apiextensions.k8s.io/v1",
  kind: "CustomResourceDefinition",
  metadata: { name: `${plural}.${GROUP}`, annotations: alsoServedAsV1Annotations },
  spec: {
    group: GROUP,
    scope,
    names: {
      kind,
      plural,
      singular: kind.toLowerCase(),
      listKind: `${kind}List`,
      ...(shortNames ? { shortNames } : {}),
    },
    versions: [
      {
        name: VERSION,
        served: true,
        storage: true,
        schema: {
          openAPIV3Schema: object(
            {
              apiVersion: text(),
              kind: text(),
              metadata: { type: "object" },
              spec,
              ...(status ? { status } : {}),
            },
            { required: ["spec"], ...rules },
          ),
        },
        ...(status ? { subresources: { status: {} } } : {}),
        ...(columns === policyColumns ? { selectableFields: [{ jsonPath: ".spec.tier" }] } : {}),
        ...(columns.length > 0 ? { additionalPrinterColumns: columns } : {}),
      },
    ],
  },
});

export const policyDefinitions = rows.map(definitionOf);
/** Policies that are evaluated but not enforced. */
export const stagedDefinitions = stagedRows.map(definitionOf);

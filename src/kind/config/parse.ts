// Parses kind's configuration file. Import it lazily: the YAML parser is large.
import { type Fields, type Shape, validateShape } from "../../api/config/shape.ts";
import { parseTree } from "../../api/config/syntax-tree.ts";
import { isObject } from "../../api/equal.ts";
import { FieldError } from "./field-error.ts";
import { KIND_API_VERSION, type KindConfig } from "./types.ts";

const patches: Fields = {
  kubeadmConfigPatches: ["string"],
  kubeadmConfigPatchesJSON6902: [
    { group: "string", version: "string", kind: "string", patch: "string" },
  ],
};

const clusterShape: Fields = {
  name: "string",
  nodes: [
    {
      role: "string",
      image: "string",
      labels: { "*": "string" },
      extraMounts: [
        {
          hostPath: "string",
          containerPath: "string",
          readOnly: "boolean",
          selinuxRelabel: "boolean",
          propagation: "string",
        },
      ],
      extraPortMappings: [
        {
          containerPort: "integer",
          hostPort: "integer",
          listenAddress: "string",
          protocol: "string",
        },
      ],
      ...patches,
    },
  ],
  networking: {
    ipFamily: "string",
    apiServerPort: "integer",
    apiServerAddress: "string",
    podSubnet: "string",
    serviceSubnet: "string",
    disableDefaultCNI: "boolean",
    kubeProxyMode: "string",
    dnsSearch: ["string"],
  },
  featureGates: { "*": "boolean" },
  runtimeConfig: { "*": "string" },
  containerdConfigPatches: ["string"],
  containerdConfigPatchesJSON6902: ["string"],
  ...patches,
};

function scalar(text: string, shape: Shape): unknown {
  if (/^(|~|null)$/.test(text)) return shape === "string" ? "" : null;
  if (shape === "integer" && /^[-+]?\d+$/.test(text)) return Number(text);
  if (shape === "boolean" && /^(true|y|yes|on)$/i.test(text)) return true;
  if (shape === "boolean" && /^(false|n|no|off)$/i.test(text)) return false;
  return text;
}

/**
 * Reads each scalar as its field's type, as kind does: the label `version: 1.10` is the string
 * "1.10".
 */
function coerceScalars(value: unknown, shape: Shape = "any"): unknown {
  if (typeof value === "string") return scalar(value, shape);
  if (typeof shape === "string") return value;
  const fields = shape as Fields;
  if (Array.isArray(value)) return value.map((item) => coerceScalars(item, fields[0]));
  if (!isObject(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, inner]) => [
      name,
      coerceScalars(inner, fields["*"] ?? fields[name]),
    ]),
  );
}

/** @throws Error that names the line or the field */
export function parseKindConfig(text: string): KindConfig {
  const { document, error } = parseTree(text, "strings");
  // kind reads only the first document, so a second one is no error.
  if (error && document.errors.length > 0)
    throw new FieldError(`line ${error.line}`, error.message);
  const { apiVersion = "", kind = "", ...fields } = document.toJS() ?? {};
  if (apiVersion !== KIND_API_VERSION)
    throw new FieldError(
      "apiVersion",
      `must be ${KIND_API_VERSION}, not ${JSON.stringify(apiVersion)}`,
    );
  if (kind !== "Cluster")
    throw new FieldError("kind", `must be Cluster, not ${JSON.stringify(kind)}`);
  return validateShape<KindConfig>(coerceScalars(fields, clusterShape), clusterShape, "reject");
}

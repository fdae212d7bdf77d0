// Per-node settings, and the mounts, files and port mappings of isolated nodes.

import { type Shape, validateShape } from "../../api/config/shape.ts";
import { bool } from "../../api/options/option.ts";
import { checkLabelPair } from "../../components/model/node-labels.ts";
import { isAbsolute, resolve } from "../../platform/file-system.ts";
import { isIP } from "../../platform/ip-version.ts";
import { nodeFlags } from "./node-spec.ts";
import { machineSetting, type Setting } from "./setting.ts";

/** Settings for one node, applied on top of the settings that all nodes share. */
export interface NodeOverrides {
  name?: string;
  /** May include labels that a kubelet cannot give itself. */
  labels?: Readonly<Record<string, string>>;
  /** KEY=VALUE:EFFECT. */
  taints?: readonly string[];
  /** FLAG=VALUE. */
  kubeletArgs?: readonly string[];
}

export interface NodeMount {
  /** A node's name. If unset, the mount applies to all nodes. */
  node?: string;
  hostPath: string;
  nodePath: string;
  readOnly?: boolean;
}

export interface NodeFile {
  nodePath: string;
  content?: string;
}

export interface PortMapping {
  /** A node's name. Defaults to the first node. */
  node?: string;
  /** The target port on the node's IP. It does not have to be a Service's NodePort. */
  nodePort: number;
  /** If 0 or unset, a free port is chosen. */
  hostPort?: number;
  /** Defaults to 127.0.0.1. */
  listenAddress?: string;
  protocol?: "TCP" | "UDP";
}

interface Field<T> {
  shape: Shape;
  isRequired?: true;
  /** Throws for an invalid value, and normalizes a valid one. */
  check?(value: T): T;
}

function schemaOf(shape: Shape): Record<string, unknown> {
  if (typeof shape === "string") return { type: shape };
  const inner = schemaOf(Object.values(shape)[0]!);
  return Array.isArray(shape)
    ? { type: "array", items: inner }
    : { type: "object", additionalProperties: inner };
}

/** A list of objects, which only a ClusterSpec file can set. */
function objectList<T>(
  help: string,
  fields: { [K in keyof T]-?: Field<NonNullable<T[K]>> },
): Omit<Setting<readonly T[]>, "field" | "scope" | "change"> {
  const rows = Object.entries(fields) as [string, Field<unknown>][];
  const mapShapes = <V>(convert: (shape: Shape) => V) =>
    Object.fromEntries(rows.map(([name, { shape }]) => [name, convert(shape)]));
  const required = rows.flatMap(([name, { isRequired }]) => (isRequired ? name : []));
  const checkItem = (item: Record<string, unknown>, index: number): T => {
    for (const [name, { isRequired, check }] of rows) {
      try {
        if (isRequired && !item[name]) throw new Error("is required");
        if (check && name in item) item[name] = check(item[name]);
      } catch (cause) {
        throw new Error(`[${index}].${name}: ${(cause as Error).message}`, { cause });
      }
    }
    return item as T;
  };
  return {
    placeholder: "JSON",
    help,
    hidden: true,
    fallback: [],
    schema: {
      type: "array",
      items: {
        type: "object",
        additionalProperties: false,
        required,
        properties: mapShapes(schemaOf),
      },
    },
    parse: (text) =>
      validateShape<Record<string, unknown>[]>(
        JSON.parse(text),
        [mapShapes((shape) => shape)],
        "reject",
      ).map(checkItem),
  };
}

const mustBe =
  <T>(what: string, isValid: (value: T) => boolean) =>
  (value: T): T => {
    if (!isValid(value)) throw new Error(`must be ${what}`);
    return value;
  };

const checkPort = mustBe<number>(
  "a port number up to 65535",
  (port) => port >= 0 && port <= 65_535,
);
const checkNoFile = mustBe<string>(
  "flags other than config and config-dir",
  (argument) => !/^config(-dir)?=/.test(argument),
);

const nodePath: Field<string> = {
  shape: "string",
  isRequired: true,
  check: mustBe(
    "an absolute path other than /",
    (path) => isAbsolute(path) && resolve(path) !== "/",
  ),
};

export const perNodeSettings = {
  isolateNodes: machineSetting(
    "nodes.isolated",
    "never",
    bool(
      false,
      "give every node its own network and file system, so that hostPath, host ports and hostNetwork do not reach this machine",
    ),
  ),
  perNode: machineSetting(
    "nodes.perNode",
    "never",
    objectList<NodeOverrides>(
      "the name and additional labels, taints and kubelet flags of each node, from the first one on",
      {
        name: { shape: "string", check: (name) => nodeFlags.nodeName.parse(name)! },
        labels: {
          shape: { "*": "string" },
          check(labels) {
            for (const [key, value] of Object.entries(labels)) checkLabelPair(key, value);
            return labels;
          },
        },
        taints: {
          shape: ["string"],
          check: (taints) => taints.flatMap((taint) => nodeFlags.nodeTaints.parse(taint)),
        },
        kubeletArgs: {
          shape: ["string"],
          check: (args) => args.flatMap((arg) => nodeFlags.kubeletArgs.parse(arg)).map(checkNoFile),
        },
      },
    ),
  ),
  nodeMounts: machineSetting("nodes.mounts", "restart", {
    ...objectList<NodeMount>("files and directories of this machine that isolated nodes see", {
      node: { shape: "string" },
      hostPath: { shape: "string", isRequired: true },
      nodePath,
      readOnly: { shape: "boolean" },
    }),
    isExclusive: true,
  }),
  nodeFiles: machineSetting(
    "nodes.files",
    "never",
    objectList<NodeFile>("files that are written on every isolated node when it starts", {
      nodePath,
      content: { shape: "string" },
    }),
  ),
  dnsSearch: machineSetting<readonly string[] | undefined>("nodes.dnsSearch", "never", {
    placeholder: "JSON",
    help: "the search domains in the resolv.conf of isolated nodes (default: this machine's)",
    hidden: true,
    fallback: undefined,
    schema: schemaOf(["string"]),
    parse: (text) =>
      validateShape<string[]>(JSON.parse(text), ["string"], "reject").map(
        mustBe("DNS names", (name) => /^[\w.-]+$/.test(name)),
      ),
  }),
  portMappings: machineSetting("nodes.portMappings", "restart", {
    ...objectList<PortMapping>("ports of this machine that lead to ports of isolated nodes", {
      node: { shape: "string" },
      nodePort: { shape: "integer", isRequired: true, check: checkPort },
      hostPort: { shape: "integer", check: checkPort },
      listenAddress: {
        shape: "string",
        check: mustBe("an IP address", (address) => isIP(address) !== 0),
      },
      protocol: {
        shape: "string",
        check: mustBe("TCP or UDP", (protocol) => ["TCP", "UDP"].includes(protocol)),
      },
    }),
    isExclusive: true,
  }),
};

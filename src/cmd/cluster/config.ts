// `kubun config`: a cluster's settings as a ClusterSpec that `kubun up --config` takes.
import { resolve } from "node:path";
import { encodeYaml } from "../../api/codec/yaml.ts";
import { withDefaults } from "../../api/options/settings.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { type SettingKey, settingRows, specSettings } from "../../cluster/model/spec.ts";
import { specToValues } from "../../cluster/model/spec-values.ts";
import { mapSpecPaths } from "../../cluster/spec/files.ts";
import { clusterFlags, findCluster } from "../model/find-cluster.ts";
import { bool, choice, command, UsageError } from "../model/flags.ts";
import { API_VERSION, KIND, nestByPath, specSchema } from "./up/schema.ts";

const isEmpty = (value: unknown): boolean =>
  value === undefined ||
  value === "" ||
  (typeof value === "object" && Object.keys(value!).length === 0);

/** Returns the cluster's ClusterSpec, with absolute paths. */
export async function specFileOf(cluster: ClusterFile, dataDir: string): Promise<object> {
  const settings = withDefaults(
    specSettings,
    specToValues(await mapSpecPaths(cluster, (path) => resolve(dataDir, path))),
  );
  const applies: Partial<Record<SettingKey, unknown>> = {
    ipv6Only: settings.ipv6Only,
    flannelBackend: settings.network === "flannel",
    nodes: !settings.controlPlaneOnly,
    runtime: settings.runtime !== "auto",
    etcdPrefix: cluster.etcd ?? cluster.storePrefix,
  };
  const values = settingRows
    .filter(([key]) => !isEmpty(settings[key]) && (!(key in applies) || applies[key]))
    .map(
      ([key, row]) =>
        [
          row.field,
          row.write?.(settings[key]) ??
            (row.placeholder === "DURATION" ? row.show?.(settings[key]) : settings[key]),
        ] as const,
    );
  return { apiVersion: API_VERSION, kind: KIND, ...nestByPath(values) };
}

const json = (value: object): string => `${JSON.stringify(value, null, 2)}\n`;

/**
 * Encodes each top-level key separately, because `encodeYaml` sorts keys, and apiVersion and kind
 * should come first.
 */
const yaml = (value: object): string =>
  Object.entries(value)
    .map(([key, section]) => encodeYaml({ [key]: section }))
    .join("");

export default command({
  name: "config",
  examples: [
    [
      "kubun config > cluster.yaml",
      "Save the configuration, for 'kubun up --name NAME --config cluster.yaml'",
    ],
    ["kubun config --schema", "Print the JSON Schema of a ClusterSpec, for editors"],
  ],
  flags: {
    ...clusterFlags,
    output: { ...choice(["yaml", "json"], "yaml", "format of the ClusterSpec"), short: "o" },
    schema: bool(false, "print the JSON Schema of a ClusterSpec instead"),
  },
  async run(values) {
    if (values.schema) return void process.stdout.write(json(specSchema()));
    const { dir, cluster } = await findCluster(values);
    if (cluster.worker)
      throw new UsageError(
        `${dir.path} holds a worker node: run 'kubun config' on a control plane machine`,
      );
    const spec = await specFileOf(cluster, dir.path);
    process.stdout.write(values.output === "json" ? json(spec) : yaml(spec));
  },
});

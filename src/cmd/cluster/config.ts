import { encodeYaml } from "../../api/codec/yaml.ts";
import { clusterFlags, findCluster } from "../model/find-cluster.ts";
import { bool, choice, command, UsageError } from "../model/flags.ts";
import { specSchema } from "./up/schema.ts";
import { specFileOf } from "./up/spec-document.ts";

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

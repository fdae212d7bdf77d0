// A cluster's settings as a ClusterSpec that `kubun up --config` takes.
import { resolve } from "node:path";
import { withDefaults } from "../../../api/options/settings.ts";
import {
  type ClusterSpec,
  type SettingKey,
  settingRows,
  specSettings,
} from "../../../cluster/model/spec.ts";
import { specToValues } from "../../../cluster/model/spec-values.ts";
import { mapSpecPaths } from "../../../cluster/spec/files.ts";
import { API_VERSION, KIND, nestByPath } from "./schema.ts";

const isEmpty = (value: unknown): boolean =>
  value === undefined ||
  value === "" ||
  (typeof value === "object" && Object.keys(value!).length === 0);

/** Returns the cluster's ClusterSpec, with absolute paths. */
export async function specFileOf(cluster: ClusterSpec, dataDir: string): Promise<object> {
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

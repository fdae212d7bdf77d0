import { metrics } from "../model/metrics.ts";
import type { MountPlugin } from "./plugin.ts";

export const pluginName = ({ dirName }: MountPlugin): string => `kubernetes.io/${dirName}`;

/** Records an operation of a volume plugin in storage_operation_duration_seconds. */
export async function measure(plugin: MountPlugin, operation: "volume_mount" | "volume_unmount", work: () => Promise<void>): Promise<void> {
  const began = performance.now();
  let status = "fail-unknown";
  try {
    await work();
    status = "success";
  } finally {
    const labels = { migrated: "false", operation_name: operation, status, volume_plugin: pluginName(plugin) };
    metrics.storage.observe((performance.now() - began) / 1000, labels);
  }
}

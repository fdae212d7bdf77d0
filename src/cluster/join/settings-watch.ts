// A worker reads the cluster's settings at its start, so it restarts when they change. Its pods keep
// running.
import { deepEqual } from "../../api/equal.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { settingsConfigMap } from "../../api/rules/node-join.ts";
import { Informer } from "../../client/informer.ts";
import { configMaps } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { logger } from "../../platform/log.ts";
import { run } from "../../platform/process.ts";
import { selfCommand } from "../../platform/program.ts";
import { readSettings } from "../credentials/tokens/published.ts";
import type { ClusterSettings } from "../model/cluster-settings.ts";
import { requestRestart } from "../processes/restart.ts";
import { fetchNodeSettings } from "./discovery.ts";

const log = logger("kubun");

const openingsOf = ({ allowFrom = [], ingressAddress = [] }: ClusterSettings) => [
  allowFrom,
  ingressAddress,
];

export interface SettingsWatch {
  api: ApiTransport;
  dataDir: string;
  applied: ClusterSettings;
  /** Whether there are several API servers, of which some may not be upgraded yet. */
  hasSeveralServers(): boolean;
}

async function follow({ api, dataDir, applied, hasSeveralServers }: SettingsWatch): Promise<void> {
  const next = await fetchNodeSettings(api);
  const { kubernetesVersion } = hasSeveralServers() ? applied : next;
  if (deepEqual({ ...next, kubernetesVersion }, applied)) return;
  // The checks run in a process of their own, so that this one does not keep their code.
  const command = selfCommand("join", `--data-dir=${dataDir}`, "--accept-settings");
  const { code, stderr } = await run(command, { input: JSON.stringify(next) });
  if (code !== 0) throw new Error(stderr.trim());
  requestRestart("the cluster's settings have changed");
}

/** Returns the function that ends the watch. */
export function restartOnNewSettings(watch: SettingsWatch): () => Promise<void> {
  const { namespace, name } = settingsConfigMap;
  const informer = new Informer<core.ConfigMap>(watch.api, configMaps, {
    namespace,
    fieldSelector: `metadata.name=${name}`,
  });
  let last = Promise.resolve();
  const check = (configMap: core.ConfigMap): void => {
    last = last
      .then(() => follow(watch))
      .catch((err: unknown) => {
        log.warn("Failed to take over the cluster's settings; keeping the previous ones", { err });
        // What the cluster has closed must not stay open.
        if (!deepEqual(openingsOf(readSettings(configMap)), openingsOf(watch.applied)))
          requestRestart("the cluster's --allow-from or --ingress-address has changed");
      })
      .catch(() => undefined);
  };
  informer.on({ add: check, update: (_, configMap) => check(configMap) });
  informer.start();
  return () => informer.stop();
}

// The settings of a clone: the source's, except those by which the two would share something.
import { basename, isAbsolute } from "node:path";
import { copyOf } from "../backup/adapt.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { pickSpec, withSpec } from "../model/spec-values.ts";

/** An argument that gives a component a fixed port. */
const FIXED_PORT = /^([a-z-]+-)?(port|bind-address)=/;
/** Arguments of the API server that accept credentials which kubun did not issue. */
const OTHER_CREDENTIALS = /^(token-auth-file|service-account-key-file)=./;

/** Undefined is the default port, or else a free one. 0 is none. */
const freePort = (port: number | undefined): 0 | undefined => (port === 0 ? 0 : undefined);

function ownAuditLog(argument: string, note: (line: string) => void): string {
  const [, path = ""] = /^audit-log-path=(.*)$/.exec(argument) ?? [];
  if (!isAbsolute(path) && !path.startsWith("..")) return argument;
  note(`The clone writes its audit log to log/${basename(path)} in its data directory.`);
  return `audit-log-path=log/${basename(path)}`;
}

export function cloneSettings(source: ClusterFile, name: string | undefined, note: (line: string) => void): ClusterFile {
  const { manifests, backupSchedule, runtimeEndpoint } = source;
  if (manifests) note(`The clone has the objects from ${manifests}, and does not follow that directory.`);
  if (backupSchedule) note("The clone has no scheduled backups.");
  if (source.registry) note("The clone's registry has another port. Pods that name the source's port still pull from the source.");
  if (source.runtime === "external") note(`The clone uses the embedded runtime instead of ${runtimeEndpoint}.`);
  for (const argument of source.apiServerArgs ?? [])
    if (OTHER_CREDENTIALS.test(argument)) note(`The credentials that ${argument} accepts are valid for both clusters.`);
  const withoutPorts = (args: readonly string[] | undefined) => args?.filter((argument) => !FIXED_PORT.test(argument));
  const settings: ClusterFile = {
    ...withSpec(
      source,
      pickSpec(source, ({ isExclusive }) => !isExclusive),
    ),
    encryptionKey: undefined,
    port: 0,
    ingressHttpPort: freePort(source.ingressHttpPort),
    ingressHttpsPort: freePort(source.ingressHttpsPort),
    apiServerArgs: source.apiServerArgs?.map((argument) => ownAuditLog(argument, note)),
    controllerManagerArgs: withoutPorts(source.controllerManagerArgs),
    schedulerArgs: withoutPorts(source.schedulerArgs),
    kubeletArgs: withoutPorts(source.kubeletArgs),
    proxyArgs: withoutPorts(source.proxyArgs),
  };
  return { ...copyOf(settings, name, note), createdAt: new Date().toISOString() };
}

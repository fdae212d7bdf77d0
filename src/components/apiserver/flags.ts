// The API server's flags that work both in its own command and inside a cluster.

import type { FeatureGates } from "../../api/features/gates.ts";
import { emulatedVersion } from "../../api/features/option.ts";
import { bool, list, type Option, optionalText, text } from "../../api/options/option.ts";
import type { Settings } from "../../api/options/settings.ts";
import { parseTokenFile } from "../../apiserver/auth/tokens/file.ts";
import type { ApiServerOptions } from "../../apiserver/mod.ts";
import { type AuthorizationMode, apiServerOptions } from "../../apiserver/model/settings.ts";
import { readTextFile } from "../../platform/text-file.ts";
import {
  type ComponentFlags,
  clusterManagedFlag,
  sharedVerbosityFlag,
  type Warn,
} from "../model/arguments.ts";
import { withUsageError } from "../model/flag-errors.ts";
import { readFlagFile } from "../model/flag-file.ts";
import { clusterListenerFlags } from "../model/shared-process.ts";
import { forFlags, ignoredFlag } from "../model/unused-flags.ts";
import { admissionFlags, openAdmission, selectedPlugins } from "./admission-flags.ts";
import { auditFlags, auditOptions } from "./audit-flags.ts";
import { authenticationFlags, openAuthentication } from "./authentication-flags.ts";
import { authorizationFlags, openAuthorization } from "./authorization-flags.ts";
import { encryptionFlags, openEncryption } from "./encryption-flags.ts";
import { unusedApiserverFlags, unusedInCluster } from "./upstream.ts";

const storageBackend: Option<string> = {
  ...text("NAME", "", 'storage backend; only "etcd3", the default, is supported'),
  parse: (s) => {
    if (s !== "" && s !== "etcd3")
      throw new Error("allowed values: etcd3. If not specified, it will default to 'etcd3'");
    return s;
  },
};

const flags = {
  "emulated-version": emulatedVersion,
  "service-account-key-file": list(
    "FILES",
    [],
    "PEM files with the public keys that verify service account tokens",
  ),
  "service-account-issuer": list(
    "URLS",
    [],
    "accepted issuers of service account tokens; new tokens use the first (required)",
  ),
  "api-audiences": list(
    "NAMES",
    [],
    "audiences, one of which a token must have (default: the service account issuer)",
  ),
  "token-auth-file": optionalText(
    "FILE",
    'CSV file of static bearer tokens, one per line: token,user,uid,"group1,group2"',
  ),
  "anonymous-auth": bool(true, "serve requests without credentials as system:anonymous"),
  ...admissionFlags,
  ...auditFlags,
  ...encryptionFlags,
  ...authenticationFlags,
  ...authorizationFlags,
  "storage-backend": storageBackend,
};

const replacedByUpFlag = (flag: string) => clusterManagedFlag(`use --${flag} of 'kubun up'`);

export const apiServerFlags = {
  name: "apiserver",
  flags,
  settings: apiServerOptions,
  unused: unusedApiserverFlags,
  managed: {
    ...sharedVerbosityFlag,
    ...clusterListenerFlags,
    ...unusedInCluster,
    ...Object.fromEntries(
      "etcd-servers etcd-cafile etcd-certfile etcd-keyfile etcd-prefix storage-media-type bind-address"
        .split(" ")
        .map((flag) => [flag, replacedByUpFlag(flag)]),
    ),
    "etcd-servers-overrides": clusterManagedFlag(
      "all objects are in one etcd, which backups rely on",
    ),
    ...forFlags(
      "peer-ca-file peer-advertise-ip peer-advertise-port",
      ignoredFlag(
        "the API servers of a cluster reach each other at their own addresses, with its CA",
      ),
    ),
    "secure-port": replacedByUpFlag("port"),
    "advertise-address": replacedByUpFlag("node-ip"),
    "service-cluster-ip-range": replacedByUpFlag("service-cidr"),
    ...forFlags("tls-cert-file tls-private-key-file cert-dir", replacedByUpFlag("tls-san")),
    ...forFlags(
      "client-ca-file service-account-signing-key-file service-account-signing-endpoint kubelet-certificate-authority " +
        "kubelet-client-certificate kubelet-client-key proxy-client-cert-file proxy-client-key-file requestheader-client-ca-file",
      clusterManagedFlag("its keys and certificates are in DATA-DIR/pki"),
    ),
    ...forFlags(
      "requestheader-allowed-names requestheader-username-headers requestheader-uid-headers requestheader-group-headers " +
        "requestheader-extra-headers-prefix",
      clusterManagedFlag("extension API servers depend on these headers"),
    ),
  },
} satisfies ComponentFlags;

/**
 * Loads the authentication, authorization, admission, audit and encryption config files. Throws a
 * UsageError if a file is invalid.
 */
export async function openAccessControl(
  o: Settings<typeof flags>,
  modes: readonly AuthorizationMode[],
  explicitFlags: ReadonlySet<string>,
  warn: Warn,
  gates: FeatureGates,
) {
  const { enabled, disabled } = selectedPlugins(o);
  const tokenFile = o["token-auth-file"];
  // As upstream: anyone who reaches the port would be an administrator.
  const allowsAll = modes.includes("AlwaysAllow");
  if (allowsAll && o["anonymous-auth"])
    warn("--anonymous-auth is turned off, because --authorization-mode has AlwaysAllow");
  return {
    tokens: tokenFile ? readTokens(tokenFile) : undefined,
    anonymous: o["anonymous-auth"] && !allowsAll,
    enabledAdmission: enabled,
    disabledAdmission: disabled,
    admissionConfig: await openAdmission(
      enabled,
      disabled,
      o["admission-control-config-file"],
      readConfig,
      gates,
    ),
    encryption: await openEncryption(o),
    authentication: await openAuthentication(
      o,
      o["service-account-issuer"],
      explicitFlags.has("anonymous-auth"),
    ),
    authorization: await openAuthorization(o, modes, explicitFlags),
    bootstrapTokens: o["enable-bootstrap-token-auth"],
    audit: await auditOptions(o, warn, gates),
  } satisfies Partial<ApiServerOptions>;
}

/** Reads a file that people edit, as opposed to a key or certificate. */
const readConfig = (flag: string, path: string): string => readFlagFile(flag, path, readTextFile);

function readTokens(path: string): ApiServerOptions["tokens"] {
  const content = readConfig("token-auth-file", path);
  return withUsageError("--token-auth-file", () => parseTokenFile(content));
}

// Finds the writes of a rotation that admission would refuse, before any key changes.
import type * as core from "../../api/gen/core/v1.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import {
  NODE_GROUP,
  NODE_PREFIX,
  NODE_REQUEST_LABEL,
  ROTATION_BEGUN_KEY,
  settingsConfigMap,
} from "../../api/rules/node-join.ts";
import { StatusError } from "../../api/status.ts";
import type { RestConfig } from "../../client/http.ts";
import {
  certificateSigningRequests,
  configMaps,
  resource,
  secrets,
} from "../../client/resources.ts";
import type { ApiTransport, Target } from "../../client/transport.ts";
import { splitArgument } from "../../components/model/arguments.ts";
import { generateCsr } from "../../platform/crypto/certificate-request.ts";
import { createToken, listTokens } from "../credentials/tokens/secrets.ts";
import type { SpecSettings } from "../model/spec.ts";
import { updateSecrets } from "../spec/encryption.ts";
import type { ClusterKeys } from "./keys.ts";
import {
  clearNodeReports,
  legacyTokens,
  publishCas,
  resetLegacyTokens,
  revokeJoinTokens,
} from "./objects.ts";

/**
 * These HTTP statuses come from a concurrent write or a busy server. A webhook that is down causes
 * 500, which is a refusal.
 */
const transientCodes = [404, 409, 429, 503, 504];

export interface RotationWrites {
  keys: ClusterKeys;
  rewritesSecrets: boolean;
  /** The nodes that get their certificates through CertificateSigningRequests. */
  workers: readonly string[];
  /** Whether each controller acts as its own service account. */
  usesServiceAccounts: boolean;
}

const CONTROLLER_MANAGER = { user: "system:kube-controller-manager" };
/** The API server adds the groups of an impersonated service account. */
const ROOT_CA_PUBLISHER = { user: "system:serviceaccount:kube-system:root-ca-cert-publisher" };

/** @param byDefault what the cluster's controller manager does without the flag */
export async function usesServiceAccounts(
  { controllerManagerArgs = [] }: SpecSettings,
  byDefault: boolean,
): Promise<boolean> {
  const args = controllerManagerArgs.filter(
    (argument) => splitArgument(argument)[0] === "use-service-account-credentials",
  );
  if (args.length === 0) return byDefault;
  const { configureControllers } = await import("../../components/controller-manager/flags.ts");
  const options = await configureControllers(args, {}, () => {});
  return options.useServiceAccountCredentials ?? byDefault;
}

/** Runs requests as the administrator, or as another user. */
export type ApiCaller = <T>(
  work: (api: ApiTransport) => Promise<T>,
  impersonate?: RestConfig["impersonate"],
) => Promise<T>;

class RefusedWrite extends UsageError {}

function explainRefusal(
  verb: string,
  { resource, namespace, name }: Target,
): (error: unknown) => never {
  return (error) => {
    if (!(error instanceof StatusError) || transientCodes.includes(error.code)) throw error;
    const object = `${resource}${name ? `/${name}` : ""}${namespace ? ` in the namespace ${namespace}` : ""}`;
    throw new RefusedWrite(
      `a rotation has to ${verb} ${object}, which the cluster refuses: ${error.message}`,
    );
  };
}

/** A transport whose writes pass admission, and are not stored. */
const dryRunTransport = (api: ApiTransport): ApiTransport => ({
  get: api.get.bind(api),
  list: api.list.bind(api),
  watch: api.watch.bind(api),
  raw: api.raw.bind(api),
  create: (target, object) =>
    api.create<never>(target, object, { dryRun: true }).catch(explainRefusal("create", target)),
  update: (target, object) =>
    api.update<never>(target, object, { dryRun: true }).catch(explainRefusal("update", target)),
  patch: (target, type, patch) =>
    api.patch<never>(target, type, patch, { dryRun: true }).catch(explainRefusal("update", target)),
  delete: (target) =>
    api.delete<never>(target, { dryRun: ["All"] }).catch(explainRefusal("delete", target)),
  deleteCollection: () => Promise.reject(new Error("a rotation deletes no collection")),
});

async function adminWrites(
  api: ApiTransport,
  { keys, rewritesSecrets, workers }: RotationWrites,
): Promise<void> {
  await api.patch({ ...configMaps, ...settingsConfigMap }, "merge", {
    data: { [ROTATION_BEGUN_KEY]: new Date().toISOString() },
  });
  await revokeJoinTokens(api);
  // The next start replaces the tokens of `--nodes`, and fails if it cannot.
  for (const { nodeName, description } of await listTokens(api, true))
    await createToken(api, { ttl: 0, nodeName, description, isLocal: true });
  await resetLegacyTokens(api);
  if (rewritesSecrets) await updateSecrets(api);
  await publishCas(api, keys);
  await clearNodeReports(api, workers);
}

async function rootCaConfigMaps(api: ApiTransport): Promise<readonly core.ConfigMap[]> {
  const { items } = await resource(api, configMaps).list({
    fieldSelector: "metadata.name=kube-root-ca.crt",
  });
  return items;
}

/** What the root CA publisher writes once the CA has changed. */
async function publisherWrites(
  api: ApiTransport,
  published: readonly core.ConfigMap[],
  ca: string,
): Promise<void> {
  for (const configMap of published) {
    const { namespace, name = "" } = configMap.metadata;
    await api.update({ ...configMaps, namespace, name }, { ...configMap, data: { "ca.crt": ca } });
  }
}

/** What the token controller writes. It has no service account of its own. */
async function tokenControllerWrites(api: ApiTransport, ca: string): Promise<void> {
  for (const secret of (await legacyTokens(api)).filter(({ immutable }) => !immutable)) {
    const { namespace, name = "" } = secret.metadata;
    await api.update(
      { ...secrets, namespace, name },
      { ...secret, data: { ...secret.data, "ca.crt": btoa(ca) } },
    );
  }
}

async function requestCertificate(api: ApiTransport, user: string): Promise<void> {
  const { request } = generateCsr({ commonName: user, organizations: [NODE_GROUP] });
  await resource(api, certificateSigningRequests).create({
    metadata: { generateName: "csr-", labels: { [NODE_REQUEST_LABEL]: "true" } },
    spec: {
      request: btoa(request),
      signerName: "kubernetes.io/kube-apiserver-client-kubelet",
      usages: ["digital signature", "client auth"],
    },
  });
}

/**
 * Sends each write of a rotation as a dry run. It acts as the user who will make the write, because
 * policies often exempt components.
 */
async function sendWrites(call: ApiCaller, writes: RotationWrites): Promise<void> {
  await call((api) => adminWrites(dryRunTransport(api), writes));
  const ca = writes.keys.ca.cert;
  await call(
    // The administrator lists, which the publisher may not. A retry after a conflict lists again.
    async (api) => publisherWrites(dryRunTransport(api), await call(rootCaConfigMaps), ca),
    writes.usesServiceAccounts ? ROOT_CA_PUBLISHER : CONTROLLER_MANAGER,
  );
  await call((api) => tokenControllerWrites(dryRunTransport(api), ca), CONTROLLER_MANAGER);
  for (const user of writes.workers.map((name) => NODE_PREFIX + name))
    await call((api) => requestCertificate(dryRunTransport(api), user), {
      user,
      groups: [NODE_GROUP],
    });
}

/**
 * @param retryCommand what the user is told to run after a refusal, in quotes
 * @throws UsageError that names the first object whose write is refused
 */
export async function dryRunRotation(
  call: ApiCaller,
  writes: RotationWrites,
  retryCommand: string,
): Promise<void> {
  try {
    await sendWrites(call, writes);
  } catch (error) {
    if (!(error instanceof RefusedWrite)) throw error;
    throw new UsageError(
      `${error.message}\nNo key was changed. Change the object, or the policy, webhook or quota that refuses it, and run ${retryCommand} again.`,
    );
  }
}

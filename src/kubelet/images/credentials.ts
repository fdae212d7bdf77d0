// Credentials of image registries from secrets (kubernetes.io/dockerconfigjson
// and kubernetes.io/dockercfg; Kubernetes documentation, "Images").
import { hash } from "node:crypto";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { parseReference } from "../../api/rules/image-reference.ts";
import {
  type AuthEntry,
  decodeAuth,
  parseRegistries,
  type Registries,
  readFirstDockerConfig,
} from "./docker-config.ts";
import type { ImagePullSecret } from "./pull-records.ts";
import { matchingEntries } from "./registry-pattern.ts";

/** The content of an image pull Secret. */
export interface DockerConfig {
  uid: string;
  namespace: string;
  name: string;
  registries: Registries;
}

export interface Auth {
  username: string;
  password: string;
  serverAddress: string;
  identityToken: string;
  registryToken: string;
}

/** A registry credential and its Secret. Node credentials have no Secret. */
export interface Credential {
  auth: Auth;
  secret?: ImagePullSecret;
}

/** Credentials of the node, which every pod on it may use. */
export interface NodeCredentialSource {
  credentialsFor(image: string): Promise<Credential[]>;
}

const secretFormats: Readonly<
  Record<string, { key: string; format: "config.json" | ".dockercfg" }>
> = {
  "kubernetes.io/dockerconfigjson": { key: ".dockerconfigjson", format: "config.json" },
  "kubernetes.io/dockercfg": { key: ".dockercfg", format: ".dockercfg" },
};

/** Parses an image pull Secret. Throws an Error naming the Secret if it is malformed. */
export function dockerConfig(secret: coreV1.Secret): DockerConfig | undefined {
  const { key, format } = secretFormats[secret.type ?? ""] ?? {};
  const data = key && secret.data?.[key];
  if (data === undefined || format === undefined) return undefined;
  const { uid = "", namespace = "", name = "" } = secret.metadata;
  try {
    return {
      uid,
      namespace,
      name,
      registries: parseRegistries(Buffer.from(data, "base64").toString("utf8"), format),
    };
  } catch (error) {
    const { message } = error as Error;
    throw new Error(
      `secret ${namespace}/${name}: ${key} is ${message === "not JSON" ? message : `invalid: ${message}`}`,
      { cause: error },
    );
  }
}

/** Hashes a credential as upstream's pull records do, from the JSON of its non-empty fields. */
function hashOf({ username, password, identityToken, registryToken }: Auth): string {
  const fields = { username, password, identitytoken: identityToken, registrytoken: registryToken };
  const filled = Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== ""));
  return hash("sha256", JSON.stringify(filled));
}

export function authOf(entry: AuthEntry): Auth {
  const { username = "", password = "" } = entry.auth ? decodeAuth(entry.auth) : entry;
  return {
    username,
    password,
    // Empty, as upstream: containerd parses it as a URL and ignores credentials for other hosts.
    serverAddress: "",
    identityToken: entry.identitytoken ?? "",
    registryToken: entry.registrytoken ?? "",
  };
}

/** Returns the credentials that match an image, the most specific first. */
export function credentialsFor(image: string, configs: readonly DockerConfig[]): Credential[] {
  const entries = configs.flatMap(({ registries, ...source }) =>
    Object.entries(registries).map(([pattern, entry]) => [pattern, { source, entry }] as const),
  );
  return matchingEntries(entries, parseReference(image)).map(({ source, entry }) => {
    const auth = authOf(entry);
    return { auth, secret: { ...source, credentialHash: hashOf(auth) } };
  });
}

/** Returns a node's credentials that match an image, the most specific first. */
export function nodeCredentialsFor(image: string, all: readonly Registries[]): Credential[] {
  const entries = all.flatMap((registries) => Object.entries(registries));
  return matchingEntries(entries, parseReference(image)).map((entry) => ({ auth: authOf(entry) }));
}

/**
 * The node's Docker configuration, and then its credential providers. Each pull reads the files
 * again.
 */
export const nodeCredentials = (
  dockerConfigFiles: readonly string[],
  providers?: NodeCredentialSource,
): NodeCredentialSource => ({
  credentialsFor: async (image) => [
    ...nodeCredentialsFor(image, [await readFirstDockerConfig(dockerConfigFiles)]),
    ...((await providers?.credentialsFor(image)) ?? []),
  ],
});

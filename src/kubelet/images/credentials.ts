// Credentials of image registries from secrets (kubernetes.io/dockerconfigjson
// and kubernetes.io/dockercfg; Kubernetes documentation, "Images").
import { hash } from "node:crypto";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { parseReference } from "../../api/rules/image-reference.ts";
import type { ImagePullSecret } from "./pull-records.ts";

interface AuthEntry {
  username?: string;
  password?: string;
  auth?: string;
  identitytoken?: string;
  registrytoken?: string;
}

/** The content of an image pull Secret. */
export interface DockerConfig {
  uid: string;
  namespace: string;
  name: string;
  /** By registry, with an optional path and glob: "*.example.com/team". */
  registries: Record<string, AuthEntry>;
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

/** Parses an image pull Secret. Throws an Error naming the Secret if it is malformed. */
export function dockerConfig(secret: coreV1.Secret): DockerConfig | undefined {
  const read = (key: string): unknown => {
    const data = secret.data?.[key];
    if (data === undefined) return undefined;
    try {
      return JSON.parse(Buffer.from(data, "base64").toString("utf8"));
    } catch {
      // The error has no cause, because the parser's message would quote the credentials.
      throw new Error(`secret ${secret.metadata.namespace}/${secret.metadata.name}: ${key} is not JSON`);
    }
  };
  const registries =
    secret.type === "kubernetes.io/dockerconfigjson"
      ? (read(".dockerconfigjson") as { auths?: DockerConfig["registries"] } | undefined)?.auths
      : secret.type === "kubernetes.io/dockercfg"
        ? (read(".dockercfg") as DockerConfig["registries"] | undefined)
        : undefined;
  const { uid = "", namespace = "", name = "" } = secret.metadata;
  return registries && { uid, namespace, name, registries };
}

const hubNames = new Set(["docker.io", "index.docker.io", "registry-1.docker.io"]);

export function registryPatternMatches(key: string, host: string, path: string): boolean {
  const [keyHost, ...keyPath] = key
    .replace(/^https?:\/\//, "")
    .replace(/\/(v1|v2)\/?$/, "")
    .replace(/\/$/, "")
    .split("/");
  const prefix = keyPath.join("/");
  if (prefix !== "" && path !== prefix && !path.startsWith(`${prefix}/`)) return false;
  if (hubNames.has(keyHost!) && hubNames.has(host)) return true;
  const pattern = keyHost!.split(/[.:]/);
  const parts = host.split(/[.:]/);
  if (pattern.length !== parts.length) return false;
  return pattern.every((p, i) => {
    const glob = new RegExp(
      `^${p
        .replace(/[.+^${}()|[\]\\]/g, "\\$&")
        .replaceAll("*", ".*")
        .replaceAll("?", ".")}$`,
    );
    return glob.test(parts[i]!);
  });
}

/** Hashes a credential as upstream's pull records do, from the JSON of its non-empty fields. */
function hashOf({ username, password, identityToken, registryToken }: Auth): string {
  const fields = { username, password, identitytoken: identityToken, registrytoken: registryToken };
  const filled = Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== ""));
  return hash("sha256", JSON.stringify(filled));
}

export function authOf(entry: AuthEntry): Auth {
  const [user, ...rest] = entry.auth ? Buffer.from(entry.auth, "base64").toString("utf8").split(":") : [];
  return {
    username: entry.username ?? user ?? "",
    password: entry.password ?? rest.join(":"),
    // Empty, as upstream: containerd parses it as a URL and ignores credentials for other hosts.
    serverAddress: "",
    identityToken: entry.identitytoken ?? "",
    registryToken: entry.registrytoken ?? "",
  };
}

/** Returns the credentials that match an image, the most specific first. */
export function credentialsFor(image: string, configs: readonly DockerConfig[]): Credential[] {
  const { domain: host, path } = parseReference(image);
  const found: { key: string; credential: Credential }[] = [];
  for (const { uid, namespace, name, registries } of configs) {
    for (const [key, entry] of Object.entries(registries)) {
      if (!registryPatternMatches(key, host, path)) continue;
      const auth = authOf(entry);
      found.push({ key, credential: { auth, secret: { uid, namespace, name, credentialHash: hashOf(auth) } } });
    }
  }
  return found.sort((a, b) => b.key.length - a.key.length).map((f) => f.credential);
}

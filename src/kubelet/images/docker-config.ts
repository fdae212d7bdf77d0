// Reads Docker's config.json and the older .dockercfg, as upstream's
// pkg/credentialprovider/config.go does.
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { isObject } from "../../api/equal.ts";
import { logger } from "../../platform/log.ts";

export interface AuthEntry {
  username?: string;
  password?: string;
  /** base64 of "user:password". It takes precedence over `username` and `password`. */
  auth?: string;
  identitytoken?: string;
  registrytoken?: string;
}

/** By registry, with an optional path and glob: "*.example.com/team". */
export type Registries = Record<string, AuthEntry>;

const entryFields = ["username", "password", "auth", "identitytoken", "registrytoken"] as const;

/** Go's JSON decoder matches field names in any case, lets the last match win, and ignores null. */
export const fieldOf = (object: object, name: string): unknown =>
  Object.entries(object).findLast(
    ([key, value]) => key.toLowerCase() === name.toLowerCase() && value !== null,
  )?.[1];

function objectOf(value: unknown, what: string): object {
  if (value === null || value === undefined) return {};
  if (!isObject(value)) throw new Error(`${what} is not an object`);
  return value;
}

/** Decodes an `auth` field, with or without padding. @throws Error that does not quote the field */
export function decodeAuth(auth: string): { username: string; password: string } {
  const encoded = auth.replace(/[\r\n]/g, "");
  const isBase64 = /^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}(==)?|[A-Za-z0-9+/]{3}=?)?$/.test(encoded);
  const [username = "", ...rest] = Buffer.from(encoded, "base64").toString("utf8").split(":");
  if (!isBase64 || rest.length === 0)
    throw new Error("unable to parse auth field, must be formatted as base64(username:password)");
  return { username, password: rest.join(":") };
}

/** @throws Error if the entry is invalid */
export function parseAuthEntry(value: unknown): AuthEntry {
  const object = objectOf(value, "the entry of a registry");
  const entry: AuthEntry = {};
  for (const name of entryFields) {
    const field = fieldOf(object, name);
    if (field === undefined) continue;
    if (typeof field !== "string") throw new Error(`${name} is not a string`);
    entry[name] = field;
  }
  if (entry.auth) decodeAuth(entry.auth);
  return entry;
}

/**
 * Parses the top level of a file. @throws Error that does not quote the text, which has passwords
 */
export function parseConfigObject(text: string): object {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    throw new Error("not JSON");
  }
  return objectOf(value, "the top level");
}

/** @throws Error if any entry is invalid */
export const registriesOf = (entries: unknown): Registries =>
  Object.fromEntries(
    Object.entries(objectOf(entries, "auths")).map(([registry, entry]) => [
      registry,
      parseAuthEntry(entry),
    ]),
  );

/** @throws Error if the text or any entry is invalid */
export function parseRegistries(text: string, format: "config.json" | ".dockercfg"): Registries {
  const top = parseConfigObject(text);
  return registriesOf(format === ".dockercfg" ? top : fieldOf(top, "auths"));
}

/**
 * The files that a kubelet tries, in upstream's order.
 * @param home the home directory of the node's root user. Without it, only the kubelet's own
 *   directory is searched
 */
export function dockerConfigFiles(rootDir: string, home?: string): string[] {
  const jsonDirs =
    home === undefined ? [rootDir] : [rootDir, process.cwd(), join(home, ".docker"), "/.docker"];
  const legacyDirs = home === undefined ? [rootDir] : [rootDir, process.cwd(), home, "/"];
  return [
    ...jsonDirs.map((dir) => join(dir, "config.json")),
    ...legacyDirs.map((dir) => join(dir, ".dockercfg")),
  ];
}

/** Reads the first of the files that is valid. */
export async function readFirstDockerConfig(files: readonly string[]): Promise<Registries> {
  for (const file of files) {
    try {
      return parseRegistries(
        await readFile(file, "utf8"),
        file.endsWith("/.dockercfg") ? ".dockercfg" : "config.json",
      );
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT")
        logger("kubelet").warn("Ignoring a Docker configuration file that cannot be read", {
          file,
          err: (error as Error).message,
        });
    }
  }
  return {};
}

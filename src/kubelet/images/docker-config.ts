// Reads Docker's config.json and the older .dockercfg, as upstream's
// pkg/credentialprovider/config.go does.

import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { type GoType, struct } from "../../api/codec/go-types.ts";
import { decodeReply } from "../../api/codec/reply.ts";
import { JsonSyntaxError } from "../../api/codec/strict.ts";
import type { MessageSchema } from "../../api/message-schema.ts";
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

export const authEntry: MessageSchema = struct("credentialprovider.DockerConfigEntry", {
  username: "string",
  password: "string",
  auth: "string",
  identitytoken: "string",
  registrytoken: "string",
});

const configJson = struct("credentialprovider.DockerConfigJSON", { auths: { "*": authEntry } });

/** Decodes an `auth` field, with or without padding. @throws Error that does not quote the field */
export function decodeAuth(auth: string): { username: string; password: string } {
  const encoded = auth.replace(/[\r\n]/g, "");
  const isBase64 = /^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}(==)?|[A-Za-z0-9+/]{3}=?)?$/.test(encoded);
  const [username = "", ...rest] = Buffer.from(encoded, "base64").toString("utf8").split(":");
  if (!isBase64 || rest.length === 0)
    throw new Error("unable to parse auth field, must be formatted as base64(username:password)");
  return { username, password: rest.join(":") };
}

/** Decodes JSON that has passwords. @throws Error that does not quote the text */
export function decodeCredentials<T>(
  text: string,
  type: GoType,
  options?: Parameters<typeof decodeReply>[2],
): T {
  try {
    return decodeReply(text, type, options);
  } catch (error) {
    throw error instanceof JsonSyntaxError ? new Error("not JSON") : error;
  }
}

/** Returns its argument. @throws Error if an `auth` field is invalid */
export function checkRegistries(registries: Registries = {}): Registries {
  for (const { auth } of Object.values(registries)) if (auth) decodeAuth(auth);
  return registries;
}

/** @throws Error if the text or any entry is invalid */
export function parseRegistries(text: string, format: "config.json" | ".dockercfg"): Registries {
  if (format === ".dockercfg") return checkRegistries(decodeCredentials(text, { "*": authEntry }));
  return checkRegistries(decodeCredentials<{ auths?: Registries }>(text, configJson).auths);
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

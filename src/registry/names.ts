// Validates repository names, tags and digests. They are used as file names, so validation also
// prevents path traversal.
import { RegistryError } from "./errors.ts";

const COMPONENT = /^[a-z0-9]+(?:(?:\.|_|__|-+)[a-z0-9]+)*$/;
const TAG = /^\w[\w.-]{0,127}$/;
const DIGEST = /^(?:sha256:[0-9a-f]{64}|sha512:[0-9a-f]{128})$/;
const MAX_NAME = 255;

export const isRepository = (name: string): boolean =>
  name.length <= MAX_NAME && name.split("/").every((part) => COMPONENT.test(part));
export const isTag = (text: string): boolean => TAG.test(text);
export const isDigest = (text: unknown): text is string =>
  typeof text === "string" && DIGEST.test(text);
export const algorithmOf = (digest: string): string => digest.slice(0, digest.indexOf(":"));

export function checkedDigest(text: string | null): string {
  if (!isDigest(text))
    throw new RegistryError(
      "DIGEST_INVALID",
      `${JSON.stringify(text ?? "")} is not a sha256 or sha512 digest`,
    );
  return text;
}

export function checkedRepository(name: string): string {
  if (!isRepository(name))
    throw new RegistryError(
      "NAME_INVALID",
      `${JSON.stringify(name)} is not a valid repository name`,
    );
  return name;
}

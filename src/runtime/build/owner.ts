// Resolves file owners, given by ID or by name (Dockerfile reference, "COPY --chown").
import { Unsupported } from "./dockerfile.ts";
import type { Owner } from "./image-root.ts";

/** The fields of the line of /etc/passwd or /etc/group that begins with a name. */
const entryOf = (file: string, name: string): string[] | undefined =>
  file
    .split("\n")
    .map((line) => line.split(":"))
    .find((fields) => fields[0] === name && /^\d+$/.test(fields[2] ?? ""));

/**
 * Resolves "user", "user:group" or numbers using the image's /etc/passwd and /etc/group. Without a
 * group, the GID is a named user's primary group, or equals a numeric UID.
 * @throws Unsupported for an unknown user or group name, which Docker treats as root.
 */
export function ownerOf(text: string, passwd: string, group: string): Owner {
  const [user = "", groupName] = text.split(/:(.*)/s, 2);
  const number = (name: string) =>
    name === "root" ? 0 : /^\d{1,9}$/.test(name) ? Number(name) : undefined;
  const found = number(user) === undefined ? entryOf(passwd, user) : undefined;
  const uid = number(user) ?? (found && Number(found[2]));
  if (uid === undefined)
    throw new Unsupported(`the image's /etc/passwd has no user ${JSON.stringify(user)}`);
  if (groupName === undefined) return { uid, gid: found ? Number(found[3]) : uid };
  const gid = number(groupName) ?? Number(entryOf(group, groupName)?.[2] ?? Number.NaN);
  if (Number.isNaN(gid))
    throw new Unsupported(`the image's /etc/group has no group ${JSON.stringify(groupName)}`);
  return { uid, gid };
}

import { runtime } from "./runtime.ts";

/**
 * Returns the path of an executable, or undefined.
 *
 * @param directories searched after PATH
 */
export const which = (name: string, ...directories: string[]): string | undefined =>
  runtime.which(name, [process.env.PATH ?? "", ...directories].join(":"));

/** Where distributions install programs outside of an ordinary PATH. */
export const systemDirectories = [
  "/usr/local/sbin",
  "/usr/sbin",
  "/sbin",
  "/usr/libexec/podman",
  "/usr/lib/podman",
  "/usr/libexec/crio",
  // GitHub's runners have conmon here.
  "/usr/local/lib/podman",
];

/**
 * Appends the system directories to PATH: after `su`, and in cron jobs, PATH lacks the directories
 * of nft, ip and runc.
 */
export function extendPath(): void {
  const path = process.env.PATH?.split(":") ?? ["/usr/local/bin", "/usr/bin", "/bin"];
  process.env.PATH = [...new Set([...path, ...systemDirectories])].join(":");
}

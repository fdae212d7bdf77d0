import { runtime } from "./runtime.ts";

/**
 * The path of a program of that name, or undefined if there is none to run.
 *
 * @param folders where it may also be, after those of PATH
 */
export const which = (name: string, ...folders: string[]): string | undefined =>
  runtime.which(name, { PATH: [process.env.PATH ?? "", ...folders].join(":") }) ?? undefined;

/** Where distributions install programs outside of an ordinary PATH. */
export const systemDirectories = ["/usr/local/sbin", "/usr/sbin", "/sbin", "/usr/libexec/podman", "/usr/lib/podman", "/usr/libexec/crio"];

/** Appends the system directories to PATH: after `su`, and in cron jobs, it lacks those of nft, ip and runc. */
export function extendPath(): void {
  const path = process.env.PATH?.split(":") ?? ["/usr/local/bin", "/usr/bin", "/bin"];
  process.env.PATH = [...new Set([...path, ...systemDirectories])].join(":");
}

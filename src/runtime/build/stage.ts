// Copies a build context without its excluded files, for a builder that would not exclude all of
// them.
import {
  chmodSync,
  constants,
  copyFileSync,
  linkSync,
  lstatSync,
  lutimesSync,
  mkdirSync,
  symlinkSync,
} from "node:fs";
import { setXattr } from "../../platform/ffi.ts";
import { bytesOf, toByteString } from "../images/bytes.ts";
import type { BuildContext } from "./context.ts";
import { entriesOf } from "./layer.ts";

const CAPABILITY = "security.capability";

/**
 * Keeps modes, times, links and file capabilities. Devices and FIFOs are left out.
 * @param to the directory to create. Its parent must be inaccessible to other users
 */
export function stageContext(context: BuildContext, to: string): string {
  mkdirSync(to, { recursive: true });
  const inCopy = (name: string): Buffer => bytesOf(`${toByteString(to)}/${name}`);
  const entries = [...entriesOf(context.files())].filter(
    ({ header }) => !/device|fifo/.test(header.type),
  );
  for (const { header, source } of entries) {
    const path = inCopy(header.name);
    if (header.type === "directory") mkdirSync(path);
    else if (header.type === "symlink") symlinkSync(bytesOf(header.linkname!), path);
    else if (header.type === "link") linkSync(inCopy(header.linkname!), path);
    else copyFileSync(bytesOf(source!), path, constants.COPYFILE_FICLONE);
  }
  // Non-root users cannot set file capabilities, and could not empty a read-only directory
  // afterwards.
  const isRoot = process.getuid?.() === 0;
  for (const { header, source } of entries) {
    const { name, type, mode = 0, xattrs } = header;
    const path = inCopy(name);
    if (type !== "symlink") chmodSync(path, type === "directory" && !isRoot ? mode | 0o700 : mode);
    const capability = xattrs?.get(CAPABILITY);
    if (capability && isRoot) setXattr(path, CAPABILITY, capability);
    // Docker detects a changed file by its size and mtime, so keep the fractional seconds.
    const seconds = lstatSync(bytesOf(source!)).mtimeMs / 1000;
    lutimesSync(path, seconds, seconds);
  }
  return to;
}

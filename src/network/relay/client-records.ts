// Tells a backend on this machine whose connection the relay carries. Each connection has a symbolic
// link, which is named after its two ends and holds the client's IP. Unlike a header, this works
// before TLS, and no client can forge it.
import { lstatSync, mkdirSync, readlinkSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";

export const clientRecordDirOf = (runDir: string): string => join(runDir, "clients");

/** @param source "ip:port" of the relay's end of the connection */
export const clientRecordPath = (dir: string, source: string, backendPort: number): string =>
  join(dir, `${source}-${backendPort}`);

/** Returns false if the record could not be written, which leaves the client unknown. */
export function writeClientRecord(path: string, ip: string): boolean {
  try {
    // A killed relay leaves its records.
    removeClientRecord(path);
    mkdirSync(join(path, ".."), { recursive: true, mode: 0o700 });
    symlinkSync(ip, path);
    return true;
  } catch {
    return false;
  }
}

export const removeClientRecord = (path: string): void => rmSync(path, { force: true });

export function readClientRecord(path: string): string | undefined {
  try {
    return lstatSync(path, { throwIfNoEntry: false }) && readlinkSync(path);
  } catch {
    // The connection has just ended.
    return undefined;
  }
}

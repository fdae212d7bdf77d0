// The machine's user accounts.
import { readText } from "./files.ts";
import { runSync } from "./process.ts";
import { which } from "./runtime/which.ts";

/** The home directory of a user. Undefined if the UID has no account. */
export function homeOf(uid: number): string | undefined {
  // Accounts may come from LDAP, and musl's systems may lack getent.
  const entries = which("getent")
    ? runSync(["getent", "passwd", String(uid)]).stdout
    : (readText("/etc/passwd") ?? "");
  const fields = entries.split("\n").map((line) => line.split(":"));
  return fields.find((entry) => entry[2] === String(uid))?.[5];
}

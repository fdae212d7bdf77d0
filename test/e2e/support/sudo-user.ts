// An ordinary user with real, passwordless sudo on a test host.
import { chmodSync } from "node:fs";
import { dirname, join } from "node:path";
import type { TestHost } from "./hosts.ts";

/** The host gets an /etc of its own. */
export const ADD_USER = `mkdir /run/etc /run/etc-work
mount -t overlay overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/etc-work /etc
echo 127.0.0.1 localhost $(hostname) >/etc/hosts
useradd --create-home --home-dir /var/lib/jo --no-log-init --groups users jo
printf 'jo ALL=(ALL) NOPASSWD: ALL\\nDefaults secure_path="%s"\\n' "$PATH" >/etc/sudoers.d/jo
mkdir -m 1777 /var/lib/shared`;

export async function addUser(host: TestHost): Promise<void> {
  chmodSync(dirname(host.dir), 0o755);
  await host.sh(ADD_USER);
}

/** The command that runs `command` as the user, with no other environment than a login's. */
export function asUser(path: string, command: readonly string[]): string[] {
  const env = ["env", "-i", "-C", "/var/lib/jo", "HOME=/var/lib/jo", `PATH=${path}`];
  return ["setpriv", "--reuid=jo", "--regid=jo", "--init-groups", ...env, ...command];
}

/**
 * Runs a script that has to succeed in the user's home, and returns its standard output and
 * standard error.
 */
export function runAsUser(host: TestHost, script: string): Promise<string> {
  const path = `/var/lib/jo/bin:${join(host.dir, "bin")}:${process.env.PATH}`;
  return host.ok(asUser(path, ["sh", "-ec", `exec 2>&1; ${script}`]), { timeout: 180_000 });
}

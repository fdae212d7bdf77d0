// The exec and port-forward of a pod, for `testApiserver`.
import { setTimeout as sleep } from "node:timers/promises";
import { type UpgradeKind, upgradeKind } from "../remotecommand/accept.ts";
import {
  acceptExec,
  acceptPortForward,
  copy,
  execStreams,
  exitStatus,
  rejectUpgrade,
  type Upgrade,
} from "../remotecommand/mod.ts";

async function serve(upgrade: Upgrade, url: URL): Promise<void> {
  if (url.pathname.endsWith("/portforward"))
    return await acceptPortForward(upgrade, (_, stream) => copy(stream.readable, stream));
  const session = await acceptExec(upgrade, execStreams(url.searchParams));
  if (!session) return;
  await sleep(Number(url.searchParams.get("command")));
  for await (const chunk of session.stdin ?? []) await session.stdout?.write(chunk);
  session.finish(exitStatus(3));
}

/**
 * Every port echoes. A command is a number of milliseconds: it waits for that long, echoes its input,
 * and exits with 3.
 * @param only refuses the other protocol, as an API server does after a proxy has dropped its headers
 */
export const echoPod =
  (only?: UpgradeKind) =>
  (upgrade: Upgrade, url: URL): void => {
    if (only && upgradeKind(upgrade) !== only)
      rejectUpgrade(upgrade, 400, "Upgrade request required");
    else serve(upgrade, url).catch(() => upgrade.socket.destroy());
  };

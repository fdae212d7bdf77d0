// Messages that explain why a machine cannot join a cluster.
import { minorOf, nearestVersion, releaseOf } from "../../api/version.ts";
import { openCommands } from "../../network/firewall/blocked-ports.ts";
import { causeOfRequestError } from "../../platform/http/request-error.ts";
import { urlPort } from "../../platform/url-port.ts";

/**
 * Milliseconds. Signers date certificates back by this much, so a clock that is further behind
 * finds them not yet valid.
 */
const MAX_CLOCK_SKEW = 300_000;
/**
 * Minor versions that a kubelet may be older than its API server (Kubernetes' version skew policy).
 */
const MAX_VERSION_SKEW = 3;

function formatDuration(milliseconds: number): string {
  const minutes = Math.round(milliseconds / 60_000);
  return minutes < 120
    ? `${minutes} minutes`
    : minutes < 2880
      ? `${Math.round(minutes / 60)} hours`
      : `${Math.round(minutes / 1440)} days`;
}

/** Both times are milliseconds since the epoch. */
export function clockProblem(local: number, server: number): string | undefined {
  const skew = Math.abs(local - server);
  if (skew <= MAX_CLOCK_SKEW) return undefined;
  const [here, there] = [local, server].map((time) =>
    new Date(time).toISOString().replace(/\.\d+/, ""),
  );
  return `this machine's clock is ${formatDuration(skew)} ${local < server ? "behind" : "ahead of"} the API server's (${here} here, ${there} there): synchronize both clocks, for example with 'timedatectl set-ntp true'`;
}

/** Both versions are as in /version: "v1.35.12+kubun". */
export function versionProblem(
  server: string,
  local: string = releaseOf(nearestVersion(server)),
): string | undefined {
  const behind = minorOf(server) - minorOf(local);
  if (behind >= 0 && behind <= MAX_VERSION_SKEW) return undefined;
  const versions = `this kubun is Kubernetes version ${local} and the API server is ${server}`;
  return behind < 0
    ? `${versions}: a node must not be newer than its control plane, so upgrade that first`
    : `${versions}: a node may be at most ${MAX_VERSION_SKEW} minor versions older, so install a newer kubun here`;
}

/** Turns an error from connecting to an API server into a message with the likely cause. */
export function connectionProblem(server: string, error: Error): string {
  const { hostname } = new URL(server);
  const port = urlPort(server);
  const { code = "" } = error as NodeJS.ErrnoException;
  const cannot = `cannot reach the API server at ${server}`;
  const toOpen = `. To open the port, run one of these on that machine:${openCommands([port])}`;
  if (/^(ENOTFOUND|EAI_|DNS)/.test(code)) return `${cannot}: the name ${hostname} does not resolve`;
  if (error.name === "TimeoutError" || code === "ETIMEDOUT")
    return `${cannot}: the connection timed out; a firewall may block TCP port ${port}, or that machine is down${toOpen}`;
  if (/^(ECONNREFUSED|E\w+UNREACH)$/.test(code))
    return `${cannot}: the connection was refused or has no route; check that the cluster runs, and that no firewall blocks TCP port ${port}${toOpen}`;
  return `${cannot}: ${causeOfRequestError(error)}; check that TCP port ${port} leads to it`;
}

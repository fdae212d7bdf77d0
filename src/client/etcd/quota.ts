// Finds the space quota of an etcd before 3.6, whose Status does not have it.
import { joinHostPort } from "../../api/rules/ip.ts";
import { directFetch } from "../../platform/http/direct-fetch.ts";
import { logger } from "../../platform/log.ts";
import { tlsTrustOptions } from "../../platform/tls-trust.ts";
import type { TlsClientOptions } from "../../rpc/model/types.ts";
import { DEFAULT_QUOTA } from "./compaction.ts";
import { parseEndpoint } from "./grpc-endpoints.ts";

/** Milliseconds. */
const TIMEOUT = 2000;

async function readQuota(endpoint: string, tls: TlsClientOptions = {}): Promise<number> {
  const { address, secure } = parseEndpoint(endpoint);
  const unix = "unix" in address ? address.unix : undefined;
  const host = "unix" in address ? "localhost" : joinHostPort(address.host, address.port);
  const { ca, insecureSkipVerify, cert, key, serverName } = tls;
  const response = await directFetch(`${secure ? "https" : "http"}://${host}/metrics`, {
    unix,
    tls: secure ? { ...tlsTrustOptions(ca, insecureSkipVerify), cert, key, serverName } : undefined,
    signal: AbortSignal.timeout(TIMEOUT),
  });
  const bytes = Number(/^etcd_server_quota_backend_bytes (\S+)$/m.exec(await response.text())?.[1]);
  if (Number.isNaN(bytes)) throw new Error(`/metrics has no quota (status ${response.status})`);
  // A negative quota turns the limit off.
  return bytes < 0 ? Number.POSITIVE_INFINITY : bytes || DEFAULT_QUOTA;
}

/** The smallest quota in the members' metrics, or undefined if none can be read. */
export async function quotaFromMetrics(
  endpoints: readonly string[],
  tls: TlsClientOptions | undefined,
): Promise<number | undefined> {
  const quotas = await Promise.all(
    endpoints.map((endpoint) =>
      readQuota(endpoint, tls).catch((error: Error) => {
        logger("etcd-client").info("Failed to read etcd's quota", { endpoint, err: error }, 2);
        return undefined;
      }),
    ),
  );
  const known = quotas.filter((quota) => quota !== undefined);
  return known.length > 0 ? Math.min(...known) : undefined;
}

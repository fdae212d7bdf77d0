// --kube-api-qps: client-go's limit of requests per second. Without the flag there is none.
import { integer, type Option } from "../api/options/option.ts";
import type { Settings } from "../api/options/settings.ts";
import { type Clock, wait } from "../platform/time/clock.ts";
import { TokenBucket } from "../platform/time/token-bucket.ts";
import { isHeartbeat } from "./heartbeat.ts";
import type { ApiTransport, Target } from "./transport.ts";

const kubeApiQps: Option<number> = {
  placeholder: "N",
  fallback: 0,
  help: "requests per second to the API server; 0 or less means no limit",
  parse(text) {
    const qps = Number(text);
    if (text === "" || !Number.isFinite(qps)) throw new Error("must be a number");
    return qps;
  },
};

type RateLimitOptions = Record<"kubeApiQps" | "kubeApiBurst", Option<number>>;

/** @param burst upstream's default for the component */
export const rateLimitOptions = (component: string, burst: number): RateLimitOptions => ({
  kubeApiQps,
  kubeApiBurst: integer(
    "N",
    burst,
    `requests that ${component} may send at once, with --kube-api-qps`,
    [0, 2 ** 31 - 1],
  ),
});

/**
 * Returns `inner` itself without a limit. As upstream, watches and heartbeats are not limited.
 * @param stop rejects the requests that wait, so that the component can stop
 */
export function rateLimited(
  inner: ApiTransport,
  { kubeApiQps: qps, kubeApiBurst: burst }: Settings<RateLimitOptions>,
  clock: Clock,
  stop: AbortSignal,
): ApiTransport {
  if (qps <= 0) return inner;
  // client-go's default.
  const bucket = new TokenBucket(qps, burst || 10);
  const limit = async <T>(target: Target, send: () => Promise<T>): Promise<T> => {
    const delay = isHeartbeat(target) ? 0 : bucket.reserve(clock.elapsed());
    if (delay > 0) {
      await wait(clock, delay, stop);
      stop.throwIfAborted();
    }
    return send();
  };
  return {
    host: inner.host,
    get: (...args) => limit(args[0], () => inner.get(...args)),
    list: (...args) => limit(args[0], () => inner.list(...args)),
    create: (...args) => limit(args[0], () => inner.create(...args)),
    update: (...args) => limit(args[0], () => inner.update(...args)),
    patch: (...args) => limit(args[0], () => inner.patch(...args)),
    delete: (...args) => limit(args[0], () => inner.delete(...args)),
    deleteCollection: (...args) => limit(args[0], () => inner.deleteCollection(...args)),
    watch: (...args) => inner.watch(...args),
    raw: (path) => inner.raw(path),
  };
}

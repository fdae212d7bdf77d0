// Interleaves API requests in a seeded random order, for concurrency tests.
import type { ApiTransport } from "../../client/transport.ts";

/**
 * Runs one random pending request at a time. With probability `lostResponseRate`, a write succeeds
 * but reports an error.
 */
export function reorderingTransport(
  api: ApiTransport,
  random: () => number,
  lostResponseRate = 0,
): ApiTransport {
  const waiting: (() => void)[] = [];
  const next = () => {
    const [chosen] = waiting.splice(Math.floor(random() * waiting.length), 1);
    chosen?.();
  };
  return new Proxy(api, {
    get(target, key) {
      const method = Reflect.get(target, key) as unknown;
      if (typeof method !== "function") return method;
      return async (...args: unknown[]) => {
        await new Promise<void>((go) => {
          waiting.push(go);
          setImmediate(next);
        });
        const answer: unknown = await method.apply(target, args);
        if (key !== "get" && key !== "list" && random() < lostResponseRate)
          throw new Error("connection lost");
        return answer;
      };
    },
  });
}
